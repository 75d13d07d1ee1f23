# SPDX-License-Identifier: Apache-2.0
"""Every kind of warning that the screen has also stands on the page."""

import copy
import json
import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from page_text import page_of
from processes import ROOT, result_of

pytestmark = pytest.mark.gated

Document = dict[str, Any]
LINE = {"model": "linear", "a_ns": 2e5, "b_ns_per_byte": 0.1}
STEPS_MS = {"ddp": 30, "wfbp": 40, "mg_wfbp": 20}


@dataclass(frozen=True)
class Kind:
    change: Callable[[Document], object]  # It makes a result without warnings have this one.
    on_screen: str
    on_page: str
    made_by: str = "run"  # or "rank", which pools two launches, or "simulate"


def cases_of(result: Document, strategy: str = "mg_wfbp", compressor: str = "none") -> list[Document]:
    return [case for case in result["cases"] if (case["strategy"], case["compressor"]) == (strategy, compressor)]


def setting(compressor: str = "none", **keys: Any) -> Callable[[Document], None]:
    return lambda result: cases_of(result, compressor=compressor)[0].update(keys)


def flag(name: str, **keys: Any) -> Callable[[Document], None]:
    return setting(flags=[name], **keys)


def on_second_job(**keys: Any) -> Callable[[Document], None]:
    def change(result: Document) -> None:
        for case in result["cases"]:
            if case["workload"]["name"] == "second":
                case["workload"] |= keys.get("workload", {})
                case.update({key: value for key, value in keys.items() if key != "workload"})

    return change


def with_noisy_network(result: Document) -> None:
    """The page shows the verdict's sentence, which test_own_network.py follows from the cluster file."""
    cases_of(result)[0]["network_noise"] = 0.35
    result["verdict"]["conditions"] = ["The times of lab varied by 35 % in its calibration."]


def with_command(result: Document) -> None:
    for case in cases_of(result):
        case.update(strategy="priority", options={}, named_options={})


def with_slow_compressor(result: Document) -> None:
    case = cases_of(result, compressor="topk")[0]
    case["compression"]["planned_compress_ns"] = 25e6
    case["flags"] = ["other_compressor_costs"]


def with_large_messages(result: Document) -> None:
    compression = cases_of(result, compressor="topk")[0]["compression"]
    compression["sent_bytes"] = compression["planned_sent_bytes"] = 9 * compression["dense_bytes"]


NOT_MEASURED = {"summary": None, "samples_ns": [], "rounds": [], "breakdown": None, "spans": []}
UNREACHABLE = {"requested_comm_ratio": 9, "skipped": "no batch gives a ratio of 9"}
FINDING = {"kind": "slow_link", "mend": True, "hosts": ["b"], "text": "The link of b is slow", "remedy": "replace it"}
GPU_COMPUTE = {"precision": "bf16", "eager_ns": 9e9, "cudnn_convolutions": 0, "gemm_convolutions": 0, "gemm_reason": ""}
KINDS = {
    "kUntimed": Kind(flag("pretended"), "Only the sums were verified", "(?i)emulated GPU|pretended"),
    "kDistrusted": Kind(flag("drift"), "Do not trust", "Do not trust"),
    "kStalledSteps": Kind(
        setting(samples_ns=[2e7] * 8 + [9e7] * 2), "some steps stalled", "Some steps stalled", "rank"
    ),
    "kUntypicalTimeline": Kind(flag("untypical_timeline"), "hidden share may be off", "hidden share may be off"),
    "kHostsAndLinks": Kind(setting(findings=[FINDING]), "The link of b is slow", "The link of b is slow"),
    "kSkippedJobs": Kind(
        on_second_job(workload=UNREACHABLE, status="skipped", reason=UNREACHABLE["skipped"], **NOT_MEASURED),
        "was skipped: no batch gives",
        "no batch gives a ratio of 9",
    ),
    "kUnmeasured": Kind(
        setting(status="failed", reason="a wrong sum", **NOT_MEASURED), "failed: a wrong", "failed verif"
    ),
    "kUnequalLaunches": Kind(
        lambda result: result.update(complete=False), "is not finished", "is not finished", "rank"
    ),
    "kLeftOutOfScore": Kind(
        setting(status="skipped", reason="too large", **NOT_MEASURED), "The score leaves out", "The score leaves out"
    ),
    "kMissedRatio": Kind(
        on_second_job(workload={"requested_comm_ratio": 9, "time_scale": 1}), "miss it by over", "miss it by over"
    ),
    "kReplacedBuiltIn": Kind(with_command, "replaces the built-in", "not the built-in strategy"),
    "kOversubscribed": Kind(flag("oversubscribed"), "more threads than", "More threads than"),
    "kSendingIsCompute": Kind(flag("sending_is_compute"), "sending is mostly work", "Sending is mostly compute"),
    "kHostBound": Kind(flag("host_bound"), "waited for its host", "waited for its host"),
    "kMispredicted": Kind(
        setting(compute=GPU_COMPUTE, predicted_ns=5e6),
        "prediction that chose the buckets",
        "follows a wrong prediction",
        "rank",
    ),
    "kSlowerCompute": Kind(setting(tax_ns=5e6), "longer than alone, so it hides more", r"\(compute \+"),
    "kLoweredClocks": Kind(
        flag(
            "throttled",
            clocks={"sm_mhz": 900, "memory_mhz": 900, "throttled_by": ["sw_power_cap"], "readings": 1},
        ),
        "clocks were lowered",
        "GPU throttled",
    ),
    "kUnusedSetting": Kind(setting(not_used="no buffer was registered"), "no buffer was reg", "no buffer was reg"),
    "kGpuRecordsDisagree": Kind(
        setting(account={"device": None, "events": None, "tax_ns": None, "objection": "the records disagree"}),
        "the records disagree",
        "the records disagree",
    ),
    "kFasterThanEager": Kind(flag("faster_than_eager", compute=GPU_COMPUTE), "in eager PyTorch", "than eager PyTorch"),
    "kTooLargeToTrain": Kind(flag("too_large_to_train"), "does not fit into the GPU", "too large to train"),
    "kSendsMore": Kind(with_large_messages, "sends more bytes than no", "sends more than no compression"),
    "kOtherLinkCosts": Kind(flag("other_link_costs", collectives_ns=19e6), "assume stored costs", "assume other costs"),
    "kOtherCompressorCosts": Kind(with_slow_compressor, "The plans for topk assume", "assume other compressor costs"),
    "kModeledCompressorCosts": Kind(
        flag("compression_modelled", compression_modelled_on="a100"),
        "are modeled, not",
        "costs are modeled",
        "simulate",
    ),
    "kScaledCosts": Kind(flag("costs_scaled"), "scaled", "costs are scaled", "simulate"),
    "kNoisyNetwork": Kind(with_noisy_network, "varied by 35 %", "varied by 35 %", "simulate"),
    "kUncertainPlans": Kind(flag("plan_sensitive"), "measured costs are uncertain", "depends on uncertain costs"),
    "kSearchGaveUp": Kind(flag("search_cut_short"), "search for the buckets ended", "search for the buckets ended"),
    "kWithoutZeroWaits": Kind(flag("zero_waits_left_out"), "ZeRO's waits", "ZeRO's waits"),
}


def make_steady(result: Document) -> None:
    """Replaces the times of a real run, so that a busy machine adds no warning."""
    for case in result["cases"]:
        step = STEPS_MS[case["strategy"]] * 1e6
        case.update(samples_ns=[step] * 10, flags=[], findings=[], trust={"level": "trusted", "causes": []})
        case["summary"] |= {key: step for key in case["summary"] if key.endswith("_ns")}
        case["breakdown"] |= {"busy_ns": 4e6, "hidden_ns": 3e6, "exposed_ns": 1e6}
        case["spans"] = [span for span in case["spans"] if span["activity"] == "forward"]
    result["trust"] = {"level": "trusted", "causes": [], "text": ""}
    for derived in ("verdict", "comparisons", "advice", "low_power"):
        result.pop(derived, None)


@pytest.fixture(scope="module")
def results(program: Any, tmp_path_factory: pytest.TempPathFactory) -> dict[str, Document]:
    """Has a measured and a predicted result without any warning."""
    directory = tmp_path_factory.mktemp("warnings")
    tensors = [{"name": f"w{index}", "bytes": 40000, "backward_ns": 3e6} for index in range(3)]
    for name in ("first", "second"):
        profile = {"schema": "mergewise/profile/1", "name": name, "ranks": 2, "forward_ns": 3e6, "tensors": tensors}
        costs = {
            "all_reduce": LINE,
            "all_gather": LINE,
            "compressors": {"topk": {"compress": LINE, "decompress": LINE}},
        }
        (directory / f"{name}.json").write_text(json.dumps(profile | costs))
    config = {
        "name": "warnings",
        "workloads": [{"profile": "first.json"}, {"profile": "second.json"}],
        "strategies": list(STEPS_MS),
        "compressors": ["none", "topk"],
        "ranks": [2],
        "iterations": {"block": 1, "max": 10, "target": 1e-9},
    }
    (directory / "config.yaml").write_text(json.dumps(config))
    assert program.run("run", directory / "config.yaml", "-o", directory).returncode == 0
    measured = result_of(directory)
    make_steady(measured)
    hardware = ("--gpu", "a100", "--gpus-per-node", 2)
    flags = ("--model", "resnet18", *hardware, "--strategy", "ddp,mg_wfbp", "--compressor", "none")
    predicted = program.json("simulate", "papers", *flags, "-o", directory / "predicted", "--json")
    return {"run": measured, "rank": measured, "simulate": predicted}


def outputs_of(program: Any, result: Document, made_by: str, directory: Path) -> tuple[str, str]:
    """Returns the screen's warnings and the page's text."""
    file = directory / "result.json"
    if made_by == "rank":
        for number in (1, 2):
            result = copy.deepcopy(result)
            result["cases"][0]["samples_ns"][0] += number  # `rank` refuses a copy of a launch.
            (directory / f"launch-{number}").mkdir(parents=True)
            (directory / f"launch-{number}/result.json").write_text(json.dumps(result | {"run_id": f"{number:032x}"}))
        assert program.run("rank", directory).returncode == 0
        file = directory / "launches.json"
    else:
        directory.mkdir()
        file.write_text(json.dumps(result))
    done = program.run("report", file, "--format", "summary")
    assert done.returncode == 0, done.stderr
    return " ".join(done.stdout.partition("Warnings:")[2].split()), page_of(file)


def test_the_table_has_every_kind() -> None:
    header = (ROOT / "bench/screen/screen.hpp").read_text()
    assert set(re.findall(r"k\w+", re.search(r"(?s)enum class Warning \{(.*?)\}", header)[1])) == KINDS.keys()


@pytest.mark.parametrize("made_by", ["run", "rank", "simulate"])
def test_a_result_without_a_cause_has_none_of_them(
    program: Any, results: dict[str, Document], tmp_path: Path, made_by: str
) -> None:
    screen, page = outputs_of(program, results[made_by], made_by, tmp_path / "out")
    own = {name: kind for name, kind in KINDS.items() if kind.made_by == made_by}
    assert [
        name for name, kind in own.items() if re.search(kind.on_screen, screen) or re.search(kind.on_page, page)
    ] == []


@pytest.mark.parametrize("name", KINDS)
def test_a_warning_reaches_both(program: Any, results: dict[str, Document], tmp_path: Path, name: str) -> None:
    kind = KINDS[name]
    result = copy.deepcopy(results[kind.made_by])
    kind.change(result)
    screen, page = outputs_of(program, result, kind.made_by, tmp_path / "out")
    assert re.search(kind.on_screen, screen), screen
    assert re.search(kind.on_page, page)
