# SPDX-License-Identifier: Apache-2.0
"""Measures the published figures on this machine, and writes them into the README and the manual."""

import argparse
import shutil
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

import cluster_runs
import figure_pages
import figure_runs
import front_page
import guide_pages
import guide_pictures
import paper_jobs
import papers_ranking
import picture
import real_training
import scaling_figure
import standard_scores
import stored_launches
from tutorial_page import ROOT, StepFailed

STEPS = (*figure_pages.MEASURING_STEPS, "guide", "write", "front_page", "gpu_clusters", "picture")


def rewrite_guide(out: Path, busy: bool) -> None:
    nsys = shutil.which("nsys") or next(ROOT.glob("build/nsys-env/nsight-compute*/host/target-linux-*/nsys"), None)
    if nsys is None:
        raise figure_runs.RunRejected("the guide needs Nsight Systems: put `nsys` on the PATH")
    guide_pages.rewrite(out, figure_runs.PROGRAM, Path(nsys), busy)


def main() -> int:
    parser = argparse.ArgumentParser(prog="ci/figures.sh", description=__doc__)
    parser.add_argument("steps", nargs="*", metavar="STEP", help=f"{', '.join(STEPS)} (default: all)")
    parser.add_argument("--demo", type=Path, metavar="DIR", help="reuse the result of the demo there")
    parser.add_argument("--gpu", type=Path, metavar="DIR", help="publish the launches of papers_real on a GPU there")
    parser.add_argument("--busy", action="store_true", help="measure next to other work, and label the figures so")
    parser.add_argument("--no-build", action="store_true", help="measure with build/release as it is")
    options = parser.parse_args()
    if unknown := set(options.steps) - set(STEPS):
        parser.error(f"there is no step '{min(unknown)}', expected some of {', '.join(STEPS)}")
    if options.demo and not (options.demo / "result.json").is_file():
        parser.error(f"--demo: {options.demo} has no result.json: run `mergewise run demo` first")
    out = ROOT / "out/figures"
    measurements: dict[str, Callable[[figure_runs.Json], None]] = {
        "demo": partial(figure_runs.demo, options.demo),
        "papers_real": partial(stored_launches.measure, papers_ranking.STUDY, out),
        "scaling": partial(stored_launches.measure, scaling_figure.STUDY, out),
        "standard": partial(standard_scores.measure, out),
        "papers": partial(paper_jobs.measure, out),
        "real_training": partial(real_training.measure, out),
        "tutorial": figure_runs.tutorial,
        "compressors": figure_runs.compressors,
        "ddp": cluster_runs.ddp,
        "step_times": partial(cluster_runs.step_times, out),
        "time_to_loss": cluster_runs.time_to_loss,
        "bucket_accuracy": cluster_runs.bucket_accuracy,
        "predictions": cluster_runs.predictions,
    }
    steps = [step for step in STEPS if step in (options.steps or STEPS)]
    for index, step in enumerate(steps):
        try:
            if index == 0 and step in (*measurements, "guide"):
                figure_runs.prepare(out, build=not options.no_build)
            print(f"figures: {step}", flush=True)
            if step in measurements:
                with figure_runs.recording(out, step, options.busy) as record:
                    measurements[step](record)
            elif step == "guide":
                rewrite_guide(out, options.busy)
            elif step == "write":
                figure_pages.write(out, ROOT)
            elif step == "front_page":
                if options.gpu:
                    front_page.store_gpu_launches(options.gpu, ROOT)
                front_page.draw(figure_runs.PROGRAM, ROOT)
                figure_pages.write_front_page(ROOT)
            elif step == "gpu_clusters":
                figure_pages.write_gpu_clusters(ROOT)
            else:
                picture.draw(ROOT / "docs/report.png")
                guide_pictures.draw(out)
                scaling_figure.draw(figure_runs.PROGRAM, ROOT)
        except (figure_runs.RunRejected, StepFailed, OSError, subprocess.SubprocessError) as error:
            print(f"figures: {error}", file=sys.stderr)
            print(f"figures: this step changed no page; still to do: {' '.join(steps[index:])}", file=sys.stderr)
            return 3
    return 0


if __name__ == "__main__":
    sys.exit(main())
