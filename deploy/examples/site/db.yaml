# Runs Debian's PostgreSQL (apt install postgresql) with a persistent volume for its data.
# Other tasks reach it at db.shop.muster:5432.
id: /shop/db
user: postgres
secrets: {password: {source: /shop/db-password}}
cmd: |
  PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
  if ! [ -d data/db ]; then # first start, or initialization was interrupted
    rm -rf data/new
    initdb --pgdata data/new --username shop --pwfile password \
      --auth scram-sha-256 --encoding UTF8 --locale C.UTF-8 &&
      echo "host all all all scram-sha-256" >>data/new/pg_hba.conf &&
      echo "CREATE DATABASE shop" | postgres --single -D data/new postgres && mv data/new data/db || exit
  fi
  exec postgres -D data/db -h '*' -p $PORT_SQL -k ''
cpus: 0.5
mem: 512
portDefinitions: [{name: sql, port: 5432}]
taskKillGracePeriodSeconds: 30
healthChecks: [{protocol: TCP, intervalSeconds: 5}]
container:
  volumes:
  - {containerPath: data, persistent: {size: 1024}}
  - {containerPath: password, secret: password}
backup: {schedule: "30 2 * * *", timeZone: Europe/Berlin, to: /mnt/backups, keep: 7}
