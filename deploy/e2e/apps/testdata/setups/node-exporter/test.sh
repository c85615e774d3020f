# Prometheus scrapes the exporter through host-gateway, although the file does not place them on one machine.
batch=second # pid: host and the host path need node settings

prepare() { allow_in_settings; }
query() { http "$NODE:9091/api/v1/query" --data-urlencode "query=$1"; }

# The scrape that has the record must also show the machine's bridge, processes and root file system.
write() {
	echo "written{name=\"$1\"} 1" | inside exporter tee /tmp/written.prom
	query "written{name='$1'}
		and on () node_network_receive_bytes_total{device=~'docker0|muster.*'}
		and on () node_processes_pids > 5
		and on () node_filesystem_size_bytes{mountpoint='/'} == $(($(stat -f -c '%b * %S' /)))" | expect "$1"
}

read_all() { query 'last_over_time(written[1h])'; }
