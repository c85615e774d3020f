services:
  db:
    image: catalogue/postgres
    restart: always
    shm_size: 128mb
    environment: {POSTGRES_PASSWORD_FILE: /run/secrets/password}
    secrets: [password]
    volumes: ["data:/var/lib/postgresql/data", "./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro"]
    healthcheck: {test: pg_isready -h localhost -U postgres, interval: 5s, start_period: 2m}
secrets:
  password: {file: password.txt}
volumes: {data: }
