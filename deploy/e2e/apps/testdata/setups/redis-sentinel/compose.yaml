x-sentinel: &sentinel
  image: catalogue/redis
  restart: always
  depends_on: [master, replica]
  command:
    - sh
    - -c
    - |
      printf 'sentinel %s\n' 'resolve-hostnames yes' 'monitor m master 6379 2' 'down-after-milliseconds m 120000' >s.conf
      exec redis-server s.conf --sentinel
services:
  master:
    image: catalogue/redis
    restart: always
    command: --appendonly yes --appendfsync always --repl-diskless-sync no
  replica:
    image: catalogue/redis
    restart: always
    command: --appendonly yes --appendfsync always --repl-diskless-sync no --replicaof master 6379
    depends_on: [master]
  s1: *sentinel
  s2: *sentinel
  s3: *sentinel
