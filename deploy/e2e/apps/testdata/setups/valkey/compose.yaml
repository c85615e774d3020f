services:
  valkey:
    image: catalogue/valkey
    restart: on-failure
    command: --appendonly yes --appendfsync always --port 0 --unixsocket /data/valkey.sock
    mem_limit: 128m
    network_mode: none
    volumes: ["data:/data"]
  client: {image: catalogue/redis, restart: always, init: true, command: sleep infinity, volumes: ["data:/data"]}
volumes: {data: }
