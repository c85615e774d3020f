#!/bin/sh
# The application of all workloads. It stores rows in SQLite databases (*.db), in text files, in PostgreSQL (the
# FILE "postgres") and in etcd ("etcd/PREFIX").
#   app serve PORT          handles one request for each connection
#   app postgres PORT       also runs PostgreSQL
#   app etcd PORT [FLAG…]   also runs etcd
#   app                     handles the request in $REQUEST or on standard input: "put FILE ROW" or "get FILE"
set -e
if [ $# -gt 0 ]; then
	read -r BOOT </proc/sys/kernel/random/uuid
	export BOOT
	trap 'exit 0' TERM
	nc -ll -p "$2" -e /bin/app &
	case $1 in
	postgres)
		[ -s /pgdata/pg/PG_VERSION ] || initdb -D /pgdata/pg -X /wal/pg --wal-segsize 1 -k --no-locale --no-sync -A trust
		rm -f /pgdata/pg/postmaster.pid # another process of this container may have that ID
		exec postgres -D /pgdata/pg -k '' -c shared_buffers=8MB
		;;
	etcd)
		shift 2
		exec etcd --data-dir /data/etcd "$@"
		;;
	esac
	wait $!
	exit
fi

echo "instance=$MUSTER_INSTANCE version=$VERSION boot=$BOOT"
[ -n "$REQUEST" ] || read -r REQUEST
set -- $REQUEST
file=$2
sql() { sqlite3 -bail -cmd '.timeout 10000' "$file" "CREATE TABLE IF NOT EXISTS rows (id TEXT); $1"; }
pg() { psql -h 127.0.0.1 -qAt -v ON_ERROR_STOP=1 -c 'CREATE TABLE IF NOT EXISTS rows (id text PRIMARY KEY)' "$@"; }
case $1:$file in
# After a checkpoint in a new segment, the data files cannot start on a log from another time.
put:postgres) pg -c "INSERT INTO rows VALUES ('$3')" -c 'SELECT pg_switch_wal()' -c CHECKPOINT >/dev/null ;;
get:postgres) pg -c 'SELECT id FROM rows' ;;
put:etcd/*) etcdctl put "$file/$3" "$3" >/dev/null ;;
get:etcd/*) etcdctl get --prefix --print-value-only "$file/" ;;
put:*.db) sql "INSERT INTO rows VALUES ('$3')" ;;
get:*.db) sql "SELECT 'damaged' FROM pragma_integrity_check WHERE integrity_check != 'ok'; SELECT id FROM rows" ;;
put:*) echo "$3" >>"$file" ;;
get:*) cat "$file" ;;
esac
echo ok
