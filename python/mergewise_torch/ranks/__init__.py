# SPDX-License-Identifier: Apache-2.0
"""Keeps the ranks in step.

agreement.py  is how ranks agree: who takes part, equal settings, and a failure on any of them
attempt.py    tells the votes of this attempt from those before a restart
group.py      exchanges measurements and results over a process group, during a search
failure.py    wakes the ranks that wait for one that cannot continue
"""
