# SPDX-License-Identifier: Apache-2.0
"""Times in another precision, with another priority, or with other convolutions, measure other work."""

import json
from pathlib import Path
from typing import Any

import pytest
from mergewise_track.readers import mergewise_json
from samples import name, result, side


def on_gpu(precision: str, cudnn: int | None, factor: float = 1) -> str:
    """Without a number of convolutions, it is the result of an older build."""
    compute = (
        None
        if cudnn is None
        else {"precision": precision, "cudnn_convolutions": cudnn, "gemm_convolutions": 53 - cudnn}
    )
    document = json.loads(result({"ddp": factor}, {"gpu": {"name": "A100"}}, compute=compute))
    return json.dumps(document | {"config": {"compute": {"mode": "gemm", "precision": precision}}})


PAIRS = pytest.mark.parametrize(
    ("old", "new", "comparable"),
    [
        (("tf32", None), ("tf32", 0), True),
        (("tf32", None), ("fp32", 0), False),
        (("tf32", None), ("tf32", 53), False),
        (("bf16", 53), ("bf16", 53), True),
        (("bf16", 53), ("fp16", 53), False),
        (("bf16", 53), ("bf16", 52), False),
    ],
)


@PAIRS
def test_only_the_same_work_is_compared(mergewise: Any, old: Any, new: Any, comparable: bool) -> None:
    side("old", lambda noise: on_gpu(*old, noise))
    side("new", lambda noise: on_gpu(*new, 2 * noise))
    assert mergewise("compare old new --format json").verdicts == {
        name("ddp"): "slower" if comparable else "not comparable"
    }


@pytest.mark.parametrize(
    ("new", "rule"), [(("bf16", 0), "precision=tf32:bf16"), (("tf32", 53), "cudnn_convolutions=none:53 of 53")]
)
def test_match_pairs_them_on_purpose(mergewise: Any, new: Any, rule: str) -> None:
    side("old", lambda noise: on_gpu("tf32", None, noise))
    side("new", lambda noise: on_gpu(*new, noise / 2))
    assert mergewise("compare old new --format json --match", rule).verdicts == {name("ddp"): "faster"}


@PAIRS
def test_other_work_begins_a_new_series(mergewise: Any, old: Any, new: Any, comparable: bool) -> None:
    for label, work in enumerate((old, new, new)):
        Path("r").write_text(on_gpu(*work, 1 + label / 100))
        with pytest.MonkeyPatch.context() as patch:
            if work[1] is None:
                patch.setattr(mergewise_json, "_arithmetic", lambda *_: {})
            assert mergewise(f"history add r --label n{label}").code == 0
    assert len(json.loads(mergewise("history export").out)["series"]) == (1 if comparable else 2)


def with_priority(priority: str, factor: float) -> str:
    document = json.loads(result({"ddp": factor}, {"gpu": {"name": "A100"}}))
    return json.dumps(document | {"config": {"compute": {"priority": priority}}})


def test_another_priority_is_compared_only_on_purpose(mergewise: Any) -> None:
    side("old", lambda noise: with_priority("normal", noise))
    side("new", lambda noise: with_priority("own", 1.2 * noise))
    done = mergewise("compare old new --json")
    assert done.code == 3 and "priority: normal -> own" in done.cases[name("ddp")]["advice"]
    assert mergewise("compare old new --json --match priority=normal:own").verdicts == {name("ddp"): "slower"}


@pytest.mark.parametrize("by_earlier_build", [False, True])
@pytest.mark.parametrize(
    ("old", "new", "verdict"),
    [("normal", "own", "not comparable"), ("normal", "normal", "slower"), ("own", "own", "slower")],
)
def test_a_history_continues_only_with_its_priority(
    mergewise: Any, by_earlier_build: bool, old: str, new: str, verdict: str
) -> None:
    for night in range(12):
        Path("r").write_text(with_priority(*((old, 1 + night % 3 / 1000) if night < 9 else (new, 1.3))))
        with pytest.MonkeyPatch.context() as patch:
            if by_earlier_build and night < 9:
                patch.setattr(mergewise_json, "_priority", lambda *_, **__: {})
            assert mergewise(f"history add r --label n{night}").code == 0
    mergewise("history baseline n8")
    assert list(mergewise("history check --json").verdicts.values()) == [verdict]
