id: /store
instances: 3
args: [app, serve, "7005"]
env: {VERSION: "{{.Version}}"}
cpus: 0.05
mem: 64
pools: [shops, default]
constraints: [[hostname, UNIQUE]]
{{with .Capacity}}upgradeStrategy: {minimumHealthCapacity: {{.}}, maximumOverCapacity: 0}{{end}}
container:
  docker: {image: app}
  volumes:
  - {containerPath: data, persistent: {size: {{.Size}}}}
  - {containerPath: /data, hostPath: data}
{{with .Standby}}standby: {intervalSeconds: {{.}}}{{end}}
{{with .Backup}}backup: {{.}}{{end}}
