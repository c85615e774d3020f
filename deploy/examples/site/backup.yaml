# Dumps the whole database as SQL every night. The dump is the output of the job.
#   muster job run backup.yaml
#   muster job logs backup >shop.sql
id: backup
run:
  cmd: pg_dump -h db.marathon.mesos -p 31032 -U shop shop   # to upload it, append: | aws s3 cp - s3://backups/shop.sql
  env: {PGPASSWORD: change-me}
  cpus: 0.2
  mem: 128
  disk: 0
  restart: {policy: ON_FAILURE, activeDeadlineSeconds: 3600}
schedules: [{id: nightly, cron: "30 2 * * *", timezone: Europe/Berlin, concurrencyPolicy: FORBID}]
