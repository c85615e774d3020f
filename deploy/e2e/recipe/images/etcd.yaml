packages: [etcd-server, etcd-client]
config: {Cmd: [etcd]}
