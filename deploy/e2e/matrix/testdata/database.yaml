id: /ledger
args: [app, serve, "7001"]
env: {VERSION: "{{.Version}}"}
cpus: 0.05
mem: 64
pools: [shops, default]
networks: [{mode: container, name: muster}]
publish: [{port: 7001}]
container:
  docker: {image: app}
  volumes:
  - {containerPath: data, persistent: {size: {{.Size}}}}
  - {containerPath: /data, hostPath: data}
{{with .Standby}}standby: {intervalSeconds: {{.}}}{{end}}
{{with .Backup}}backup: {{.}}{{end}}
