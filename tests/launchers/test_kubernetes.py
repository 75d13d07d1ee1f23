# SPDX-License-Identifier: Apache-2.0
"""The manifests of examples/cluster against Kubeflow's own models, and their commands without Kubernetes."""

import re
import shlex
from pathlib import Path
from typing import Any

import pytest
import yaml
from kubeflow.training import models
from kubeflow_trainer_api.models import TrainerV1alpha1TrainJob
from sandbox import EXAMPLES, Sandbox, cases_in

TEXTS = [file.read_text() for file in EXAMPLES.glob("*.yaml")]
MANIFESTS = {manifest["kind"]: manifest for manifest in map(yaml.safe_load, TEXTS)}
PLAIN = {"str": str, "int": int, "bool": bool}


def check(value: Any, kind: str, where: str) -> None:
    """Raises ValueError for an unknown key, a missing one, or a value of another type than the model's."""
    if kind in PLAIN:
        if type(value) is not PLAIN[kind]:
            raise ValueError(f"{where} is no {kind}")
    elif items := re.fullmatch(r"list\[(.+)\]", kind):
        if not isinstance(value, list):
            raise ValueError(f"{where} is no list")
        for item in value:
            check(item, items[1], where)
    elif items := re.fullmatch(r"dict[(\[]str, (.+)[)\]]", kind):
        for key, item in value.items():
            check(item, items[1], f"{where}.{key}")
    else:
        model = getattr(models, kind)
        fields = {key: field for field, key in model.attribute_map.items()}
        for key, item in value.items():
            if key not in fields:
                raise ValueError(f"{where} has no key {key}")
            check(item, model.openapi_types[fields[key]], f"{where}.{key}")
        model(**{fields[key]: item for key, item in value.items()})  # It refuses what lacks a required key.


def command_of(replica: dict[str, Any]) -> str:
    return shlex.join(replica["template"]["spec"]["containers"][0]["command"])


@pytest.mark.parametrize("kind", ["PyTorchJob", "MPIJob"])
def test_a_manifest_is_what_the_model_describes(kind: str) -> None:
    assert MANIFESTS[kind]["apiVersion"] == "kubeflow.org/v1"
    check(MANIFESTS[kind], f"KubeflowOrgV1{kind}", kind)


def test_an_unknown_key_is_found_at_any_depth() -> None:
    wrong = yaml.safe_load(yaml.safe_dump(MANIFESTS["MPIJob"]).replace("claimName", "claim"))
    with pytest.raises(ValueError, match="persistentVolumeClaim has no key claim"):
        check(wrong, "KubeflowOrgV1MPIJob", "MPIJob")


def test_the_pods_of_the_pytorch_job_meet_by_the_operators_variables(sandbox: Sandbox, folder: Path) -> None:
    replicas = MANIFESTS["PyTorchJob"]["spec"]["pytorchReplicaSpecs"]
    pods = [command_of(replicas[role]) for role in ("Master", "Worker") for _ in range(replicas[role]["replicas"])]
    lines = [
        f"RANK={rank} WORLD_SIZE={len(pods)} MASTER_ADDR=10.78.0.1 MASTER_PORT=23456 {pod} &"
        for rank, pod in enumerate(pods)
    ]
    done = sandbox.run("\n".join([*lines, "wait"]), folder)
    assert "Result: " in done.stdout, done.stderr
    assert [case["ranks"] for case in cases_in(folder)] == [4]


def test_the_launcher_of_the_mpi_job_measures(sandbox: Sandbox, folder: Path) -> None:
    done = sandbox.run(command_of(MANIFESTS["MPIJob"]["spec"]["mpiReplicaSpecs"]["Launcher"]), folder)
    assert done.returncode == 0, done.stderr
    assert [case["ranks"] for case in cases_in(folder)] == [4]


def test_the_train_job_is_what_the_model_describes() -> None:
    """The model drops the keys that it does not know."""
    assert TrainerV1alpha1TrainJob.from_dict(MANIFESTS["TrainJob"]).to_dict() == MANIFESTS["TrainJob"]


def pods_of_the_train_job(command: list[str]) -> str:
    """Runs the command with the variables that Kubeflow Trainer sets, and prints the exit codes."""
    trainer = MANIFESTS["TrainJob"]["spec"]["trainer"]
    variables = (
        f"PET_NNODES={trainer['numNodes']} PET_NPROC_PER_NODE={trainer['numProcPerNode']} "
        "PET_MASTER_ADDR=10.78.0.1 PET_MASTER_PORT=29500"
    )
    return "\n".join(
        [
            *(
                f"(PET_NODE_RANK={pod} {variables} {shlex.join(command)} || echo exit $?) &"
                for pod in range(trainer["numNodes"])
            ),
            "wait",
        ]
    )


@pytest.mark.nightly
def test_the_pods_of_the_train_job_measure_together(sandbox: Sandbox, folder: Path) -> None:
    command = [word.replace("/bench/", "") for word in MANIFESTS["TrainJob"]["spec"]["trainer"]["command"]]
    done = sandbox.run(pods_of_the_train_job(command), folder)
    assert done.stdout.count("Result: ") == 1 and "exit " not in done.stdout, done.stderr
    assert [case["ranks"] for case in cases_in(folder)] == [4]


def test_no_pod_of_a_train_job_measures_alone(sandbox: Sandbox, folder: Path) -> None:
    done = sandbox.run(pods_of_the_train_job(["mergewise", "run", "bench.yaml"]), folder)
    assert done.stdout == "exit 2\n" * 2 and done.stderr.count("`torchrun --no-python mergewise") == 2
