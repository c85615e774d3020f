packages: [postgresql, pgbouncer]
omit: [libllvm*, libxslt*, postgresql-common, postgresql-client-common, python3*]
files:
  /usr/local/bin/docker-entrypoint.sh: |
    #!/bin/bash -e
    [ "$1" = postgres ] || exec "$@"
    [ -z "$POSTGRES_PASSWORD_FILE" ] || export POSTGRES_PASSWORD=$(<"$POSTGRES_PASSWORD_FILE") POSTGRES_PASSWORD_FILE=
    if [ "$(id -u)" = 0 ]; then
      chmod 700 "$PGDATA"
      find "$PGDATA" ! -user postgres -exec chown postgres {} +
      exec gosu postgres "$0" "$@"
    fi
    if [ ! -s "$PGDATA/PG_VERSION" ]; then
      initdb --no-sync --auth=trust --pwfile=<(echo "$POSTGRES_PASSWORD")
      echo "host all,replication all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
      printf '%s\n' "listen_addresses = '*'" "jit = off" >>"$PGDATA/postgresql.conf"
      pg_ctl -o "-c listen_addresses=" start
      shopt -s nullglob
      for file in /docker-entrypoint-initdb.d/*.sql; do psql -v ON_ERROR_STOP=1 -f "$file"; done
      pg_ctl stop
    fi
    exec "$@"
run: |
  add-user postgres 999 /var/lib/postgresql
  install -d -o postgres -m 700 /var/lib/postgresql/data /run/postgresql
  ln -s /usr/lib/postgresql/*/bin/* /usr/local/bin
  rm -rf /usr/lib/postgresql/*/lib/bitcode /usr/share/postgresql/*/man /usr/share/zoneinfo/{right,posix}
config:
  Entrypoint: [docker-entrypoint.sh]
  Cmd: [postgres]
  Env: [PGDATA=/var/lib/postgresql/data, TZ=UTC]
  StopSignal: SIGINT
  Volumes: {/var/lib/postgresql/data: {}}
