# Sentinel identifies servers by address, so a name must resolve to the address from which its container connects.
sentinel() { inside s1 redis-cli -e -p 26379 sentinel "$@"; }
on_master() { inside s2 sh -c 'redis-cli -h "$(redis-cli -p 26379 sentinel get-master-addr-by-name m | head -n 1)"'; }

# Sentinel must know exactly one replica, which is connected.
check_replica() {
	sentinel replicas m | paste - - | grep -E '^(flags|master-link-status)' | xargs |
		expect '^flags slave master-link-status ok$'
}

prepare() { echo master >.master; }

write() {
	check_replica
	printf 'sadd records %s\nwait 1 5000\n' "$1" | on_master | xargs | expect '^[01] 1$'
}

read_all() {
	inside "$(<.master)" redis-cli info replication | xargs | expect 'role:master connected_slaves:1 '
	echo smembers records | on_master
}

fail_over_to() {
	sentinel failover m
	echo "$1" >.master
}

disrupt_failover() { fail_over_to replica; }
disrupt_failback() { fail_over_to master; }
