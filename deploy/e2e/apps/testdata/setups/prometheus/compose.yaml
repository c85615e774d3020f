services:
  prometheus:
    image: catalogue/prometheus
    restart: always
    ports: ["9090:9090"]
    volumes: ["data:/prometheus", "./prometheus.yml:/etc/prometheus/prometheus.yml:ro"]
  exporter:
    image: catalogue/node-exporter
    restart: always
    command: --collector.disable-defaults --collector.textfile --collector.textfile.directory=/tmp --web.disable-exporter-metrics
    deploy: {replicas: 3}
volumes: {data: }
