services:
  prometheus:
    image: catalogue/prometheus
    restart: unless-stopped
    ports: ["9091:9090"]
    extra_hosts: ["host.docker.internal:host-gateway"]
    volumes: ["data:/prometheus", "./prometheus.yml:/etc/prometheus/prometheus.yml:ro"]
  exporter:
    image: catalogue/node-exporter
    restart: unless-stopped
    network_mode: host
    pid: host
    volumes: ["/:/host:ro,rslave"]
    command: --path.rootfs=/host --collector.disable-defaults --collector.filesystem --collector.netdev
      --collector.processes --collector.textfile --collector.textfile.directory=/tmp --web.disable-exporter-metrics
volumes: {data: }
