role: batch
limit: {cpus: 0.5, gpus: 0}
