name: chain
services:
  till:
    image: app
    restart: always
    environment: {VERSION: "{{.Version}}"}
    command: [app, serve, "7004"]
    ports: ["7004:7004"]
    volumes: [sales:/data]
    deploy: {mode: global}
    x-muster:
      pools: [shops]
      {{with .Backup}}backup: {{.}}{{end}}
volumes:
  sales: { {{with .Standby}}x-muster: {standby: {intervalSeconds: {{.}}, pools: [default]}}{{end}} }
