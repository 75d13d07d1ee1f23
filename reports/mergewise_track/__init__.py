# SPDX-License-Identifier: Apache-2.0
"""Regression tracking: `mergewise compare`, `ab` and `history`. Start at cli.py; docs/tracking.md has the rules."""
