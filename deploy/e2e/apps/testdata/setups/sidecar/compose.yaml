services:
  redis:
    image: catalogue/redis
    restart: always
    command: --bind 127.0.0.1 --appendonly yes --appendfsync always
    ports: ["8004:7379"]
  gateway:
    image: catalogue/webdis
    restart: always
    network_mode: service:redis
    volumes: ["./webdis.json:/etc/webdis.json:ro"]
