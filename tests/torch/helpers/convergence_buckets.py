# SPDX-License-Identifier: Apache-2.0
"""Checks the parts of bucket_accuracy.py on random images: the ranks' gradients, the plans, and what top-k sends."""

import runpy
import sys
from pathlib import Path
from unittest import mock

import torch
from mergewise_torch.convergence import data, tasks
from mergewise_torch.convergence.averaging import averaging
from mergewise_torch.convergence.ranks import Ranks

experiment = runpy.run_path(str(Path(__file__).resolve().parents[3] / "bench/tools/experiments/bucket_accuracy.py"))
torch.manual_seed(0)
with mock.patch.object(data, "images", return_value=(torch.randint(256, (64, 784)), torch.randint(10, (64,)))):
    task = tasks.ConvolvedImages(None)
model = task.model(0)
parameters, ranks = list(model.parameters()), Ranks(model, 2)
inputs, labels = task.draw(torch.Generator(), 2)
ranks.backward((inputs, labels))
for simulated, own_inputs, own_labels in zip(ranks.gradients, inputs.chunk(2), labels.chunk(2), strict=True):
    real = torch.autograd.grad(tasks.loss_of(model(own_inputs), own_labels), parameters)
    torch.testing.assert_close(simulated, torch.cat([part.flatten() for part in real]), atol=1e-5, rtol=1e-3)

_, layer_wise, omgs, mergecomp = experiment["planned_variants"](task, sys.argv[1])
assert len(parameters) == len(layer_wise.buckets) > len(omgs.buckets) > len(mergecomp.buckets) == 2
for variant in (layer_wise, omgs, mergecomp):
    gradient, mean, tensors = torch.randn(1, task.weights()), torch.zeros(task.weights()), iter(parameters)
    averaging(variant, parameters, 1, 0).average(0, gradient, mean)
    sizes = [sum(next(tensors).numel() for _ in range(count)) for count in variant.buckets]
    for values, sent in zip(gradient[0].split(sizes), mean.split(sizes), strict=True):
        count = int(sent.count_nonzero())
        assert count >= 1 and abs(count - 0.01 * len(values)) <= 1, variant.name
        assert set(sent.nonzero().flatten().tolist()) == set(values.abs().topk(count).indices.tolist()), variant.name
