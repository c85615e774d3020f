scrape_configs:
  - job_name: node
    scrape_interval: 2s
    static_configs: [{targets: ["host.docker.internal:9100"]}]
