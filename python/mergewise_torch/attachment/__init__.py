# SPDX-License-Identifier: Apache-2.0
"""Attaches buckets and a compression hook to a model, and keeps them in each wrapper that trains it.

attachment.py    follows one model into its DDPs; start reading there
installer.py     is the state machine that puts a setup into the current DDP
policy.py        is the base of a call of the user, which decides what is attached
calls.py         lets all ranks make the same calls, and keeps the objects that they returned up to date
setup.py         describes what is asked for, and what is attached
checkpoint.py    reads and writes the state of a call
finder.py        finds the wrappers of a model, with PyTorch's global hooks
spawning.py      takes a call into the ranks that multiprocessing starts
support.py       names the wrappers and settings that are not supported
confirmation.py  lets the ranks confirm a new setup in its first step
step_end.py      notices the end of a step under DDP
guard.py         is the communication hook, which keeps the ranks on the same collectives
compressor.py    makes, moves and retires the hook's state
leftovers.py     adds the residuals of a retired hook to the next gradients
replicas.py      compresses the all-reduce between the replicas of FSDP2
traffic.py       counts steps and bytes
"""
