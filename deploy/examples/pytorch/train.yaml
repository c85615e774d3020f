# Trains a model on three nodes with PyTorch. Build the image lab/train:1 from the Dockerfile, and push it.
id: lab.train
run:
  docker: {image: "lab/train:1"}
  cmd: >-
    RANK=$MUSTER_TASK_NUMBER WORLD_SIZE=$MUSTER_TASK_COUNT MASTER_ADDR=$MUSTER_FIRST_TASK_HOST MASTER_PORT=29500
    exec python3 /app/train.py
  cpus: 1
  mem: 1024
  count: 3
  startTogether: true
  restart: {policy: ON_FAILURE, attempts: 2}
  networks: [{mode: container/bridge}]
  placement: {constraints: [{attribute: hostname, operator: UNIQUE}]}
