# Prometheus discovers three replicas by their A records. They export only the latest record.
query() { http "$NODE:9090/api/v1/query" --data-urlencode "query=$1"; }

write() {
	if [ ! -e ".$1" ]; then
		for i in 1 2 3; do
			echo "written{name=\"$1\"} $i" | inside --index $i exporter tee /tmp/written.prom
		done
		touch ".$1"
	fi
	query "sum(written{name='$1'})" | expect ',"6"]'
}

read_all() { query 'count by (name) (last_over_time(written[1h])) >= 3'; }
