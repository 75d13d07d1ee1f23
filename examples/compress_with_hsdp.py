# SPDX-License-Identifier: Apache-2.0
"""compress_gradients() under HSDP: torchrun --nproc-per-node 4 examples/compress_with_hsdp.py

There are two replicas, and each is sharded over half of the ranks. The script needs no other file.
"""

import os

import mergewise
import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard

STEPS = 30

device = "cuda" if torch.cuda.is_available() else "cpu"
dist.init_process_group("nccl" if device == "cuda" else "gloo")
if device == "cuda":
    torch.cuda.set_device(int(os.environ["LOCAL_RANK"]))
mesh = init_device_mesh(device, (2, dist.get_world_size() // 2), mesh_dim_names=("replicate", "shard"))

torch.manual_seed(0)
model = nn.Sequential(*(nn.Sequential(nn.Linear(128, 128), nn.GELU()) for _ in range(2)), nn.Linear(128, 8))
for module in (*model, model):
    fully_shard(module, mesh=mesh)

compression = mergewise.compress_gradients(model, "int8")

optimizer = torch.optim.AdamW(model.parameters(), lr=3e-3)
torch.manual_seed(dist.get_rank())
losses = []
for _ in range(STEPS):
    inputs = torch.randn(64, 128, device=device)
    loss = nn.functional.mse_loss(model(inputs), inputs[:, :8])
    loss.backward()
    optimizer.step()
    optimizer.zero_grad()
    losses.append(loss.item())

weights = torch.cat([parameter.detach().full_tensor().flatten() for parameter in model.parameters()])
copies = [torch.empty_like(weights) for _ in range(dist.get_world_size())]
dist.all_gather(copies, weights)
if dist.get_rank() == 0:
    dense = 4 * STEPS * weights.numel() / mesh["shard"].size()
    print(
        f"{compression.lossy_steps} of {compression.steps} steps were compressed, to "
        f"{compression.bytes_sent / dense:.2f} of the bytes. The loss went from {losses[0]:.2f} to {losses[-1]:.2f}. "
        f"The replicas {'are equal' if all(map(weights.equal, copies)) else 'differ'}."
    )
dist.destroy_process_group()
