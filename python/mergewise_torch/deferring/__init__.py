# SPDX-License-Identifier: Apache-2.0
"""Runs the schedule of `deferred_gather` under a stock DDP, with the training's own optimizers and loop.

A deferred bucket goes through one step like this:

1. In the backward pass, DDP offers it to `hook.py`, which starts a reduce-scatter on the `link.py` of the group.
2. When that pass ends, each rank has a share of the mean. The ranks sum the squared norms of their shares, and start
   the all-gather. The bucket (`bucket.py`) is now PENDING, and its gradients are *late*: they have a class of ours,
   which waits for their values when they are used (`late.py`).
3. clip_grad_norm_() gets the summed norms, and its scaling is only recorded (`gradients.py`).
4. optimizer.step() does not see the late gradients (`steps.py`). Their update is recorded too (`update.py`), so the
   weights and their optimizer state become late.
5. The next forward pass reaches one of these weights, which *settles* the bucket. It waits for the all-gather, replays
   the scaling and the update, and gives the weights their own class again.

DDP's hook starts every collective, so all ranks have one order whatever the loop does. Only the waiting is lazy. A loop
that uses a late tensor before step 5 settles its bucket early, and `gain.py` notes that with one of the `causes.py`.
`overlap.py` notices other waits. If a loss lasts on any rank, `poll.py` tells all ranks to return to DDP's all-reduce.

Three files deal with code that reaches a weight past its class. `modules.py` settles a weight before its module runs.
`readers.py` finds the weights that compiled code reads during their `delay.py`, and `aliases.py` those that share their
memory. Their buckets are updated in the optimizer's own step. `plan.py` reads which buckets to defer.
"""
