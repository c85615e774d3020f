# Runs HAProxy (apt install haproxy) on three machines. It forwards port 31080 to the healthy instances of /web.
#   muster service run proxy.yaml
id: /proxy
instances: 3
constraints: [[hostname, UNIQUE]]
cmd: |
  cat >haproxy.cfg <<CONFIG
  defaults
    mode http
    timeout connect 5s
    timeout client 60s
    timeout server 60s
    retries 3
    option redispatch 1
  resolvers muster
    nameserver node 127.0.0.153:53
    accepted_payload_size 8192
    hold valid 1s
  listen web
    bind :$PORT_HTTP
    option httpchk GET /health
    server-template web 20 _http._web._tcp.marathon.mesos resolvers muster init-addr none check
  CONFIG
  exec haproxy -f haproxy.cfg
cpus: 0.1
mem: 64
portDefinitions: [{name: http, port: 31080}]
requirePorts: true
upgradeStrategy: {minimumHealthCapacity: 0.5}
healthChecks: [{protocol: TCP, intervalSeconds: 5}]
