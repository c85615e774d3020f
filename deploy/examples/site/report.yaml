# Counts the visits of the last day, every night. Viewers can read a job's output, so keep private data out of it.
id: shop.report
run:
  cmd: >
    psql -At -h db.shop.muster -U shop shop
    -c "SELECT count(*) || ' visits' FROM visits WHERE at > now() - interval '1 day'"
  env: {PGPASSWORD: {secret: password}}
  secrets: {password: {source: /shop/db-password}}
  cpus: 0.2
  mem: 128
  disk: 0
  restart: {policy: ON_FAILURE, activeDeadlineSeconds: 3600}
schedules: [{id: nightly, cron: "0 6 * * *", timezone: Europe/Berlin, concurrencyPolicy: FORBID}]
