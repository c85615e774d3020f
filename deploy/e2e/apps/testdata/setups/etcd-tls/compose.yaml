x-etcd: &etcd
  image: catalogue/etcd
  restart: always
  environment:
    ETCD_DATA_DIR: /data
    ETCD_PEER_CLIENT_CERT_AUTH: "true"
    ETCD_PEER_TRUSTED_CA_FILE: /tls/cert.pem
    ETCD_PEER_CERT_FILE: /tls/cert.pem
    ETCD_PEER_KEY_FILE: /tls/key.pem
    ETCD_HEARTBEAT_INTERVAL: 500
    ETCD_ELECTION_TIMEOUT: 2500
    ETCD_LISTEN_PEER_URLS: https://0.0.0.0:2380
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_INITIAL_CLUSTER: e1=https://etcd1:2380,e2=https://etcd2:2380,e3=https://etcd3:2380
services:
  etcd1:
    <<: *etcd
    command: etcd --name e1 --advertise-client-urls http://etcd1:2379 --initial-advertise-peer-urls https://etcd1:2380
    volumes: ["d1:/data", "./tls:/tls:ro"]
  etcd2:
    <<: *etcd
    command: etcd --name e2 --advertise-client-urls http://etcd2:2379 --initial-advertise-peer-urls https://etcd2:2380
    volumes: ["d2:/data", "./tls:/tls:ro"]
  etcd3:
    <<: *etcd
    command: etcd --name e3 --advertise-client-urls http://etcd3:2379 --initial-advertise-peer-urls https://etcd3:2380
    volumes: ["d3:/data", "./tls:/tls:ro"]
volumes: {d1: , d2: , d3: }
