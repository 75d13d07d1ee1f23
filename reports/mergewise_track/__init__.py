# SPDX-License-Identifier: Apache-2.0
"""Detects performance regressions for `mergewise compare`, `ab` and `history`.

Start reading at cli.py. inference.py, sequential_testing.py and history/changepoints.py have the statistics, and
docs/tracking.md explains the verdicts. This package imports mergewise_report for its templates, units and file output,
and mergewise_report never imports this package.
"""
