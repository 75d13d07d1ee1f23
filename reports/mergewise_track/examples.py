# SPDX-License-Identifier: Apache-2.0
"""The examples in the help of the tracking commands, each as a comment and a command line of at most 78 columns."""

_ADD = ("Store the runs in out/new as one entry", "mergewise history add out/new --label v3")
_CHECK = ("Test the newest entry, and exit with 1 at a regression", "mergewise history check")

EXAMPLES = {
    "compare": [
        ("Compare two directories of 3 or more runs each", "mergewise compare out/base out/new"),
        (
            "Count changes from 2 % on, and write a page",
            "mergewise compare out/base out/new --threshold 2% --html compare.html",
        ),
        ("Find changed plans and predictions of two simulations", "mergewise compare --exact old.json new.json"),
    ],
    "ab": [
        (
            "Compare two builds of a benchmark that prints its results",
            "mergewise ab --base old/all_reduce_perf --new new/all_reduce_perf",
        ),
        (
            "Compare two scripts that write results into the directory {out}",
            "mergewise ab --base 'old/bench.sh {out}' --new 'new/bench.sh {out}'",
        ),
        ("Continue after an interruption", "mergewise ab --resume"),
    ],
    "import": [
        ("Describe a cluster by a directory of its logs", "mergewise import nccl-tests logs -o my_cluster.yaml"),
        (
            "Name its GPU and the line rate of its network",
            "mergewise import nccl-tests logs --accelerator h100 --network-gbps 3200",
        ),
    ],
    "history": [_ADD, _CHECK],
    "history add": [
        _ADD,
        ("Add an older commit at its place in time", "mergewise history add out/base --label v0 --date 2025-01-31"),
        ("Record a night whose job failed", "mergewise history add --failed --label v4"),
    ],
    "history list": [
        ("List the entries", "mergewise history list"),
        ("List those of another file, as JSON", "mergewise history list --db nightly.db --json"),
    ],
    "history show": [
        ("Show the cases that have this word in their name", "mergewise history show resnet50"),
        ("Show those that have both words", "mergewise history show 'resnet50 ddp'"),
    ],
    "history baseline": [
        ("Compare all cases with this entry from now on", "mergewise history baseline v2"),
        ("Accept the change of one case only", "mergewise history baseline v2 --case 'resnet50 ddp'"),
    ],
    "history remove": [
        ("Remove an entry", "mergewise history remove v2"),
        ("Remove a case from all entries", "mergewise history remove --case 'resnet50 ddp'"),
    ],
    "history rename": [
        ("Continue the cases of a model under its new name", "mergewise history rename resnet50 resnet50_v2"),
        ("Rename an entry", "mergewise history rename --label v2 v2.0"),
    ],
    "history move": [
        ("Put an entry directly after another", "mergewise history move v1 --after v2"),
        ("Place it by its date", "mergewise history move v1 --date 2025-01-31"),
    ],
    "history check": [
        _CHECK,
        ("Also write a page, and test results for CI", "mergewise history check --html history.html --junit speed.xml"),
    ],
    "history html": [
        ("Write history.html", "mergewise history html"),
        ("Link its labels to their commits", "mergewise history html --repository https://github.com/OWNER/NAME"),
    ],
    "history export": [
        ("Print the history", "mergewise history export"),
        ("Write it to a file", "mergewise history export -o history.json"),
    ],
    "history import": [
        ("Merge another history into this one", "mergewise history import nightly.db"),
        ("Restore an export into a new file", "mergewise history import history.json --db restored.db"),
    ],
}
