packages: [prometheus-node-exporter]
config: {Entrypoint: [prometheus-node-exporter], User: nobody}
