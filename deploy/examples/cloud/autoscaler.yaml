# Adds machines to the pool "cloud" while tasks wait for it, and removes idle ones. See deploy/docs/applications/cloud.md.
id: cloud.autoscaler
run:
  cmd: sh autoscale.sh
  cpus: 0.1
  mem: 256
  maxRunTimeSeconds: 600
  env:
    POOL: cloud
    MAX_MACHINES: "5"
    MACHINE_CPUS: "2" # what one machine offers
    MACHINE_MEM: "2048"
    IDLE_SECONDS: "600"
    BOOT_SECONDS: "600" # a machine that has not joined by then is removed
    MUSTER_TOKEN: {secret: viewer}
    JOIN_TOKEN: {secret: join}
    PROVIDER_TOKEN: {secret: provider}
  secrets:
    viewer: {source: /cloud/viewer-token}
    join: {source: /cloud/join-token}
    provider: {source: /cloud/provider-token}
  configs:
    autoscale: {source: /cloud/autoscale.sh}
    machines: {source: /cloud/provider.sh}
  volumes:
    - {containerPath: autoscale.sh, config: autoscale}
    - {containerPath: provider.sh, config: machines}
schedules:
  - {id: every-minute, cron: "* * * * *", concurrencyPolicy: FORBID}
