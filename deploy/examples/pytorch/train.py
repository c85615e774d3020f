"""Fits y = 3x + 1. Each rank draws its own samples, and the ranks average their gradients."""

import time

import torch
import torch.distributed as dist

dist.init_process_group("gloo")
rank, ranks = dist.get_rank(), dist.get_world_size()
torch.manual_seed(rank)
line = torch.nn.Linear(1, 1)
model = torch.nn.parallel.DistributedDataParallel(line)
optimizer = torch.optim.SGD(model.parameters(), lr=0.05)

for step in range(300):
    time.sleep(0.1)  # stands for loading a batch
    x = torch.randn(64, 1)
    optimizer.zero_grad()
    torch.nn.functional.mse_loss(model(x), 3 * x + 1).backward()
    optimizer.step()
    if step % 100 == 0:
        print(f"rank {rank} of {ranks}: step {step}", flush=True)

print(f"rank {rank} of {ranks}: y = {line.weight.item():.2f}x + {line.bias.item():.2f}")
dist.destroy_process_group()
