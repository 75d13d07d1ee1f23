# SPDX-License-Identifier: Apache-2.0
"""`simulate` resolves the user's job once, and holds its answer to the measured times."""

import json
import random
import re
from pathlib import Path

import pytest

pytestmark = pytest.mark.gated

TINY = Path(__file__).resolve().parents[2] / "configs/models/tiny.yaml"
BERT = "--model bert_base --batch 32 --gpu a100"
TWO_NODES = f"{BERT} --nodes 2 --gpus-per-node 4"
ANY_LLAMA = "--model llama_3_2_1b --sequence-length 1024 --gpu l40s --ranks 4"
LLAMA = f"{ANY_LLAMA} --batch 1"


@pytest.fixture
def ask(program, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def answer(line, *more, command="simulate"):
        done = program.run(command, *line.split(), *more, "--json")
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    return answer


def first(document):
    return document.get("advice", document)["settings"][0]


def ms(advice, which="baseline"):
    return advice["candidates"][advice[which]]["step_ns"] / 1e6


@pytest.mark.parametrize("seed", range(6))
def test_flags_a_config_and_a_stored_result_give_one_answer(ask, tmp_path, seed):
    pick = random.Random(seed).choice
    model, accumulation, gbps = pick(["gpt2", "resnet18"]), pick([1, 4]), pick([10, 100])
    strategy, checkpointing, step = pick(["ddp", "fsdp"]), pick([False, True]), pick([0, 900])
    flags = (
        f"--model {model} --batch 8 --gpu A100-PCIE-40GB --nodes 2 --gpus-per-node 2 --network-gbps {gbps} "
        f"--accumulation {accumulation} --strategy {strategy}"
    )
    flags += " --checkpointing" * checkpointing + f" --step-ms {step}" * bool(step)
    (tmp_path / "job.json").write_text(
        json.dumps(
            {
                "name": "job",
                "workloads": [{"model": model, "batch": 8}],
                "accelerators": ["A100-PCIE-40GB"],
                "ranks": 4,
                "hardware": {"gpus_per_node": 2},
                "bandwidths_gbps": [gbps],
                "accumulation": accumulation,
                "strategies": [strategy],
                "checkpointing": checkpointing,
                "measured": {"step_ms": step} if step else {},
            }
        )
    )
    direct, configured = (first(ask(f"{job} --framework trainer")) for job in (flags, "job.json"))
    for key in ("job", "candidates", "advised", "headline", "code"):
        assert direct[key] == configured[key]
    ask(f"{flags} -o stored")
    assert first(ask("stored --advice --framework trainer", command="diagnose")) == direct
    assert not step or ms(direct) == pytest.approx(step, rel=0.02)


@pytest.mark.parametrize(
    ("flags", "parallelism", "checkpointing"),
    [
        ("", "ddp", False),
        ("--strategy fsdp", "fsdp", False),
        ("--option checkpointing=true", "fsdp", True),
        ("--strategy ddp --option checkpointing=true", "ddp", True),
        ("--checkpointing", "ddp", True),
        ("--strategy ddp --option shard_ranks=2", "ddp", False),
        ("--gpu-memory 16", "fsdp", False),
        ("--gpu-memory 16 --strategy ddp", "ddp", False),
        ("--gpu-memory 16 --option bucket_cap_mb=50", "ddp", False),
    ],
)
def test_the_present_setting_is_the_baseline(ask, flags, parallelism, checkpointing):
    advice = first(ask(f"{LLAMA} {flags}"))
    job, baseline = advice["job"], advice["candidates"][advice["baseline"]]
    assert (job["parallelism"], job["checkpointing"]) == (parallelism, checkpointing)
    assert job["present"] == baseline["label"] and job["present"] in advice["assumptions"]


def test_a_stated_ddp_that_does_not_fit_is_advised_to_shard_or_told_what_would_fit(ask):
    sharded, hopeless = (first(ask(f"{LLAMA} --strategy ddp --gpu-memory {size}")) for size in (16, 4))
    assert sharded["headline"].startswith("DDP's default does not fit") and "fully_shard" in sharded["code"]
    assert hopeless["outcome"] == "too_large" and "Shard the model" not in hopeless["action"]
    measured = first(ask(f"{LLAMA} --strategy ddp --gpu-memory 16 --step-ms 900"))
    assert (measured["outcome"], measured["job"]["present"]) == ("undecided", "DDP's default")


@pytest.mark.parametrize(
    ("option", "sync"), [("", "last"), ("--option shard_ranks=2", "last"), ("--option sync=always", "always")]
)
def test_the_case_of_fsdp_is_the_present_setting_in_the_framework(ask, option, sync):
    result = ask(f"{LLAMA} --accumulation 4 --strategy fsdp {option} --framework trainer --step-ms 2000")
    advice = first(result)
    assert result["cases"][0]["predicted_ns"] / 1e6 == pytest.approx(ms(advice)) == pytest.approx(2000, rel=0.02)
    assert advice["candidates"][advice["baseline"]]["sharding"]["gradient_sync"] == sync
    assert "no_sync" not in json.dumps(advice)


def test_a_planned_setting_is_not_taken_for_the_measured_one(ask):
    default, capped, single = (
        ask(f"{TWO_NODES} --step-ms 400 --compute-ms 150 --strategy {planned}", command="plan")["iteration_ns"] / 1e6
        for planned in ("ddp", "ddp --option bucket_cap_mb=500", "single")
    )
    assert default == pytest.approx(400) and capped == pytest.approx(single, rel=0.01) and single > 410


def test_ddp_and_fsdp_repeat_the_same_work_for_checkpoints(ask):
    job = "--model gpt2 --batch 4 --gpu a100 --ranks 1 --strategy ddp,fsdp"
    plain, repeated = ([case["predicted_ns"] for case in ask(job + more)["cases"]] for more in ("", " --checkpointing"))
    assert repeated[0] == pytest.approx(repeated[1]) and 1.15 < repeated[0] / plain[0] < 1.4


@pytest.mark.parametrize("framework", ["pytorch", "trainer", "accelerate", "lightning"])
def test_large_activations_get_ddp_with_checkpointing(ask, framework):
    advice = first(
        ask(
            "--model gpt2 --batch 64 --arithmetic bf16 --gpu rtx4090 --loss chunked --ranks 2 "
            f"--compressor none --framework {framework}"
        )
    )
    assert advice["outcome"] == "ddp" and "checkpointing_enable" in advice["code"]
    compile(advice["code"], "advice", "exec")


@pytest.mark.parametrize(
    ("flags", "step", "words"),
    [
        (f"{BERT} --ranks 8", 5000, ["loader", "Peer-to-peer", "--compute-ms"]),
        (f"{TWO_NODES} --network-gbps 200 --accumulation 2 --compute-ms 200", 3000, ["transport", "no_sync"]),
        (f"{TWO_NODES} --network-gbps 1 --compute-ms 100", 110, ["short"]),
        (f"{TWO_NODES} --network-gbps 1", 20, ["short"]),
        (f"{BERT} --ranks 4 --node-gbps 1000 --compute-ms 100", 200, ["long"]),
        (f"{BERT} --ranks 4 --compute-ms 0.1", 8, ["peak"]),
    ],
)
def test_implausible_times_get_causes_and_no_code(ask, flags, step, words):
    advice = first(ask(f"{flags} --step-ms {step}"))
    assert (advice["outcome"], advice["advised"], advice["code"]) == ("undecided", None, "")
    assert ms(advice) == pytest.approx(step, rel=0.02)
    said = " ".join([advice["headline"], *advice["notes"]])
    assert [word for word in ["we expected", *words] if word not in said] == []


@pytest.mark.parametrize("seed", range(8))
def test_a_healthy_job_with_noisy_times_is_decided(ask, seed):
    draw = random.Random(seed)
    hardware = draw.choice([f"{TWO_NODES} --network-gbps {draw.choice([10, 25, 400])}", f"{BERT} --ranks 8"])
    case = ask(f"{hardware} --strategy ddp")["cases"][0]
    compute = case["compute_alone_ns"] / 1e6 * draw.uniform(0.8, 1.3)
    step = compute + (case["predicted_ns"] - case["compute_alone_ns"]) / 1e6 * draw.uniform(0.9, 1.5)
    advice = first(ask(f"{hardware} --strategy ddp --compute-ms {compute} --step-ms {step}"))
    assert ms(advice) == pytest.approx(step, rel=0.02) and ms(advice, "advised") <= ms(advice)


@pytest.mark.parametrize(
    "flags",
    [
        "--model gpt2 --batch 8 --gpu t4 --ranks 1 --framework trainer",
        "--model gpt2 --cluster mg_wfbp_ethernet_10g --ranks 8 --option shard_ranks=2",
        f"--model {TINY} --gpu h100 --nodes 2 --network-gbps 0.01 --strategy fsdp --accumulation 4",
        f"{LLAMA} --option reshard_after_backward=false --accumulation 4 --framework lightning",
    ],
)
def test_an_unusual_sharded_job_gets_an_answer(ask, flags):
    assert first(ask(flags))["headline"]
    assert ms(first(ask(f"{flags} --step-ms 3000"))) == pytest.approx(3000, rel=0.02)


def test_a_job_that_runs_in_less_memory_is_asked_about(ask):
    advice = first(ask(f"{ANY_LLAMA} --batch 64 --step-ms 9000"))
    assert advice["outcome"] == "undecided" and "--checkpointing" in advice["notes"][0]
    asked = " ".join(first(ask(f"{ANY_LLAMA} --batch 512 --step-ms 90000 --checkpointing --loss chunked"))["notes"])
    assert "--attention" in asked and not re.search("--checkpointing|--loss|--sequence-length", asked)


@pytest.mark.parametrize(("times", "step"), [("--compute-ms 160", 165), ("--compute-ms 160", 200), ("", 230)])
def test_a_step_within_our_error_is_no_alarm_and_keeps_the_link(ask, times, step):
    advice = first(ask(f"--model resnet50 --batch 256 --arithmetic bf16 --gpu a100 --ranks 8 {times} --step-ms {step}"))
    assert advice["outcome"] == "keep" and ms(advice) == pytest.approx(step)
    assert "within our error" in advice["headline"]


def test_slow_compute_leads_to_the_loader_and_a_slow_fitted_tcp_to_the_transport(ask):
    modeled = ask(f"{BERT} --ranks 8 --strategy ddp")["cases"][0]["compute_alone_ns"] / 1e6
    slow, usual = (first(ask(f"{BERT} --ranks 8 --compute-ms {times * modeled}")) for times in (5, 2))
    assert "data loader and the host" in slow["headline"] and "loader" not in json.dumps(usual)
    tcp, rdma = (first(ask(f"{TWO_NODES} --compute-ms 100 --step-ms 2000 {more}")) for more in ("", "--transport rdma"))
    assert "transport" in tcp["headline"] and "mergewise check" in " ".join(tcp["notes"])
    assert "transport" not in rdma["headline"]


def test_only_the_first_network_is_fitted_and_its_rate_leads(ask):
    slow, fast = ask(f"{TWO_NODES} --network-gbps 10,400 --step-ms 700")["advice"]["settings"]
    assert ms(fast) == ms(first(ask(f"{TWO_NODES} --network-gbps 400")))
    assert "Gbit/s" in slow["headline"] and "Gbit/s" not in slow["assumptions"] and "--compute-ms" in slow["action"]


@pytest.mark.parametrize("command", ["simulate --no-report", "plan"])
def test_a_fitted_rate_is_printed_once(program, tmp_path, monkeypatch, command):
    monkeypatch.chdir(tmp_path)
    done = program.run(*f"{command} {TWO_NODES} --compute-ms 100 --step-ms 2000".split())
    assert (done.stderr + done.stdout).count("Gbit/s") == 1


def test_a_config_is_told_what_each_of_its_jobs_assumes(ask, tmp_path):
    workloads = [
        {"model": "gpt2", "batch": 2, "sequence_length": 64},
        {"model": "bert_base", "batch": 2, "arithmetic": "fp16"},
    ]
    (tmp_path / "jobs.json").write_text(
        json.dumps(
            {"name": "jobs", "workloads": workloads, "clusters": ["ethernet_10g"], "ranks": 2, "strategies": ["ddp"]}
        )
    )
    gpt2, bert = ask("jobs.json -o stored")["advice"]["settings"]
    assert set(gpt2["job"]["assumed"]) ^ set(bert["job"]["assumed"]) == {"arithmetic", "sequence_length"}
    assert "`arithmetic: fp32`" in gpt2["assumptions"] and "`sequence_length: 128`" in bert["assumptions"]
    assert "`accelerators: v100`" in gpt2["assumptions"] and "--" not in gpt2["assumptions"]
    again = ask("stored --advice --framework trainer", command="diagnose")["settings"]
    assert again == ask("jobs.json --framework trainer")["advice"]["settings"]


@pytest.mark.parametrize("more", ["", "--all", "--strategy ddp,robust"])
def test_the_answer_begins_with_its_finding(program, tmp_path, more):
    done = program.run("simulate", *f"{TWO_NODES} --network-gbps 10 {more} --no-report".split(), "-o", tmp_path)
    advice = first(json.loads((tmp_path / "result.json").read_text()))
    assert " ".join(done.stdout.split()).startswith(f"Simulated: {advice['title']} {advice['headline']}")


def test_an_achieved_rate_is_kept_and_the_slowdown_is_fitted(ask):
    job = f"{BERT} --ranks 4 --node-link host --node-gbps 100 --compute-ms 200 --strategy single,wfbp"
    plain, fitted = ask(job), ask(f"{job} --step-ms 225")
    assert plain["cases"][0]["predicted_ns"] == pytest.approx(fitted["cases"][0]["predicted_ns"])
    assert ms(first(fitted)) == pytest.approx(225) and 0 < next(iter(fitted["profiles"].values()))["slowdown"] < 0.7


def test_the_row_of_accumulation_is_what_following_it_gives(ask):
    advice, followed = (first(ask(f"{TWO_NODES} --network-gbps 50 --accumulation {count}")) for count in (1, 4))
    (row,) = (row["cells"] for row in advice["rows"] if row["cells"][0] == "accumulation 4")
    assert row[1] == followed["rows"][0]["cells"][1] and "tokens/s" in advice["header"]
    assert row[-1] == "per sample" and "changes the global batch" in " ".join(advice["notes"])
    gain = 1 - ms(first(ask(f"{TWO_NODES} --network-gbps 50 --transport rdma"))) / ms(advice)
    assert any(note.startswith("RDMA") and f"{100 * gain:.1f} %" in note for note in advice["notes"])


@pytest.mark.parametrize("hardware", ["--gpu v100 --nodes 16", "--gpu rtx4090 --nodes 2 --gpus-per-node 4"])
def test_a_faster_network_is_never_slower(ask, hardware):
    cases = ask(
        f"--model densenet121 --batch 64 {hardware} --network-gbps 2,5,10,25,100 --transport tcp "
        "--strategy wfbp,ddp,dear,fsdp --compressor none"
    )["cases"]
    for index in range(4):
        steps = [round(case["predicted_ns"]) for case in cases[index::4]]
        assert steps == sorted(steps, reverse=True)


def test_the_optimum_of_int8_over_tcp_is_proven(ask):
    cases = ask(f"{TWO_NODES} --network-gbps 10,25,50 --compressor int8 --strategy optimal")["cases"]
    assert [case["reason"] for case in cases if not case["predicted_ns"]] == []


def test_a_step_has_one_update_of_a_ranks_weights(ask):
    without, with_it = (ask(f"{LLAMA} --accumulation 2 --strategy ddp,fsdp --optimizer-ms {time}") for time in (0, 40))
    added = [b["predicted_ns"] - a["predicted_ns"] for a, b in zip(without["cases"], with_it["cases"], strict=True)]
    assert added == pytest.approx([40e6, 10e6])
    assert ask(f"{LLAMA} --strategy ddp --compute-ms 300")["cases"][0]["compute_alone_ns"] == pytest.approx(300e6)


@pytest.mark.parametrize("rate", ["25Gbps", "25 Gbit/s", "25000Mb/s", "3.125GB/s", "25GbE"])
def test_rates_take_their_usual_spellings(ask, rate):
    assert ask(f"{TWO_NODES} --strategy ddp --network-gbps", rate)["cases"][0]["gbps"] == 25


def test_a_thousands_separator_is_not_silently_a_list(ask, program):
    job = "--model resnet18 --cluster h100_nvlink --strategy ddp --ranks"
    for typed, meant in ("512,1,024", "512,1024"), ("1,000", "1000"), ("8,016", "8016"):
        done = program.run("simulate", *job.split(), typed)
        assert done.returncode == 2 and f"write {meant}" in " ".join(done.stderr.split()), done.stderr
    for command, flag in ("run", "--bucket-cap-mb=1,024"), ("plan", "--batch=1,024"):
        done = program.run(command, "--model", "resnet18", flag)
        assert done.returncode == 2 and "write 1024" in " ".join(done.stderr.split()), done.stderr
    assert len(ask(job, "16", "--network-gbps", "10,0.5")["cases"]) == 2
    assert "write 8192" in program.run("simulate", *job.split(), "8,192").stderr


@pytest.mark.parametrize(
    ("name", "ids"),
    [
        ("NVIDIA H100 NVL", ["h100_nvl"]),
        ("NVIDIA L40", ["l40"]),
        ("NVIDIA GeForce RTX 2080 Ti", ["rtx2080ti"]),
        ("NVIDIA GeForce RTX 3090 Ti", ["rtx3090"]),
        ("NVIDIA RTX A6000", ["a6000"]),
        ("AMD MI300X", []),
    ],
)
def test_names_of_gpus(ask, name, ids):
    assert [gpu["id"] for gpu in ask("gpus --gpu", name, command="list").get("accelerators", [])] == ids


def test_run_takes_a_model_without_a_config(ask):
    job = "--model resnet18 --batch 2 --image-size 32 --ranks 2"
    dry = ask(f"{job} --dry-run --link 50us,10Gbps", command="run")
    assert dry["config"]["link"]["gbps"] == 10 and {"ddp", "mg_wfbp", "robust"} < set(dry["groups"][0]["strategies"])
    (case,) = ask(f"{job} --gpu a100 --strategy single --samples 2 --budget 40s", command="run")["cases"]
    assert case["verified"] and case["workload"]["name"] == "resnet18 at 32 x 32 pixels"
