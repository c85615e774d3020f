# PostgreSQL has its data files in a volume of its own, and its log in one that another service reads.
name: bank
x-app: &app
  image: servers
  restart: always
  user: postgres
  environment: {VERSION: "{{.Version}}"}
services:
  db:
    <<: *app
    command: [app, postgres, "7006"]
    init: true
    deploy: {resources: {reservations: {cpus: "0.25"}}}
    stop_signal: SIGINT
    ports: ["7006:7006"]
    volumes: [pgdata:/pgdata, wal:/wal]
    healthcheck: {test: pg_isready -h 127.0.0.1, interval: 2s, start_period: 5m}
    x-muster:
      pools: [shops, default]
      {{with .Standby}}standby: {intervalSeconds: {{.}}}{{end}}
      {{with .Backup}}backup: {{.}}{{end}}
  archiver:
    <<: *app
    command: [app, serve, "7016"]
    volumes: ["wal:/wal:ro"]
    depends_on: {db: {condition: service_healthy}}
    x-muster: {pools: [shops, default]}
volumes:
  pgdata: {x-muster: {size: {{.Size}}m}}
  wal: {}
