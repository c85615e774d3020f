services:
  db:
    image: catalogue/postgres
    restart: always
    environment: {POSTGRES_PASSWORD: example}
    networks: [back]
    healthcheck: {test: pg_isready -h localhost -U postgres, interval: 5s, start_period: 2m}
  migrate:
    image: catalogue/postgres
    command: [psql, "postgres://postgres:example@db", -c, CREATE TABLE IF NOT EXISTS records (name text)]
    networks: [back]
    depends_on: {db: {condition: service_healthy}}
  pool:
    image: catalogue/postgres
    restart: always
    user: "999"
    command: pgbouncer /pgbouncer.ini
    configs: [pgbouncer.ini]
    networks: [default, back]
    depends_on: {migrate: {condition: service_completed_successfully}}
networks:
  back: {internal: true}
configs:
  pgbouncer.ini: {file: pgbouncer.ini} # Docker 20.10 cannot copy inline content to a container with a numeric user
