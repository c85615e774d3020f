# A STUN client on another machine learns its own address and port, in both families. The records are TURN users.
batch=second # has IPv6

prepare() {
	unpack_image
	[ "$ENGINE" = muster ] || echo MAX_PORT=49159 >.env # Docker starts two processes for each port
}

# expect_own_address SERVER CLIENT uses a new port each time, so that the request is a new flow.
expect_own_address() {
	local port=$((20000 + RANDOM % 10000))
	outside timeout 5 turnutils_natdiscovery -m -L "$2" -l $port "$1" | expect "reflexive addr: $2:$port\$"
}

write() { inside turn turnadmin --add --realm shop.example --user "$1" --password example; }

read_all() {
	expect_own_address "$NODE" "$LAN_HOST"
	expect_own_address "$NODE6" "$LAN_HOST6"
	inside turn turnadmin --list
}

# The latest user exchanges packets with a peer through the relay.
after_reboot() {
	outside sh -c "turnutils_peer -L $LAN_HOST &
		timeout 30 turnutils_uclient -c -n 2 -u ${RECORDS##* } -w example -e $LAN_HOST $NODE" | expect 'tot_recv_msgs=2'
}
