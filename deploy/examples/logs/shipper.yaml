# Sends the output of all tasks to a syslog server. See "Shipping logs" in deploy/docs/tasks.md.
id: /logs/shipper
mode: global
pools: [all]
user: root
cpus: 0.05
mem: 64
cmd: |
  export STATE=$PWD/state
  export TASK_LOGS="$PWD/sandboxes/*/frameworks/*/executors/*/runs/*-*/std???"
  export POD_LOGS="$PWD/sandboxes/*/frameworks/*/executors/*/runs/*-*/containers/*/std???"
  exec /usr/sbin/rsyslogd -n -i NONE -f $PWD/rsyslog.conf
env:
  LOG_SERVER: logs.example.org
  LOG_PORT: "514"
portDefinitions: []
configs: {rsyslog: {source: /logs/rsyslog}}
container:
  type: MESOS
  volumes:
  - {containerPath: rsyslog.conf, config: rsyslog}
  - {containerPath: sandboxes, hostPath: /var/lib/muster/agent/slaves, mode: RO}
  - {containerPath: state, mode: RW, persistent: {size: 128}}
