# SPDX-License-Identifier: Apache-2.0
"""The generated reference is current, and its schemas agree with the parsers, the shipped files and the sources."""

from __future__ import annotations

import fnmatch
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest
import yaml
from processes import ROOT
from schemas import SCHEMAS, validator

if TYPE_CHECKING:
    from conftest import Program

SHIPPED = {
    "config": "configs/*.yaml",
    "cluster": "configs/clusters/*.yaml",
    "model": "configs/models/*.yaml",
    "accelerator": "configs/accelerators/*.yaml",
    "profile": "configs/profiles/*.json",
}
# Variables that tell where programs and libraries are. They are no settings of Mergewise.
SEARCH_PATHS = {"PATH", "PYTHONPATH", "HOME"}


def reference(program: Program, root: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, root / "ci/reference.py", *arguments],
        capture_output=True,
        text=True,
        env={**os.environ, "MERGEWISE_PROGRAM": str(program.path)},
        timeout=300,
        check=False,
    )


@pytest.mark.slow
def test_the_pages_are_current(program: Program) -> None:
    done = reference(program, ROOT, "--check")
    assert done.returncode == 0, done.stdout + done.stderr


def test_every_schema_is_valid_and_on_a_page() -> None:
    pages = "".join(page.read_text() for page in ROOT.glob("docs/reference/*.md"))
    for name, schema in SCHEMAS.items():
        validator(name).check_schema(schema)
        assert f"(../schema/{name}.schema.json)" in pages, name


def test_a_page_says_where_to_find_each_part_that_only_the_site_has() -> None:
    pages = [page.read_text() for page in ROOT.glob("docs/reference/*.md")]
    parts = [(page, *part) for page in pages for part in re.findall(r"(?m)^<!-- site: (\w+) (\S+)", page)]
    assert len(parts) == sum(page.count("<!-- site: ") for page in pages) > 0
    sources = {"commands": "`mergewise help COMMAND`", "variables": "(../schema/environment.schema.json)"}
    for page, kind, argument in parts:
        assert sources.get(kind, f"(../schema/{argument}.schema.json)") in page, (kind, argument)


@pytest.mark.parametrize("job", [("demo",), ("--model", "resnet18", "--comm-ratio", "1,1000", "--ranks", "2")])
def test_a_dry_run_follows_its_schema(program: Program, job: tuple[str, ...]) -> None:
    validator("dry_run").validate(program.json("run", *job, "--dry-run", "--json"))


def key_names(node: object) -> Iterator[str]:
    """The names of all keys anywhere in a schema."""
    if isinstance(node, dict) and isinstance(node.get("properties"), dict):
        yield from node["properties"]
    for child in node.values() if isinstance(node, dict) else node if isinstance(node, list) else ():
        yield from key_names(child)


def test_the_site_explains_every_key_of_a_result(program: Program) -> None:
    done = reference(program, ROOT, "--site", str(ROOT / "docs/reference/formats.md"))
    assert done.returncode == 0, done.stderr
    names = set(key_names(SCHEMAS["result"]))
    assert len(names) > 80
    assert sorted(name for name in names if not re.search(rf"(?<![a-z_]){name}(?![a-z_])", done.stdout)) == []


def test_a_new_key_makes_its_page_stale_and_needs_a_description(program: Program, tmp_path: Path) -> None:
    shutil.copytree(ROOT / "docs/schema", tmp_path / "docs/schema")
    for name in ("ci/reference.py", "docs/reference/formats.md"):
        (tmp_path / name).parent.mkdir()
        shutil.copy(ROOT / name, tmp_path / name)

    def add(key: dict[str, str]) -> None:
        schema = {**SCHEMAS["cluster"], "properties": {**SCHEMAS["cluster"]["properties"], "racks": key}}
        (tmp_path / "docs/schema/cluster.schema.json").write_text(json.dumps(schema))

    add({"type": "integer"})
    done = reference(program, tmp_path)
    assert done.returncode == 2 and "'racks' of 'Mergewise cluster' has no description" in done.stderr
    add({"type": "integer", "description": "One | or more."})
    done = reference(program, tmp_path, "--check")
    assert done.returncode == 1 and "+| `racks`? | integer | One \\| or more. |" in done.stdout
    assert "racks" not in (tmp_path / "docs/reference/formats.md").read_text()
    assert [reference(program, tmp_path, *arguments).returncode for arguments in ((), ("--check",))] == [0, 0]


@pytest.mark.parametrize("name", SHIPPED)
def test_the_shipped_files_follow_their_schema(name: str) -> None:
    files = sorted(ROOT.glob(SHIPPED[name]))
    assert files
    for file in files:
        document = json.loads(file.read_text()) if file.suffix == ".json" else yaml.safe_load(file.read_text())
        assert [error.message for error in validator(name).iter_errors(document)] == [], file.name


def test_the_config_schema_accepts_its_own_examples() -> None:
    examples = re.findall(r'"x-example": ("[^"]*")', json.dumps(SCHEMAS["config"]))
    assert len(examples) > len(SCHEMAS["config"]["properties"])
    least = {"name": "least", "workloads": [{"file": "mine.yaml"}], "strategies": "all"}
    for example in examples:
        validator("config").validate({**least, **yaml.safe_load(json.loads(example))})
    assert not validator("config").is_valid({**least, "workloads": [{"model": "resnet50", "batch": 0}]})
    assert not validator("config").is_valid({**least, "workloads": [{"file": "mine.yaml", "profile": "mine.json"}]})
    validator("config").validate({**least, "workloads": ["resnet50"], "iterations": 20})


def maps_in(value: object, schema: dict[str, Any], root: dict[str, Any]) -> Iterator[tuple[dict[str, Any], set[str]]]:
    """Each map of a document, with the keys that the schema allows in it."""
    while "$ref" in schema:
        _, section, name = schema["$ref"].split("/")
        schema = root[section][name]
    if isinstance(value, list) and "items" in schema:
        for entry in value:
            yield from maps_in(entry, schema["items"], root)
    elif isinstance(value, dict):
        known = schema.get("properties", {})
        yield value, set(known or schema["propertyNames"]["enum"])
        for key in value.keys() & known.keys():
            yield from maps_in(value[key], known[key], root)


@pytest.mark.parametrize(
    ("name", "file", "maps"),
    [
        ("cluster", "clusters/a100_measured.yaml", 3),
        ("accelerator", "accelerators/a100.yaml", 4),
        ("model", "models/tiny.yaml", 4),
    ],
)
def test_a_schema_has_exactly_the_keys_of_its_parser(
    program: Program, tmp_path: Path, name: str, file: str, maps: int
) -> None:
    document = yaml.safe_load((ROOT / "configs" / file).read_text())
    copy = tmp_path / Path(file).name
    config = tmp_path / "config.yaml"
    config.write_text(
        json.dumps(
            {
                "name": "keys",
                "workloads": [{"model": "resnet18", "batch": 1}],
                "strategies": ["single"],
                "ranks": [8],
                "clusters": [str(copy)],
            }
        )
    )
    command = {
        "cluster": ("simulate", config, "--out", tmp_path / "out"),
        "model": ("describe", copy),
        "accelerator": ("describe", "resnet18", "--accelerator", copy),
    }[name]
    kinds = {frozenset(keys): value for value, keys in maps_in(document, SCHEMAS[name], SCHEMAS[name])}
    assert len(kinds) == maps
    for keys, value in kinds.items():
        value["no_such_key"] = 1
        copy.write_text(yaml.safe_dump(document))
        del value["no_such_key"]
        assert set(re.findall(r"\w+", program.run(*command).stderr.partition("Valid: ")[2])) == keys


def sources(*directories: str) -> str:
    files = (
        file
        for directory in directories
        for file in (ROOT / directory).rglob("*")
        if file.suffix in (".cpp", ".hpp", ".cu", ".py", ".sh") and file != Path(__file__)
    )
    return "\n".join(file.read_text(encoding="utf-8") for file in files)


def test_the_variables_are_those_of_the_sources() -> None:
    variables = SCHEMAS["environment"]["properties"]
    product = sources(
        "bench",
        "kernels",
        "workloads",
        "python/mergewise",
        "python/mergewise_cli",
        "python/mergewise_export",
        "python/mergewise_torch",
        "reports/mergewise_report",
        "reports/mergewise_track",
    )
    readers = r"getenv|environment|environment_variable|environ|environ\.get"
    read = set(re.findall(rf"(?:{readers})[(\[]['\"]([A-Z_0-9]+)['\"]", product))
    read |= set(re.findall(r'"(MERGEWISE_[A-Z_0-9]+)"', product))
    assert {"MERGEWISE_REPORT", "MERGEWISE_CACHE", "MASTER_ADDR"} < read
    documented = {name for pattern in variables for name in fnmatch.filter(read, pattern)}
    assert read - SEARCH_PATHS == documented
    tools = sources("ci", "tests/support", "tests/browser")
    words = {True: set(re.findall(r"[A-Z][A-Z_0-9]+", tools)), False: set(re.findall(r"[A-Z][A-Z_0-9]+", product))}
    unread = [
        name for name, entry in variables.items() if not fnmatch.filter(words[entry["x-group"] == "development"], name)
    ]
    assert unread == []
