packages: [prometheus]
omit: [fonts-*, libjs-*, node-*, promtool]
run: |
  rm -f /usr/bin/promtool
  install -d -o nobody /prometheus
config:
  Entrypoint: [prometheus]
  Cmd: [--config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/prometheus]
  User: nobody
  Volumes: {/prometheus: {}}
