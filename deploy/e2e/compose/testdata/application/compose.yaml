# The application of TestApplicationLifecycle_Long. The image has PostgreSQL and BusyBox.
name: shop

x-client: &client
  image: runtime
  init: true
  secrets: [password]
  depends_on: {db: {condition: service_healthy}}

services:
  db:
    image: runtime
    user: postgres
    command: [sh, /db.sh]
    environment: {PGDATA: /data/pg}
    volumes: ["data:/data", "./db.sh:/db.sh:ro"]
    secrets: [password]
    stop_signal: SIGINT
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1], interval: 1s, start_period: 60s}
    deploy:
      resources: {reservations: {cpus: "${DB_CPUS}", memory: "${DB_MEMORY}"}}
      placement: {constraints: [node.hostname != cloud]}

  web:
    <<: *client
    command: [httpd, -f, -p, "8000", -h, /www]
    environment: {VERSION: "${VERSION}"}
    ports: ["8080:8000"]
    volumes: ["./www:/www:ro"]
    healthcheck: {test: [CMD, wget, -qO-, "http://127.0.0.1:8000/cgi-bin/version"], interval: 1s}
    deploy:
      resources: {reservations: {cpus: "0.1"}}
      placement: {constraints: [node.hostname == cloud]}
    x-muster:
      shutdownDelaySeconds: 0.5
      upgradeStrategy: {canary: 1}
      # The target is so low that the load exceeds it even on a machine without an idle CPU.
      autoscale: {min: 2, max: 2, cpu: 0.05}

  shipper:
    <<: *client
    command: [nc, -ll, -p, "5140", -e, sh, /www/ship.sh]
    volumes: ["./www:/www:ro"]
    deploy: {mode: global}

  report:
    <<: *client
    command: [sh, /www/query.sh, "insert into reports select count(*) from orders"]
    volumes: ["./www:/www:ro"]
    x-muster: {schedule: "30 2 * * *"}

volumes:
  data: {x-muster: {size: "${DB_SIZE}"}}

secrets:
  password: {file: password}
