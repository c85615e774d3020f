name: reports
services:
  daily:
    image: app
    environment: {VERSION: "{{.Version}}"}
    command: [app]
    volumes: [archive:/data]
    x-muster:
      schedule: "* * * * *"
      placement: {pools: [shops, default]}
      parameters: {REQUEST: {default: put /data/archive.db scheduled}}
      {{with .Backup}}backup: {{.}}{{end}}
volumes:
  archive: { {{with .Standby}}x-muster: {standby: {intervalSeconds: {{.}}}}{{end}} }
