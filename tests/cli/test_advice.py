# SPDX-License-Identifier: Apache-2.0
"""The advice of `simulate` is what the terminal and the page show, and following it gives the promised step."""

import ast
import html
import json
import random
import re
from pathlib import Path

import pytest
from advice_text import advice_html
from processes import ROOT, result_of

pytestmark = pytest.mark.gated

GPUS = ["t4", "l4", "a10", "l40s", "rtx3090", "rtx4090", "rtx5090", "v100", "a100", "h100", "h200", "b200"]
SETTABLE = "wfbp,single,ddp,mg_wfbp,tuned,optimal"
SIMPLER_BUCKETS = 0.98**2  # A cap must save 2 %, and a list 2 % more.
BERT = "--model bert_base --batch 8 --cluster ethernet_10g --ranks 8"
RESNET = "--model resnet50 --batch 64 --cluster ethernet_10g --ranks 2"


@pytest.fixture(autouse=True)
def empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def ask(program, flags):
    """Returns the output at 80 columns, and the stored advice."""
    done = program.run("simulate", *flags.split(), "-o", "out", COLUMNS="80")
    assert done.returncode == 0, done.stderr
    return done.stdout, result_of(Path("out"))["advice"]["settings"][0]


def words(text):
    return "".join(text.replace("`", "").split())


def write_model(sizes, backward_us):
    tensors = [
        {"name": f"t{i}", "bytes": size, "backward_us": time}
        for i, (size, time) in enumerate(zip(sizes, backward_us, strict=True))
    ]
    Path("model.json").write_text(
        json.dumps(
            {"schema": "mergewise/model/1", "name": "<own>", "forward_us": sum(backward_us) / 2, "tensors": tensors}
        )
    )


def draw_setting(seed):
    draw = random.Random(seed)
    if draw.random() < 0.4:
        count = draw.randint(1, 60)
        write_model(
            [4 * int(10 ** draw.uniform(0, 7)) for _ in range(count)], [draw.randint(1, 3000) for _ in range(count)]
        )
        model = "model.json"
    else:
        model = draw.choice(["resnet18", "resnet50", "vgg11", "gpt2 --sequence-length 128", "bert_base"])
        model += f" --batch {draw.choice([1, 8, 32])} --arithmetic {draw.choice(['fp32', 'fp16'])}"
    return (
        f"--model {model} --gpu {draw.choice(GPUS)} --nodes {draw.choice([1, 2, 3, 16])} "
        f"--gpus-per-node {draw.choice([1, 2, 8])} --network-gbps {draw.choice([1, 10, 25, 100, 400])} "
        f"--accumulation {draw.choice([1, 1, 4])}"
    )


def flags_of_code(code):
    """Reads the pasted lines as Python does, and returns the flags of `plan` for that setting."""
    flags = ["--strategy", "ddp"]
    for call in (node for node in ast.walk(ast.parse(code)) if isinstance(node, ast.Call)):
        name = ast.unparse(call.func)
        given = {keyword.arg: ast.literal_eval(keyword.value) for keyword in call.keywords}
        if name == "DistributedDataParallel":
            flags += [f"--option={key}={value}" for key, value in given.items()]
        elif name == "mergewise.tune":
            caps = json.loads(Path("out/bucket_caps.json").read_text())[0]["bucket_cap_mb_list"]
            assert len(caps) > 12
            flags += [f"--option=bucket_cap_mb_list={caps}", "--compressor", given.get("compress", "none")]
        elif name == "mergewise.compress_gradients":
            flags += ["--compressor", ast.literal_eval(call.args[1])]
        else:
            hook = r"model.register_comm_hook\(None, default_hooks.(fp16|bf16)_compress_hook\)"
            flags += ["--compressor", re.fullmatch(hook, ast.unparse(call))[1]]
    return flags


def flags_of_fsdp_code(code):
    sync = "last" if "gradient_sync(" in code else "all_reduce_last" if "all_reduce(" in code else "always"
    options = {
        "shard_ranks": re.search(r"init_device_mesh\(.*?(\d+),?\)", code)[1],
        "sync": sync,
        "reshard_after_forward": "forward=False" not in code,
        "reshard_after_backward": "after_backward" not in code,
        "checkpointing": "checkpointing" in code,
        **{
            key: {"float32": "fp32", "float16": "fp16", "bfloat16": "bf16"}[name]
            for key, name in re.findall(r"(\w+_dtype)=torch\.(\w+)", code)
        },
    }
    return [
        "--strategy",
        "fsdp",
        "--compressor",
        "int8" if '"int8"' in code else "none",
        *(f"--option={key}={value}".lower() for key, value in options.items()),
    ]


def check_setting(program, flags):
    text, advice = ask(program, flags)
    page = html.unescape(re.sub("<[^>]*>", "", advice_html(Path("out/result.json"))))
    sentences = [advice[key] for key in ("title", "assumptions", "headline", "action", "code")] + advice["notes"]
    for said in sentences + ["".join(row["cells"]) for row in advice["rows"]]:
        assert words(said) in words(page)
    for said in sentences + [cell for row in advice["rows"] for cell in row["cells"][1:]]:
        # The terminal names a plan by its path from the current directory, and the result by its name.
        assert words(said).replace('plan="', 'plan="out/') in words(text)
    answer = re.sub(r"\n\n(    .*\n+)+", "\n", text).partition("\nResult: ")[0]
    answer = re.sub(r"(?s)\n\nsetting +in PyTorch.*?\n\n- Tied.*?\n\n", "\n", answer)  # It stands for the code.
    # At 80 columns the names of FSDP's settings wrap, and the assumptions above them may then scroll out.
    assumed = text[text.index(advice["assumptions"][:20]) :].partition("\n\n")[0].count("\n") + 1
    assert assumed <= 8 and len(answer.splitlines()) - assumed * (advice["outcome"] == "shard") <= 30, text

    lossless, advised = (advice["candidates"][advice[key]] for key in ("lossless", "advised"))
    table = "\n".join(map(" ".join, advice.get("fsdp_settings", {}).get("rows", [])))
    read_back = flags_of_fsdp_code if advice["outcome"] == "shard" else flags_of_code
    followed = program.json("plan", *flags.split(), *read_back(advice["code"] + table), "--json")
    assert followed["iteration_ns"] == pytest.approx(advised["step_ns"], rel=1e-9)
    assert advised["compressor"] != "int4" and advised["lossy"] == ("lossy" in advice["action"])
    assert "int4" not in text
    assert [row["candidate"] for row in advice["rows"] if "advised" in row["cells"][-1]] == [advice["advised"]]
    half = "fp16" if "--arithmetic fp16" in flags else "bf16"
    ranks = result_of(Path("out"))["cases"][0]["ranks"]
    safe = ["none", half, "int8"] if half == "fp16" or ranks <= 64 else ["none", "int8"]
    assert advised["compressor"] in safe

    shown = [advice["candidates"][row["candidate"]] for row in advice["rows"] if row["candidate"] is not None]
    shown = [row for row in shown if "defer_updates" not in row]
    usable = [row for row in shown if row["compressor"] in safe and row["fits"] is not False]
    fastest = min(row["step_ns"] for row in usable)
    assert not advised["lossy"] or lossless["step_ns"] > 1.1 * fastest
    if advised["step_ns"] > 1.1 * fastest:
        # The safest setting near the fastest gives way only if an error of the layer times could explain its gain.
        near = [row for row in usable if row["step_ns"] <= 1.1 * fastest]
        safest = min(near, key=lambda row: (safe.index(row["compressor"]), row["step_ns"]))
        assert advised == lossless and safest["lossy"] and safest["step_ns"] > 0.9 * lossless["step_ns"]
    rivals = program.json(
        "simulate", *flags.split(), "--strategy", SETTABLE, "--compressor", f"none,{half},int8", "--json"
    )["cases"]
    for case in (case for case in rivals if case["predicted_ns"]):
        mentioned = [row["step_ns"] for row in shown if row["compressor"] == case["compressor"]]
        assert min([*mentioned, lossless["step_ns"]]) <= case["predicted_ns"] / SIMPLER_BUCKETS
    return advice


@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(seed, marks=[] if seed < 4 else pytest.mark.extended if seed < 20 else pytest.mark.nightly)
        for seed in range(300)
    ],
)
def test_a_drawn_setting_gets_one_advice_that_holds(program, seed):
    check_setting(program, draw_setting(seed))


def test_a_lossy_advice_that_also_names_the_deferring_call_holds_too(program):
    advice = check_setting(program, "--model resnet50 --batch 64 --gpu v100 --nodes 2 --network-gbps 3")
    assert advice["outcome"] == "compress" and "defer_updates" in advice["candidates"][-1]


def test_a_lossy_advice_tells_sharding_from_the_best_lossless_buckets(program):
    _, advice = ask(
        program,
        "--model bert_base --batch 64 --gpu a100 --arithmetic bf16 --nodes 8 --network-gbps 70 "
        "--strategy ddp --option bucket_cap_mb=500",
    )
    assert advice["outcome"] == "compress" and "sharding" in advice["candidates"][advice["lossless"]]
    (buckets,) = (note for note in advice["notes"] if note.startswith("Among bucket sizes"))
    assert buckets.endswith("is DDP's default.") and "DDP's default" in [row["cells"][0] for row in advice["rows"]]


def test_a_slow_network_gets_int8_and_no_more_cases(program):
    text, advice = ask(program, BERT)
    assert advice["code"].endswith('mergewise.compress_gradients(model, "int8")')
    assert re.match(r"int8.* is predicted to save (69|70)\.\d % of the step", advice["headline"])
    assert {case["compressor"] for case in result_of(Path("out"))["cases"]} == {"none"}
    assert "dear" not in text and "dear" in ask(program, BERT + " --all")[0]


def test_the_throughput_is_stated_and_so_is_a_single_node_that_beats_it(program):
    job = "--model vgg11 --batch 8 --gpu a100 --gpus-per-node 2 --accumulation 2 --strategy ddp"
    alone = ask(program, job)[1]
    rate = re.search(r"(\d+) samples/s", " ".join(alone["notes"]))
    assert int(rate[1]) == pytest.approx(32e9 / alone["candidates"][alone["advised"]]["step_ns"], rel=0.005)
    slow, fast = (ask(program, f"{job} --nodes 4 --network-gbps {gbps}")[1] for gbps in (1, 800))
    assert slow["headline"].startswith(f"One node alone ({rate[0]}) trains faster than all 4 nodes") and slow["code"]
    assert "one node" not in json.dumps(fast).lower()


def test_the_finding_leads_and_the_table_the_code_and_the_assumptions_follow(program):
    text, advice = ask(program, BERT + " --strategy ddp")
    parts = [advice["title"], advice["headline"], "against default", advice["code"], advice["assumptions"]]
    assert words(text).startswith(words(f"Simulated: {advice['title']} {advice['headline']}"))
    assert sorted(places := [words(text).index(words(part)) for part in parts]) == places
    assert re.search(r"; ratio \d+\.\d\d$", advice["title"])
    many = ask(program, BERT + ",16,32,64")[0]
    assert many.startswith("A change pays in 4 of 4") and not re.search(r"(?m) [\d.]+ %$", many.split("\n\n")[1])


def test_a_small_lossy_gain_is_advised_only_with_the_measured_compute(program):
    job = "--model bert_base --batch 64 --gpu v100 --nodes 2 --gpus-per-node 4 --network-gbps 25"
    text, advice = ask(program, job)
    assert advice["outcome"] == "keep" and "bf16 hook" in text and "16-bit gradients save less" in advice["action"]
    _, advice = ask(program, job + " --compute-ms 540")
    assert advice["outcome"] == "compress" and advice["headline"].startswith("The bf16 hook")


def test_a_large_language_model_is_not_compared_in_32_bits(program):
    job = "--model llama_3_70b --sequence-length 1024 --gpu h100 --nodes 8 --gpus-per-node 8 --network-gbps 1600"
    assert "--arithmetic" not in " ".join(ask(program, job)[1]["notes"])


def test_one_cap_is_preferred_to_a_list(program):
    assert re.fullmatch(r"model = DistributedDataParallel\(model, bucket_cap_mb=\d+\)", ask(program, RESNET)[1]["code"])


@pytest.mark.parametrize(
    ("given", "tried"),
    [
        ("--compressor none", {"none"}),
        ("--compressor int4", {"none", "int4"}),
        ("--compressor topk,density=0.01,fp16", {"none", "topk density=0.01", "fp16"}),
        ("--grad-dtype bf16", {"none", "int8"}),
        ("", {"none", "bf16", "int8"}),
        ("--arithmetic fp16", {"none", "fp16", "int8"}),
    ],
)
def test_the_compressors_can_be_limited_and_the_baseline_stays_uncompressed(program, given, tried):
    advice = ask(program, f"{BERT} --strategy robust {given}")[1]
    assert {row["compressor"] for row in advice["candidates"]} == tried
    assert advice["candidates"][advice["baseline"]]["label"] == "DDP's default"


def test_the_users_own_setting_is_the_baseline(program):
    assert ask(program, RESNET + " --option bucket_cap_mb=5")[1]["action"].startswith("Keep your setting: ")
    advice = ask(program, RESNET + " --option bucket_cap_mb=500 find_unused_parameters=True")[1]
    assert advice["rows"][0]["cells"][0] == "bucket_cap_mb=500" and "find_unused_parameters=True" in advice["code"]


def test_a_result_without_advice_gets_the_same_from_its_cases(program):
    stored = ask(program, RESNET + " --compressor none --arithmetic fp32")[1]
    result = result_of(Path("out"))
    del result["advice"]
    Path("older.json").write_text(json.dumps(result))
    (again,) = program.json("diagnose", "older.json", "--advice", "--json")["settings"]
    # Only the command knows that the user ruled compression out.
    again["notes"].remove("To see what compression saves, add `--compressor none,int8`.")
    stored["notes"].remove(
        "Only the named compressors were compared: without `--compressor`, the advice also tries bf16 and int8."
    )
    assert again | {"job": stored["job"]} == stored | {"assumptions": ""}
    stored = ROOT / "tests/golden/old_results/d3b4bf1/result.json"
    first = program.json("diagnose", stored, "--advice", "--json")["settings"][0]
    assert first["baseline"] is not None and not any(row["predicted"] for row in first["candidates"])


def test_a_setting_that_cannot_be_simulated_is_named(program):
    text, _ = ask(program, "--model vgg11 --cluster a100_nvlink --ranks 8,12")
    assert "12 ranks would leave" in " ".join(text.split())
