# A script under s6 opens /dev/stdout once for each key that it prints. The log must have all of those lines.
write() { inside app sh -ec "redis-cli -e set $1 written; redis-cli -e save; s6-svc -r /etc/services.d/report"; }

read_all() {
	inside app redis-cli -e dbsize | expect "^$(wc -w <<<"$RECORDS")$"
	compose logs app
}
