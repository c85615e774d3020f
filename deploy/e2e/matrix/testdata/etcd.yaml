# A single member, because Raft does not allow one of several members to return to earlier data.
id: /registry
args: [app, etcd, "7007"]
env: {VERSION: "{{.Version}}"}
cpus: 0.25
mem: 256
pools: [shops, default]
networks: [{mode: container, name: muster}]
publish: [{port: 7007}]
container:
  docker: {image: servers}
  volumes:
  - {containerPath: data, persistent: {size: {{.Size}}}}
  - {containerPath: /data, hostPath: data}
{{with .Standby}}standby: {intervalSeconds: {{.}}}{{end}}
{{with .Backup}}backup: {{.}}{{end}}
