# Three members of etcd.
id: /locks
instances: 3
cmd: >-
  exec app etcd 7008 --name e$MUSTER_INSTANCE --listen-peer-urls http://0.0.0.0:2380
  --initial-advertise-peer-urls http://$MUSTER_INSTANCE.locks.muster:2380
  --initial-cluster e0=http://0.locks.muster:2380,e1=http://1.locks.muster:2380,e2=http://2.locks.muster:2380
env: {VERSION: "{{.Version}}"}
cpus: 0.25
mem: 256
pools: [shops, default]
constraints: [[hostname, UNIQUE]]
networks: [{mode: container, name: muster}]
publish: [{port: 7008}]
container:
  docker: {image: servers}
  volumes:
  - {containerPath: data, persistent: {size: {{.Size}}}}
  - {containerPath: /data, hostPath: data}
