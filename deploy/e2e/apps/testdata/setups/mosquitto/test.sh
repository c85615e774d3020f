# Each record is published while 1,500 other clients are connected.
write() {
	inside client bash -es "$1" <<'SCRIPT'
ulimit -n 2000
read -r address _ < <(getent ahostsv4 broker)
for i in {1..1500}; do
	exec {fd}<>"/dev/tcp/$address/1883"
	printf '\x10\x0c\x00\x04MQTT\x04\x02\x00\x3c\x00\x00' >&$fd # CONNECT
	((i % 75 == 0)) || continue # a batch fits in the listen backlog
	for ((n = fd - 74; n <= fd; n++)); do
		read -r -N 1 -u $n || { echo "client $((i - fd + n)) got no CONNACK" >&2; exit 1; }
	done
done
(
	for fd in {10..50}; do exec {fd}>&-; done # select needs low descriptors; the parent keeps the connections
	mosquitto_pub -h broker -q 1 -r -t "shop/$1" -m "$1"
)
SCRIPT
}

read_all() { inside client mosquitto_sub -h broker -t 'shop/#' -W 5 -C "$(wc -w <<<"$RECORDS")"; }
