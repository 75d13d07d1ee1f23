# SPDX-License-Identifier: Apache-2.0
"""Measurements over time: store.py keeps them, levels.py finds where a series changed, check.py gives the verdicts."""
