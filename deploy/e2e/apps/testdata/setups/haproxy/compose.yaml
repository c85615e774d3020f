services:
  proxy:
    image: catalogue/haproxy
    restart: always
    ports: ["8005:80"]
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]
  app: {image: catalogue/webdis, restart: always, deploy: {replicas: 2}, depends_on: [redis]}
  redis: {image: catalogue/redis, restart: always, command: --appendonly yes --appendfsync always}
