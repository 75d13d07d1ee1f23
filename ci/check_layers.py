#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Holds the layer rule: which folder may include and link which, and where vendors' headers may appear.

Usage: check_layers.py [ROOT]. Prints one line per violation and exits 1 if there is any.
"""

import re
import sys
from pathlib import Path

COLLECTIVE, BACKEND, REPLAY, NVTX = (f"bench/runtime/{name}" for name in ("collective", "backend", "replay", "nvtx"))
NET, CONTROL, LAUNCH = (f"bench/distributed/{name}" for name in ("net", "control", "launch"))
SESSION, CALIBRATION, CLUSTER_CHECK = (f"bench/measure/{name}" for name in ("session", "calibration", "cluster_check"))
DEVICE, RESULT, VERDICT, SCREEN = "bench/device", "bench/result", "bench/verdict", "bench/screen"
TRACE_READER, TRACE_STEPS = "bench/tools/traces/reader", "bench/tools/traces/steps"
PLAN_EXPORT, DIAGNOSE, SETTINGS = "bench/tools/plan_export", "bench/diagnose", "bench/settings"
TIMING, TERMINAL, RUN = "bench/runtime/timing", "bench/measure/terminal", "bench/measure/run"
SIMULATOR, SHARDING = "bench/tools/simulator", "bench/tools/simulator/sharding"
ADVICE, SHARDED_ADVICE, SIMULATED_ADVICE = (f"bench/tools/advice{name}" for name in ("", "/sharding", "/simulated"))
PLANNING = ["bench/core", "bench/config", "workloads", "bench/cost", "bench/plan", "bench/strategies"]
REPLAYING = [DEVICE, NET, CONTROL, COLLECTIVE, "kernels", REPLAY]

# Folder -> the folders (or single headers of plain data) it may use, beside itself. Not transitive: what is not named
# is not allowed.
ALLOWED = {
    "bench/core": [],
    "bench/stats": ["bench/core"],
    "bench/config": ["bench/core"],
    "workloads": ["bench/core", "bench/config"],
    "workloads/models": ["bench/core", "bench/config", "workloads"],
    TRACE_READER: ["bench/core", "bench/stats", "workloads"],
    TRACE_STEPS: ["bench/core", "bench/stats", TRACE_READER],
    "bench/tools/traces/run": ["bench/core", "bench/stats", TRACE_READER, TRACE_STEPS],
    "bench/cost": ["bench/core", "bench/config"],
    "bench/plan": ["bench/core", "bench/config", "bench/cost"],
    "bench/strategies": ["bench/core", "bench/config", "bench/cost", "bench/plan"],
    DEVICE: ["bench/core"],
    NVTX: ["bench/core", DEVICE],
    NET: ["bench/core"],
    CONTROL: ["bench/core", NET],
    COLLECTIVE: ["bench/core", NET, CONTROL, DEVICE, "kernels/primitives/half.hpp"],
    "kernels": ["bench/core", DEVICE, "workloads"],
    "kernels/capi": ["bench/core", "kernels", f"{DEVICE}/cuda/requirements.hpp"],
    REPLAY: ["bench/core", "bench/stats", "bench/cost", "bench/plan", DEVICE, NVTX, CONTROL, COLLECTIVE, "kernels"],
    TIMING: ["bench/core", "bench/stats", "bench/plan", *REPLAYING],
    RESULT: ["bench/core", "bench/config", "bench/stats", "bench/cost", "bench/plan"],
    "bench/loaders": [*PLANNING, "workloads/models"],
    VERDICT: [*PLANNING, "bench/stats", "bench/loaders", RESULT],
    SCREEN: ["bench/core", RESULT, VERDICT],
    SETTINGS: [*PLANNING, "bench/stats", "bench/loaders", RESULT, VERDICT],
    DIAGNOSE: [*PLANNING, "bench/stats", "bench/loaders", RESULT, SETTINGS],
    "bench/describe": [*PLANNING, "bench/loaders"],
    "bench/papers": [*PLANNING, "bench/loaders"],
    PLAN_EXPORT: [*PLANNING, "bench/loaders"],
    SHARDING: [*PLANNING, "bench/stats", RESULT, SETTINGS],
    SIMULATOR: [*PLANNING, "workloads/models", "bench/stats", "bench/loaders", RESULT, VERDICT, SETTINGS, SHARDING, PLAN_EXPORT],
    f"{SIMULATOR}/terminal": ["bench/core", RESULT, VERDICT, SIMULATOR],
    ADVICE: [*PLANNING, "bench/stats", "bench/loaders", RESULT, VERDICT, SCREEN, SETTINGS],
    SHARDED_ADVICE: [*PLANNING, "bench/stats", RESULT, SETTINGS, ADVICE],
    SIMULATED_ADVICE: [
        *PLANNING, "workloads/models", "bench/stats", "bench/loaders", RESULT, VERDICT, SCREEN, SETTINGS, PLAN_EXPORT, SHARDING,
        SIMULATOR, f"{SIMULATOR}/terminal", ADVICE, SHARDED_ADVICE,
    ],
    f"{ADVICE}/stored": [*PLANNING, RESULT, VERDICT, SETTINGS, DIAGNOSE, SIMULATOR, ADVICE, SIMULATED_ADVICE],
    "bench/tools/recommend": [
        *PLANNING, "bench/stats", "bench/loaders", RESULT, SETTINGS, ADVICE, VERDICT, f"{RUN}/plan_cases.hpp",
    ],
    "bench/tools/traces/fsdp": [*PLANNING, "bench/stats", TRACE_READER, TRACE_STEPS, SETTINGS, SHARDING, SHARDED_ADVICE],
    "bench/tools/traces/diagnosis": [
        *PLANNING, "bench/stats", "bench/loaders", TRACE_READER, TRACE_STEPS, PLAN_EXPORT, DIAGNOSE, SETTINGS, ADVICE,
        SHARDED_ADVICE, "bench/tools/traces/fsdp", "bench/tools/traces/run",
    ],
    LAUNCH: [*PLANNING, NET, CONTROL, "bench/loaders", RESULT],
    BACKEND: ["bench/core", "bench/config", "bench/plan", "workloads", *REPLAYING, "bench/loaders", RESULT],
    CLUSTER_CHECK: ["bench/core", "bench/stats", "bench/cost", *REPLAYING, RESULT, BACKEND],
    CALIBRATION: [
        "bench/core", "bench/stats", "bench/cost", "bench/plan", *REPLAYING, "bench/loaders", RESULT, BACKEND,
        CLUSTER_CHECK, TIMING, "bench/config/json_member.hpp", "bench/config/run_config.hpp",
    ],
    TERMINAL: [
        "bench/core", "bench/config", "bench/cost", "bench/plan", "bench/loaders", CONTROL, RESULT, VERDICT, SCREEN,
        CLUSTER_CHECK,
    ],
    SESSION: [
        *PLANNING, *REPLAYING, "bench/loaders", RESULT, BACKEND, CLUSTER_CHECK, CALIBRATION, VERDICT, TERMINAL, RUN,
        SCREEN, "bench/measure/ratio",
    ],
    RUN: [
        *PLANNING, *REPLAYING, "bench/stats", NVTX, "bench/loaders", RESULT, BACKEND, CLUSTER_CHECK, CALIBRATION, DIAGNOSE,
        VERDICT, SCREEN, TIMING, TERMINAL, "bench/measure/ratio",
    ],
    "bench/measure/dry_run": [*PLANNING, "bench/loaders", RESULT, TIMING, RUN],
    "bench/measure/ratio": [*PLANNING, "bench/loaders", RESULT],
    "bench/measure/repeat": [*PLANNING, "bench/loaders", RESULT],
    "bench/measure/layers": ["bench/core", "workloads", "kernels"],
    "bench/measure/selftest": ["bench/core", "bench/cost", "bench/plan", *REPLAYING, "bench/loaders", RESULT, LAUNCH, BACKEND],
    "bench/steps": [*PLANNING, *REPLAYING, "bench/loaders", RESULT, VERDICT, BACKEND, CLUSTER_CHECK, TIMING, RUN, SESSION],
    "bench/cli/help": "*",
    "bench/cli/options": "*",
    "bench/cli/plan": "*",
    "bench/cli/run": "*",
    "bench/cli": "*",
    "bench/micro": "*",
    "bench/tools/experiments": "*",
}

# These folders, with all below them, are tools that are built on the benchmark. Whatever ALLOWED says, only a tool may
# use a tool, or a folder that may use everything.
TOOLS = ["bench/tools"]

# A folder of bench/, or workloads/, with more lines of source than this, those below it included, gets a warning.
# A folder that ALLOWED names is counted by itself.
MOST_LINES = 5500
MOST_LINES_OF_APP = 3500

# What a vendor's header looks like in an #include, what its library is called in CMake, and the only folders
# (with all below them) that may use it.
VENDORS = {
    "CUDA": (
        r"(cuda|cublas|cudnn|cupti|nvml)\w*(/|\.h)", r"CUDA::",
        ["bench/device/cuda", "bench/runtime/collective/nccl", "bench/runtime/collective/cuda_link", "kernels/cuda", "kernels/compute/cuda",
         "kernels/capi/cuda", "bench/micro"],
    ),
    "NVTX": (r"nvtx3/", r"mergewise_nvtx_headers$", ["bench/runtime/nvtx"]),
    "NCCL": (r"nccl\w*\.h", r"nccl", ["bench/runtime/collective/nccl"]),
    "Gloo": (r"gloo/", r"mergewise_gloo$|gloo$", ["bench/runtime/collective/gloo", "bench/micro"]),
    "OpenBLAS": (r"(openblas/)?cblas|openblas", r"BLAS::|openblas", ["kernels/compute"]),
    "hwloc": (r"hwloc(/|\.h)", r"PkgConfig::HWLOC|hwloc", ["bench/result"]),
    "yaml-cpp": (r"yaml-cpp/", r"yaml-cpp", ["bench/config"]),
    "CLI11": (r"CLI/", r"CLI11", ["bench/cli"]),
    "Google Benchmark": (r"benchmark/benchmark\.h", r"benchmark::", ["bench/micro", "bench/steps"]),
    "GoogleTest": (r"(gtest|gmock)/", r"GTest::", []),
}

# A folder's own CMakeLists.txt is where its library is declared, so it may link for the sub-folders below it.
SOURCES = {".hpp", ".cpp", ".h", ".cu", ".cuh", ".in"}
INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]')
LINKING = re.compile(r"\b(mergewise_library|target_link_libraries)\s*\(([^()]*)\)")


def folder_of(path):
    """The layer that a path relative to the root lies in, or None."""
    text = Path(path).as_posix()
    return max((folder for folder in ALLOWED if text.startswith(folder + "/")), key=len, default=None)


def library_folder(name):
    """The folder whose library mergewise::NAME is; a folder's parts are called NAME_PART."""
    layers = {re.sub(r"^bench/(runtime/|distributed/|measure/|tools/)?|^kernels/", "", folder).replace("/", "_"): folder
              for folder in ALLOWED}
    layer = max((layer for layer in layers if f"{name}_".startswith(layer + "_")), key=len, default="")
    return layers.get(layer)


def is_tool(folder):
    return lies_in(folder + "/", TOOLS)


def may_use(user, used):
    if used == user or ALLOWED[user] == "*":
        return True
    return used in ALLOWED[user] and (is_tool(user) or not is_tool(used))


def lies_in(path, folders):
    return any(path.startswith(folder + "/") for folder in folders)


def check_include(path, user, quote, name):
    if name == "nlohmann/json.hpp" and path.endswith(".hpp"):
        yield f"includes {name}, which is slow to compile: use nlohmann/json_fwd.hpp, or JsonMember for a member"
    for vendor, (header, _, folders) in VENDORS.items():
        if re.match(header, name):
            if not lies_in(path, folders):
                yield f"includes {name}: {vendor}'s headers belong into {' or '.join(folders) or 'tests/'} only"
            return
    if quote == "<":
        return
    used = folder_of(name)
    if name.endswith(".cpp"):
        yield f"includes {name}: a source is compiled by itself; what others need of it belongs into a header"
    elif used is None:
        yield f'includes "{name}": write the path from the root of the repository (bench/..., kernels/..., workloads/...)'
    elif not may_use(user, used) and (name not in ALLOWED[user] or is_tool(used)):
        yield f"includes {name}: {user} may not use {used}"


def check_link(path, user, library):
    for vendor, (_, target, folders) in VENDORS.items():
        if re.match(target, library):
            below = [folder for folder in folders if (folder + "/").startswith(user + "/")]
            if not below:
                yield f"links {library}: {vendor} belongs into {' or '.join(folders) or 'tests/'} only"
            return
    match = re.fullmatch(r"mergewise(?:::|_)(\w+)", library)
    if not match or match[1] == "options":
        return
    used = library_folder(match[1])
    if used is None:
        yield f"links {library}: no directory has a library of this name"
    elif not may_use(user, used):
        yield f"links {library}: {user} may not use {used}"


def line_of(text, offset):
    return text.count("\n", 0, offset) + 1


def check_file(root, file):
    path = file.relative_to(root).as_posix()
    user = folder_of(path)
    text = file.read_text(encoding="utf-8", errors="replace")
    if file.name == "CMakeLists.txt":
        bare = re.sub(r"#[^\n]*", lambda comment: " " * len(comment[0]), text)
        for call in LINKING.finditer(bare):
            for word in re.finditer(r"[^\s\"]+", call[2]):
                for problem in check_link(path, user, word[0]):
                    yield f"{path}:{line_of(text, call.start(2) + word.start())}: {problem}"
    elif file.suffix in SOURCES:
        for number, line in enumerate(text.splitlines(), 1):
            if include := INCLUDE.match(line):
                for problem in check_include(path, user, *include.groups()):
                    yield f"{path}:{number}: {problem}"


def check(root):
    """All violations below a root, as text lines."""
    problems = []
    for folder in ALLOWED:
        for file in sorted((root / folder).rglob("*")):
            if file.is_file() and folder_of(file.relative_to(root)) == folder:
                problems.extend(check_file(root, file))
    groups = {parent.as_posix() for folder in ALLOWED for parent in Path(folder).parents} - {".", *ALLOWED}
    for path in sorted(path for group in groups for path in (root / group).glob("*")):
        name = path.relative_to(root).as_posix()
        if (path.is_dir() or path.suffix in SOURCES) and name not in {*ALLOWED, *groups}:
            problems.append(f"{name}: has no layer; name it in ALLOWED in ci/check_layers.py")
    return problems


def large_folders(root):
    """Returns a warning for each folder that has probably grown past one job."""
    warnings = []
    for folder in ALLOWED:
        own = [file for file in (root / folder).rglob("*") if folder_of(file.relative_to(root)) == folder]
        lines = sum(file.read_bytes().count(b"\n") for file in own if file.suffix in SOURCES)
        most = MOST_LINES_OF_APP if folder == "bench/cli" else MOST_LINES
        if lines > most and folder != "kernels":
            warnings.append(f"warning: {folder} has {lines} lines, more than {most}: see whether it does two jobs")
    return warnings


def main():
    root = Path(sys.argv[1] if len(sys.argv) > 1 else Path(__file__).parent.parent).resolve()
    problems = check(root)
    for line in [*large_folders(root), *problems]:
        print(line)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
