id: /git/db
cmd: exec sleep 1000
cpus: 0.1
mem: 32
container:
  volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]
