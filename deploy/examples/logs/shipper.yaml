# Sends the output of all tasks to a syslog server. See "Shipping logs" in deploy/docs/applications/tasks.md.
id: /logs/shipper
mode: global
selfReplicating: true  # its state is useless without the logs of the same machine
pools: [all]
user: root
cpus: 0.05
mem: 64
cmd: |
  export STATE=$PWD/state
  (python3 follow.py; kill $$) &
  exec /usr/sbin/rsyslogd -n -i NONE -f $PWD/rsyslog.conf
env:
  LOG_SERVER: logs.example.org
  LOG_PORT: "514"
portDefinitions: []
configs: {rsyslog: {source: /logs/rsyslog}, follow: {source: /logs/follow}}
container:
  type: MESOS
  volumes:
  - {containerPath: rsyslog.conf, config: rsyslog}
  - {containerPath: follow.py, config: follow}
  - {containerPath: sandboxes, hostPath: /var/lib/muster/agent/slaves, mode: RO}
  - {containerPath: state, mode: RW, persistent: {size: 128}}
