services:
  proxy:
    image: catalogue/nginx
    restart: always
    ports: ["8003:80"]
    volumes: ["./default.conf:/etc/nginx/conf.d/default.conf:ro"]
    depends_on: [app]
  app:
    image: catalogue/webdis
    restart: always
    environment: {VERSION: "${APP_VERSION:-1}"}
    deploy: {placement: {constraints: ["node.hostname == ${APP_NODE:-node2}"]}}
    depends_on: [redis]
  redis: {image: catalogue/redis, restart: always, command: --appendonly yes --appendfsync always}
