#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that need the compiler: `check_cpp.py tidy` (clang-tidy on every source, .clang-tidy at the root) and
`check_cpp.py headers` (every header compiles alone).

Both work from build/clang/compile_commands.json, on all processors, and remember next to the compiler cache what passed, for
every checkout: a file is looked at again only when it, a header of ours that it includes, its command or the tool has changed.
"""

import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import threading
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from functools import lru_cache, partial
from itertools import groupby
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
BUILD = ROOT / "build/clang"
CACHE = Path(os.environ.get("CCACHE_DIR") or os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "mergewise-lint"
FOLDERS = ("bench", "kernels", "workloads", "tests")
QUOTED = re.compile(r'^\s*#\s*include\s*"([^"]+)"', re.MULTILINE)
ANGLED = re.compile(r"^#include <([^>]+)>", re.MULTILINE)
# Others' headers that take long to parse. A set of them is precompiled once for the headers of ours that include it.
HEAVY = {"string", "vector", "memory", "functional", "filesystem", "nlohmann/json.hpp", "gtest/gtest.h"}
# clang-tidy does not judge what a source includes, so that one set serves all of them.
COMMON = ["chrono", "filesystem", "fstream", "functional", "mutex", "span", "fmt/format.h"]
# clang-tidy walks through all that is precompiled, so only the sources that include this header get it.
JSON = "nlohmann/json.hpp"
COMMON_IN_TESTS = [*COMMON, "random", "thread", "gmock/gmock.h"]
WORTH_PRECOMPILING = 3  # from so many users on
# What clang-tidy says about libstdc++'s stable_sort and Google Benchmark's macros. The builds warn of
# deprecations in our own code.
OTHERS_WARNINGS = ["-Wno-unknown-warning-option", "-Wno-deprecated-declarations", "-Wno-c2y-extensions"]
CUDA_HEADER = re.compile(r"cuda|cublas|cudnn|cupti|nccl")
# What clang-tidy says beside its findings.
NOISE = re.compile(r"^\d+ (warning|error)s? |^Suppressed |^Use -header-filter|^Error while processing|^$")


@lru_cache(maxsize=None)
def own_includes(path):
    """The files of ours that a file includes, itself among them."""
    found, todo = set(), [path]
    while todo:
        file = todo.pop()
        if file in found:
            continue
        found.add(file)
        for name in QUOTED.findall(file.read_text(encoding="utf-8", errors="replace")):
            places = (file.parent / name, ROOT / name, BUILD / "generated" / name)
            todo.extend(place.resolve() for place in places if place.is_file())
    return frozenset(found)


def others_includes(path):
    """The headers of others that a file and its headers of ours name."""
    return {name for file in own_includes(path) for name in ANGLED.findall(file.read_text(encoding="utf-8"))}


def key_of(paths, *more):
    digest = hashlib.sha256()
    for part in more:
        digest.update(part.replace(str(ROOT), "").encode() + b"\0")
    for file in sorted(frozenset().union(*map(own_includes, paths))):
        digest.update(str(file).replace(str(ROOT), "").encode() + b"\0" + file.read_bytes())
    return digest.hexdigest()


def checked(paths, command, stdin="", identity="", shortcut=list):
    """Runs a command about files unless it passed before. Returns (passed, output). `shortcut` gives further arguments
    that only save time; it is not called for what passed before."""
    record = CACHE / key_of(paths, identity, shlex.join(command), stdin)
    if record.is_file():
        return True, record.read_text()
    done = subprocess.run([*command, *shortcut()], cwd=BUILD, input=stdin, capture_output=True, text=True)
    lines = [line for line in (done.stdout + done.stderr).splitlines() if not NOISE.search(line)]
    output = "\n".join(lines).replace(f"{ROOT}/", "")
    if done.returncode == 0:
        record.write_text(output)
    return done.returncode == 0, output


def together(results):
    """Several (passed, output) as one."""
    return all(passed for passed, _ in results), "\n".join(output for _, output in results if output)


def compile_commands():
    """(file, arguments without the compiler's output and input) of our own sources."""
    found = []
    for entry in json.loads((BUILD / "compile_commands.json").read_text()):
        file = Path(entry["file"])
        if file.is_relative_to(ROOT) and file.relative_to(ROOT).parts[0] in FOLDERS:
            words = shlex.split(entry["command"])
            words = words[: words.index("-o")]
            found.append((file, words))
    return found


def tool_version(tool):
    return subprocess.run([tool, "--version"], capture_output=True, text=True, check=True).stdout


def language_flags(words):
    """Those of a command that a precompiled header must have been made with."""
    starts = ("-std", "-m", "-O", "-f", "-pthread", "-DGTEST")
    return tuple(word for word in words if word.startswith(starts) and word != "-fno-pch-timestamp")


class Precompiled:
    """Others' headers, parsed when the first check needs them. Calling it gives the arguments that use them, or none
    where this compiler is missing or fails: checks then only take longer."""

    def __init__(self, compiler, flags, names):
        self.command = [compiler, *flags, "-fpch-instantiate-templates"]
        self.names = names
        self.lock = threading.Lock()
        self.folder = None

    def __call__(self):
        with self.lock:
            if self.folder is None:
                self.folder = tempfile.TemporaryDirectory()
                source = Path(self.folder.name, "all.hpp")
                source.write_text("".join(f"#include <{name}>\n" for name in self.names))
                if shutil.which(self.command[0]):
                    subprocess.run([*self.command, source, "-o", source.with_suffix(".pch")], check=False)
        made = Path(self.folder.name, "all.pch")
        return ["-include-pch", str(made)] if made.exists() else []


def tidy(tool, identity, shortcut, words, files):
    """Looks at several sources as one, since most of the time goes into the headers that they share. Where that finds
    anything, be it only that two have a name in common, each half is looked at by itself, down to one source. Only
    unused namespace aliases are looked for in the first source alone."""
    more = [word for file in files[1:] for word in ("-include", str(file))]
    # ci/check_layers.py refuses an included source.
    options = ["--quiet", "--experimental-custom-checks", "--checks=-bugprone-suspicious-include"]
    command = [tool, *options, str(files[0]), "--", *words[1:], *more]
    passed, output = checked(files, command, identity=identity, shortcut=shortcut)
    if passed or len(files) == 1:
        return passed, output
    half = len(files) // 2
    return together([tidy(tool, identity, shortcut, words, part) for part in (files[:half], files[half:])])


def tidy_jobs(tool):
    identity = tool_version(tool) + "".join(
        file.read_text() for folder in (".", *FOLDERS) for file in sorted((ROOT / folder).rglob(".clang-tidy"))
        if "build" not in file.parts
    )
    commands = sorted((file.parent, shlex.join(words), file) for file, words in compile_commands())
    alike = defaultdict(list)
    for (_, command), group in groupby(commands, key=lambda command: command[:2]):
        words = [*shlex.split(command), *OTHERS_WARNINGS]
        files = sorted({file for *_, file in group})
        alike[language_flags(words), any(JSON in others_includes(file) for file in files)].append((words, files))
    # Only the compiler of the tool's own version precompiles for it.
    compiler = Path(shutil.which(tool)).resolve().with_name("clang++")
    for (flags, has_json), units in alike.items():
        names = COMMON_IN_TESTS if any("GTEST" in flag for flag in flags) else COMMON
        names = [*names, JSON] if has_json else names
        shortcut = Precompiled(compiler, flags, names) if len(units) >= WORTH_PRECOMPILING else list
        for words, files in units:
            yield partial(tidy, tool, identity, shortcut, words, files)


def cuda_flags() -> list[str]:
    """Returns the flags that find the CUDA toolkit's headers, which the preset lacks, or none without a toolkit."""
    names = [os.environ["CUDACXX"]] if os.environ.get("CUDACXX") else ["nvcc", "/usr/local/cuda/bin/nvcc"]
    for nvcc in filter(None, map(shutil.which, names)):
        toolkit = Path(nvcc).resolve().parent.parent
        # A conda environment also has other libraries, which must not replace the system's.
        return [f"-idirafter{path}" for path in (toolkit / "include", *sorted(toolkit.glob("targets/*/include")))]
    return []


def needs_cuda(header: Path) -> bool:
    return any(map(CUDA_HEADER.match, others_includes(header)))


def header_jobs(headers, cuda):
    """A header is compiled as the sources of its folder are (or, in a folder without any, as some source is)."""
    commands = compile_commands()
    compiler = commands[0][1][0]
    identity = tool_version(compiler)
    alike = defaultdict(list)
    for header in headers:
        words = max(commands, key=lambda item: len(os.path.commonpath([item[0].parent, header])))[1]
        if needs_cuda(header):
            words = [*words, *cuda]
        alike[language_flags(words), tuple(sorted(others_includes(header) & HEAVY))].append((header, words))
    for (flags, heavy), users in alike.items():
        # All of these include what is precompiled for them, so that it can hide no missing include.
        shortcut = Precompiled(compiler, flags, heavy) if heavy and len(users) >= WORTH_PRECOMPILING else list
        for header, words in users:
            name = header.relative_to(ROOT).as_posix()
            command = [*words, "-fsyntax-only", "-x", "c++", "-"]
            yield partial(checked, [header], command, f'#include "{name}"\n', identity, shortcut)


def main(arguments):
    unchecked = []
    if arguments[:1] == ["tidy"] and len(arguments) == 2:
        jobs = list(tidy_jobs(arguments[1]))
    elif arguments == ["headers"]:
        headers = [header for folder in FOLDERS for header in sorted((ROOT / folder).rglob("*.hpp"))]
        cuda = cuda_flags()
        unchecked = [] if cuda else list(filter(needs_cuda, headers))
        jobs = list(header_jobs([header for header in headers if header not in unchecked], cuda))
    else:
        print("usage: check_cpp.py tidy TOOL | headers", file=sys.stderr)
        return 2
    if not jobs:
        print("nothing to check: build/clang/compile_commands.json names no source of ours", file=sys.stderr)
        return 1
    CACHE.mkdir(parents=True, exist_ok=True)
    said, failures = set(), 0
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for passed, output in pool.map(lambda job: job(), jobs):
            failures += not passed
            if output and output not in said:
                said.add(output)
                print(output, flush=True)
    if unchecked and not failures:
        print(f"no faults, but {len(unchecked)} of the headers need nvcc: run ci/with_cuda.sh ci/lint.sh", file=sys.stderr)
        return 3
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
