x-redis: &redis
  image: catalogue/redis
  restart: always
  command: --cluster-enabled yes --cluster-node-timeout 5000 --appendonly yes --appendfsync always
services: {r1: *redis, r2: *redis, r3: *redis}
