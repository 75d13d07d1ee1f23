#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Writes the generated parts of docs/reference from the binary's help and lists, and from docs/schema.

Usage: ci/reference.py [--check | --site PAGE]. MERGEWISE_PROGRAM selects another binary than the release build.

A generated part stands between `<!-- ci/reference.py: KIND ARGUMENT... -->` and `<!-- end -->`, and the rest of a page
is written by hand. --check changes nothing. It prints what is out of date, and then exits with 1.

A line `<!-- site: KIND ARGUMENT... -->` stands for a part that only the site has, such as the help of every command.
--site prints a page with these parts, and ci/site_pages.py calls it. Most readers have no site, so the page must
name the command or the schema that has the same content.

In a schema, each object with a `title` gets a table, and each of its keys needs a `description`. These keywords are our
own: x-values replaces the words for a type, x-meanings explains the values of an enum, x-example is a line of YAML,
x-group selects the table of a config key or variable, and x-read-by lists the commands that read a config key.
x-not-by-hand marks a key of an input file that people rarely write, and x-rare lists the values of an enum that users
rarely meet. A page names these, but does not explain them. x-same-as marks a key that gives another key in a different
unit. It has no row, so the description of that other key must name it.
"""

from __future__ import annotations

import argparse
import difflib
import functools
import json
import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
PART = re.compile(r"(<!-- ci/reference\.py: ([^\n]*) -->\n).*?(<!-- end -->)", re.DOTALL)
SITE_PART = re.compile(r"<!-- site: ([^\n]*) -->")
TYPE_WORDS = {"object": "map", "array": "list", "string": "text", "boolean": "true or false"}

Node = dict[str, Any]


class SourceError(Exception):
    """The binary or a schema lacks something that a page needs."""


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [head, ["---"] * len(head), *rows]
    return "\n".join("| " + " | ".join(cell.replace("|", "\\|") for cell in line) + " |" for line in lines)


def quoted(words: Iterable[object]) -> str:
    return ", ".join(f"`{word}`" for word in words)


def as_yaml(value: object) -> str:
    return json.dumps(value).replace('"', "")


def output_of(*arguments: str) -> str:
    """Runs the binary with this checkout's Python packages, and without settings that would change its output."""
    program = os.environ.get("MERGEWISE_PROGRAM") or str(ROOT / "build/release/bin/mergewise")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("MERGEWISE_")}
    environment.update(COLUMNS="100", NO_COLOR="1", OPENBLAS_NUM_THREADS="1", PYTHONPATH=str(ROOT / "reports"))
    try:
        done = subprocess.run([program, *arguments], env=environment, capture_output=True, text=True, check=False)
    except OSError as error:
        raise SourceError(f"{program} cannot be started ({error.strerror}): run ci/build.sh") from None
    if done.returncode != 0:
        raise SourceError(f"`mergewise {' '.join(arguments)}` failed: {done.stderr.strip()}")
    return done.stdout


def subcommands(help_text: str) -> dict[str, str]:
    """The summary of each command that a help text lists."""
    heading = r"(?!Options)\S.*" if "\nUsage: mergewise COMMAND" in help_text else "Commands.*"
    sections = "".join(re.findall(rf"(?m)^{heading}:\n((?:.+\n)+)", help_text))
    entries = re.findall(r"(?m)^  (\S+)  +(.+(?:\n {3}.+)*)", sections)
    return {name: " ".join(summary.split()) for name, summary in entries}


def command_summaries() -> str:
    summaries = subcommands(output_of("--help"))
    return table(["command", "what it does"], ([f"`{name}`", summary] for name, summary in summaries.items()))


def commands(*words: str) -> str:
    """The help of a command and of all commands below it."""
    text = output_of(*words, "--help")
    # The line that names the manual has a path, which differs between machines.
    shown = re.sub(r"(?m)^Manual: .*\n(?: +\S.*\n)*", "", text).strip()
    heading = "###" if len(words) > 1 else "##"
    own = f"{heading} `{' '.join(['mergewise', *words])}`\n\n```text\n{shown}\n```"
    return "\n\n".join([own, *(commands(*words, name) for name in subcommands(text))])


@functools.cache
def listed() -> dict[str, list[Node]]:
    return dict(json.loads(output_of("list", "--format", "json")))


def ids(kind: str) -> str:
    return quoted(entry["id"] for entry in listed()[kind])


def accelerator_ids() -> str:
    gpus = listed()["accelerators"]
    unfitted = [gpu["id"] for gpu in gpus if gpu["summary"].endswith("not fitted")]
    fitted = [gpu["id"] for gpu in gpus if gpu["id"] not in unfitted]
    return f"- Fitted: {quoted(fitted)}\n- Not fitted: {quoted(unfitted)}"


def options(kind: str) -> str:
    """One row for each option, with all strategies or compressors for which it is the same."""
    owners: dict[tuple[str, ...], list[str]] = {}
    for entry in listed()[kind]:
        for option in entry["options"]:
            others = quoted(choice for choice in option["choices"] if choice != option["default"])
            row = (f"`{option['name']}`", f"`{option['default']}`", others, option["summary"])
            owners.setdefault(row, []).append(entry["id"])
    return table(
        ["applies to", "option", "default", "other values", "meaning"],
        (["all" if len(names) == len(listed()[kind]) else quoted(names), *row] for row, names in owners.items()),
    )


@functools.cache
def schema(name: str) -> Node:
    """A schema in which each `$ref` is an object instead of an address. None of our schemas is recursive."""
    root: Node = json.loads((ROOT / f"docs/schema/{name}.schema.json").read_text(encoding="utf-8"))

    def link(node: object) -> None:
        for child in node.values() if isinstance(node, dict) else node if isinstance(node, list) else ():
            link(child)
        if isinstance(node, dict) and "$ref" in node:
            address, _, pointer = node["$ref"].partition("#")
            target = schema(address.split(":")[-2]) if address else root
            node["$ref"] = functools.reduce(dict.__getitem__, pointer.split("/")[1:], target)

    link(root)
    return root


def parts_of(node: Node) -> list[Node]:
    """The schemas that describe the same value as this one, or its elements."""
    parts = [node.get(keyword) for keyword in ("$ref", "items", "additionalProperties")]
    return [part for part in parts + node.get("anyOf", []) + node.get("oneOf", []) if isinstance(part, dict)]


def keys_of(node: Node) -> Iterator[tuple[str, Node, bool]]:
    """The name and schema of each key, and whether it is required. Parts with a title have their own table."""
    needed = set(node.get("required", []))
    needed = needed.union(*node.get("dependentRequired", {}).values())
    # A map that allows any key may constrain a few of them. A list of only those would look complete.
    complete = "title" in node or node.get("additionalProperties") is False
    for name, inner in node.get("properties", {}).items():
        if complete or "description" in inner:
            yield name, inner, name in needed
    for part in parts_of(node):
        if "title" not in part:
            prefix = "ID." if part is node.get("additionalProperties") else ""
            yield from ((prefix + name, inner, required) for name, inner, required in keys_of(part))


def range_of(node: Node) -> str:
    low, high = (
        re.sub(r"(?<=^1)0{6,}$", lambda zeros: f"e{len(zeros[0])}", str(node.get(end))).replace("e-0", "e-")
        for end in ("minimum", "maximum")
    )
    return f"{low} to {high}"


def values_of(node: Node) -> str:
    """Says in words what a schema accepts."""
    if "x-values" in node:
        return str(node["x-values"])
    if "title" in node:
        title = "Profile" if node is schema("profile") else node["title"]
        return f"[{title.lower()}](formats.md#{title.lower().replace(' ', '-')})"
    if "enum" in node or "const" in node:
        return quoted(as_yaml(value) or '""' for value in node.get("enum", [node.get("const")]))
    if "minimum" in node and "maximum" in node:
        return range_of(node)
    if "exclusiveMaximum" in node:
        return f"above {node['exclusiveMinimum']} and below {node['exclusiveMaximum']}"
    inner = list(dict.fromkeys(values_of(part) for part in parts_of(node)))
    if "type" not in node:
        return " or ".join(inner) or "any"
    types: list[str] = node["type"] if isinstance(node["type"], list) else [node["type"]]
    if "minimum" in node:  # Text is allowed only for a number with a unit.
        types = [name for name in types if name != "string"]
    words = " or ".join(TYPE_WORDS.get(name, name) for name in types)
    return f"{words}: {inner[0]}" if inner and inner[0][0] in "[`" else words


def flattened(node: Node, prefix: str = "") -> Iterator[tuple[str, Node, bool]]:
    """All keys at any depth, with names such as `compute.mode`."""
    for name, inner, needed in keys_of(node):
        yield prefix + name, inner, needed
        yield from flattened(inner, f"{prefix}{name}.")


def key_table(node: Node) -> str:
    """A row for each key with a description. Other keys are only named, in the row of the key that holds them."""
    if "x-meanings" in node:
        if set(node["x-meanings"]) != set(node["enum"]):
            raise SourceError(f"the x-meanings of '{node['title']}' differ from its enum: explain each value")
        rare = node.get("x-rare", [])
        usual = ([f"`{value}`", text] for value, text in node["x-meanings"].items() if value not in rare)
        return table(["value", "meaning"], usual) + (f"\n\nThe schema also explains {quoted(rare)}." if rare else "")
    rows: dict[str, list[str]] = {}
    held: dict[str, dict[str, None]] = {}
    not_by_hand = [name for name, inner, _ in keys_of(node) if inner.get("x-not-by-hand")]
    keys = [key for key in flattened(node) if key[0].partition(".")[0] not in not_by_hand]
    keys = [key for key in keys if "x-same-as" not in key[1]]
    described = {name for name, inner, _ in keys if "description" in inner}
    for index, (name, inner, needed) in enumerate(keys):
        holders = [other for other in described if name.startswith(other + ".")]
        if "description" in inner:
            default = f" The default is `{as_yaml(inner['default'])}`." if "default" in inner else ""
            meaning = inner["description"] + default
            rows[f"{name} {index}"] = [f"`{name}`" + ("" if needed else "?"), values_of(inner), meaning]
        elif holders:
            holder = max(holders, key=len)
            held.setdefault(holder, {})[name.removeprefix(holder + ".")] = None
        elif "oneOf" not in node:  # The alternatives repeat the keys of another table.
            raise SourceError(f"the key '{name}' of '{node['title']}' has no description: add one in docs/schema")
    for label, row in rows.items():
        names = held.get(label.split()[0], {})
        if any(f"`{name}`" not in row[2] for name in names):
            row[2] += f" Keys: {quoted(names)}."
    others = f"\n\nThe schema also explains these keys, which you rarely write yourself: {quoted(not_by_hand)}."
    return table(["key", "value", "meaning"], rows.values()) + (others if not_by_hand else "")


def titled_below(node: Node) -> Iterator[Node]:
    """The objects with a title in this schema's own file, in its order."""
    for keyword, child in node.items():
        if keyword != "$ref" and isinstance(child, dict):
            if isinstance(child.get("title"), str):
                yield child
            yield from titled_below(child)


def file_format(name: str, *placed: str) -> str:
    """The table of a schema, and a section for each of its parts with a title. The main part comes first.

    `placed` has the titles of the parts for which the page has sections of its own.
    """
    root = schema(name)
    parts = [part for part in titled_below(root) if part["title"] not in placed]
    parts.sort(key=lambda part: part is not root.get("$defs", {}).get("case"))
    texts = [root["description"], f"The schema is [{name}.schema.json](../schema/{name}.schema.json).", key_table(root)]
    for part in parts:
        texts += [f"### {part['title']}", part.get("description", ""), key_table(part)]
    return "\n\n".join(filter(None, texts))


def file_section(name: str, *heading: str) -> str:
    """A format with its heading, for a page that has no section of its own for it."""
    return f"## {' '.join(heading)}\n\n{file_format(name)}"


def file_part(name: str, title: str) -> str:
    """The description and the table of one part of a schema."""
    (part,) = (part for part in titled_below(schema(name)) if part["title"] == title)
    return "\n\n".join(filter(None, [part.get("description", ""), key_table(part)]))


def config_entries() -> dict[str, dict[str, str]]:
    """The words for each key of a config. A key without a group has that of the key that holds it."""
    entries: dict[str, dict[str, str]] = {}
    for name, node, needed in flattened(schema("config")):
        # `nccl_sweep` repeats the keys of `nccl`. The keys without an example belong to a profile.
        if name.startswith("nccl_sweep.") or "x-example" not in node:
            continue
        entries[name] = {
            "group": node.get("x-group") or entries[name.rpartition(".")[0]]["group"],
            "values": values_of(node),
            "default": f"`{as_yaml(node['default'])}`" if "default" in node else "required" if needed else "not set",
            "meaning": node["description"],
            "example": node["x-example"],
        }
    return entries


def config_keys(group: str) -> str:
    return table(
        ["key", "values", "default", "meaning and example"],
        (
            [f"`{name}`", entry["values"], entry["default"], f"{entry['meaning']}<br>`{entry['example']}`"]
            for name, entry in config_entries().items()
            if entry["group"] == group
        ),
    )


def config_readers() -> str:
    readers: dict[str, list[str]] = {}
    for name, node, _ in keys_of(schema("config")):
        readers.setdefault(" and ".join(node.get("x-read-by", ["run"])), []).append(name)
    return table(["read by", "keys"], ([reader, quoted(names)] for reader, names in readers.items()))


def variables(group: str) -> str:
    return table(
        ["variable", "meaning"],
        (
            [f"`{name}`", node["description"]]
            for name, node, _ in keys_of(schema("environment"))
            if node["x-group"] == group
        ),
    )


KINDS: dict[str, Callable[..., str]] = {
    kind.__name__: kind
    for kind in (
        commands,
        command_summaries,
        ids,
        accelerator_ids,
        options,
        file_format,
        file_section,
        file_part,
        config_keys,
        config_readers,
        variables,
    )
}


def generated(marker: str) -> str:
    kind, *arguments = marker.split()
    return KINDS[kind](*arguments)


def filled(page: str) -> str:
    """The page with all its generated parts written anew."""
    return PART.sub(lambda part: f"{part[1]}\n{generated(part[2])}\n\n{part[3]}", page)


def for_the_site(page: str) -> str:
    """The page with the parts that only the site has."""
    return SITE_PART.sub(lambda part: generated(part[1]), page)


def print_for_the_site(path: Path) -> int:
    try:
        sys.stdout.buffer.write(for_the_site(path.read_text(encoding="utf-8")).encode())
    except SourceError as error:
        print(f"reference: {path.name}: {error}", file=sys.stderr)
        return 2
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--check", action="store_true", help="change nothing, and exit with 1 if a page is out of date")
    parser.add_argument("--site", type=Path, metavar="PAGE", help="print a page with the parts that only the site has")
    arguments = parser.parse_args()
    if arguments.site:
        return print_for_the_site(arguments.site)
    check, stale = arguments.check, False
    for path in sorted(ROOT.glob("docs/reference/*.md")):
        name, old = path.relative_to(ROOT).as_posix(), path.read_text(encoding="utf-8")
        try:
            new = filled(old)
            for_the_site(new)  # It raises if a key that only the site lists has no description.
        except SourceError as error:
            print(f"reference: {name}: {error}", file=sys.stderr)
            return 2
        if new != old and check:
            stale = True
            sys.stdout.writelines(difflib.unified_diff(old.splitlines(True), new.splitlines(True), name, name, n=0))
            print(f"reference: {name} is out of date: run ci/reference.py")
        elif new != old:
            path.write_text(new, encoding="utf-8")
            print(f"reference: wrote {name}")
    return int(stale)


if __name__ == "__main__":
    sys.exit(main())
