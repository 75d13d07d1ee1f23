#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that the parts of mergewise_torch form layers, and that its files import each other in no circle.

Usage: check_imports.py [ROOT]. Prints one line per violation and exits 1 if there is any. An import in a function
counts too. One under TYPE_CHECKING or in a module's __getattr__ does not, since no work of the module needs it.
"""

import ast
import graphlib
import sys
from collections.abc import Iterator
from pathlib import Path

PACKAGE = "mergewise_torch"

# The subpackages and top-level modules, from the bottom up. Each may use itself and those of earlier rows.
LAYERS = [
    ["errors", "output", "atomic_file", "heap", "moved", "binary"],
    ["tuning_result", "plan", "plan_errors"],
    ["naming"],
    ["internals"],
    ["reduced", "gpu_memory", "hooks"],
    ["reducer_internals", "fsdp_internals", "global_hooks"],
    ["ranks", "kernels"],
    ["quantized"],
    ["compressing"],
    ["attachment", "search", "merged"],
    ["tuning", "buckets"],
    ["policies"],
    ["api"],
    ["__init__"],
    ["callbacks", "convergence"],
]
LEVELS = {part: level for level, parts in enumerate(LAYERS) for part in parts}


def module_name(path: Path) -> str:
    return ".".join(path.with_suffix("").parts).removesuffix(".__init__")


def part_of(module: str) -> str:
    return f"{module}.__init__".split(".")[1]


def import_statements(node: ast.AST) -> Iterator[ast.Import | ast.ImportFrom]:
    children: list[ast.AST] = list(ast.iter_child_nodes(node))
    if isinstance(node, ast.Import | ast.ImportFrom):
        yield node
    elif isinstance(node, ast.If) and ast.unparse(node.test) in ("TYPE_CHECKING", "typing.TYPE_CHECKING"):
        children = list(node.orelse)
    elif isinstance(node, ast.Module):
        children = [child for child in children if getattr(child, "name", "") != "__getattr__"]
    for child in children:
        yield from import_statements(child)


def imports_of(file: Path, package: str, modules: set[str]) -> Iterator[tuple[str, int]]:
    """Yields each of `modules` that a file of `package` imports, with the line."""
    for statement in import_statements(ast.parse(file.read_bytes(), file)):
        prefix = ""
        if isinstance(statement, ast.ImportFrom):
            anchor = [package.rsplit(".", statement.level - 1)[0]] if statement.level else []
            prefix = ".".join([*anchor, *filter(None, [statement.module]), ""])
        for alias in statement.names:
            name = prefix + alias.name
            if (module := name if name in modules else name.rpartition(".")[0]) in modules:
                yield module, statement.lineno


def violations(root: Path) -> Iterator[str]:
    source = root / "python"
    files = {module_name(file.relative_to(source)): file for file in sorted((source / PACKAGE).rglob("*.py"))}
    graph = {module: dict(imports_of(file, module_name(file.parent.relative_to(source)), set(files)))
             for module, file in files.items()}
    for module, imported in graph.items():
        path, user = files[module].relative_to(root), part_of(module)
        if user not in LEVELS:
            yield f"{path}:1: {user} has no layer; name it in LAYERS in ci/check_imports.py"
            continue
        for name, line in imported.items():
            if (used := part_of(name)) != user and LEVELS.get(used, -1) >= LEVELS[user]:
                yield f"{path}:{line}: imports {name}: {user} may not use {used}, which is in no layer below it"
    while True:
        try:
            graphlib.TopologicalSorter(graph).prepare()
            return
        except graphlib.CycleError as error:
            circle = error.args[1][::-1]
            line = graph[circle[0]].pop(circle[1])  # The next round looks for another circle.
            yield f"{files[circle[0]].relative_to(root)}:{line}: imports in a circle: {' -> '.join(circle)}"


def main() -> int:
    problems = list(violations(Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).resolve().parents[1]))
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
