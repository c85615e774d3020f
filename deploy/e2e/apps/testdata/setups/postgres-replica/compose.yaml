services:
  primary:
    image: catalogue/postgres
    restart: always
    environment: {POSTGRES_PASSWORD: example}
    volumes: ["primary:/var/lib/postgresql/data"]
    healthcheck: {test: pg_isready -h localhost -U postgres, interval: 5s, start_period: 2m}
  replica:
    image: catalogue/postgres
    restart: always
    user: postgres
    environment: {PGPASSWORD: example}
    command: [sh, -ec, '[ -s $$PGDATA/PG_VERSION ] || pg_basebackup -h primary -D $$PGDATA -RN -c fast; exec postgres']
    volumes: ["replica:/var/lib/postgresql/data"]
    healthcheck: {test: pg_isready, interval: 5s, start_period: 2m}
    depends_on: {primary: {condition: service_healthy}}
volumes: {primary: , replica: }
