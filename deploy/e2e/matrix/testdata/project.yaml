# db has a volume of its own, a writable local file, and a volume that it shares with web.
name: wiki
x-app: &app
  image: app
  restart: always
  environment: {VERSION: "{{.Version}}"}
services:
  db:
    <<: *app
    command: [app, serve, "7002"]
    ports: ["7002:7002"]
    volumes: [pages:/pages, uploads:/uploads, ./notes.txt:/notes.txt]
    x-muster:
      pools: [shops, default]
      {{with .Standby}}standby: {intervalSeconds: {{.}}}{{end}}
      {{with .Backup}}backup: {{.}}{{end}}
  web:
    <<: *app
    command: [app, serve, "7003"]
    ports: ["7003:7003"]
    volumes: [uploads:/uploads]
    x-muster: {pools: [shops, default]}
volumes:
  pages: {x-muster: {size: {{.Size}}m}}
  uploads: {}
