# Stands in for the Dockerfile in deploy/examples/floating-address.
packages: [keepalived]
config: {Entrypoint: [keepalived]}
