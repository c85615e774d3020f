# Together, these jobs set every field. Some fields exclude each other.
id: docker
description: The nightly report
labels: {version: v1}
run:
  cpus: 0.5
  mem: 64
  disk: 10
  gpus: 1
  resourceLimits: {cpus: 1.5, mem: 256}
  cmd: report
  args: [--all]
  user: nobody
  env: {MODE: fast, PASSWORD: {secret: password}, SETTINGS: {config: settings}}
  secrets:
    password: {source: /password, version: 1, mode: "0400", uid: 70, gid: 70}
  configs:
    settings: {source: /settings, version: 1, mode: "0444", uid: 70, gid: 70}
  artifacts: [{uri: "https://example.org/tool", extract: false, executable: true, cache: true, destPath: tool}]
  docker:
    image: busybox
    forcePullImage: true
    privileged: true
    parameters: [{key: gpus, value: all}]
  volumes:
  - {containerPath: /host, hostPath: /srv, mode: RO}
  - {containerPath: /password, secret: password}
  - {containerPath: /settings, config: settings}
  - {containerPath: /files, groupVolume: files, mode: RW, initialize: empty}
  networks: [{mode: container, name: muster, labels: {tier: back}}]
  placement:
    constraints: [{attribute: rack, operator: IS, value: r1}]
    pools: [default]
  maxLaunchDelay: 60
  restart: {policy: ON_FAILURE, attempts: 3, activeDeadlineSeconds: 600}
  taskKillGracePeriodSeconds: 2.5
  count: 4
  parallelism: 2
  maxFailed: 1
  maxRunTimeSeconds: 300
  role: batch
  priority: 5
  parameters: {DAY: {default: today}}
  omitHostVariables: true
  cpuClass: service
  standby: {intervalSeconds: 30, pools: [default], constraints: [[rack, IS, r2]]}
  backup:
    schedule: 0 3 * * *
    timeZone: Europe/Berlin
    to: s3://backups/reports
    keep: 7
    secret: s3
    keySecret: key
    onLoss: wait
schedules:
- {id: nightly, cron: 30 2 * * *, timezone: Europe/Berlin, startingDeadlineSeconds: 60, concurrencyPolicy: FORBID,
   enabled: false}
---
id: ucr
dependencies: [{id: docker, results: out}]
run:
  cpus: 1
  mem: 32
  resourceLimits: {cpus: unlimited, mem: unlimited}
  secrets: {registry: {source: /registry}}
  ucr:
    image: {id: busybox, kind: docker, forcePull: true, pullConfig: {secret: registry}}
    privileged: true
  count: 2
  startTogether: true
---
id: revocable
run: {cmd: report, cpus: 1, mem: 32, revocable: true}
---
id: unencrypted
run:
  cmd: report
  cpus: 1
  mem: 32
  volumes: [{containerPath: files, groupVolume: files, mode: RW}]
  backup: {schedule: 0 3 * * *, to: "s3://backups/reports", secret: s3, unencrypted: true}
