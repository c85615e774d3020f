# A member accepts a peer only if a name in the certificate resolves to the peer's source address.
prepare() {
	mkdir tls
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=etcd \
		-addext subjectAltName=DNS:etcd1,DNS:etcd2,DNS:etcd3 -keyout tls/key.pem -out tls/cert.pem
}

write() { inside etcd1 etcdctl put "$1" written; }
read_all() { inside etcd2 sh -ec 'etcdctl endpoint health --cluster; etcdctl --endpoints etcd3:2379 get --prefix record'; }
