# Settings of this node: /usr/share/doc/muster/deploy/docs/reference/settings.md, or muster daemon --help
# api: 0.0.0.0:5050
# tls_only: true
# ingress: true
# zone: west-1
