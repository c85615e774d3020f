services:
  redis: {image: catalogue/redis, command: --appendonly yes --appendfsync always}
