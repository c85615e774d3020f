# A hardened nginx stores files. It opens /dev/stdout for its access log without being root.
write() {
	http -X PUT -d written "$NODE:8006/$1"
	compose logs files | expect "PUT /$1"
}

read_all() { http "$NODE:8006"; }
