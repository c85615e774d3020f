#!/bin/sh
# The application of all workloads. It stores rows in SQLite databases (*.db) and in text files.
#   app serve PORT   handles one request for each connection
#   app              handles the request in $REQUEST or on standard input: "put FILE ROW" or "get FILE"
set -e
if [ "$1" = serve ]; then
	read -r BOOT </proc/sys/kernel/random/uuid
	export BOOT
	trap 'exit 0' TERM
	nc -ll -p "$2" -e /bin/app &
	wait $!
	exit
fi

echo "instance=$MUSTER_INSTANCE version=$VERSION boot=$BOOT"
[ -n "$REQUEST" ] || read -r REQUEST
set -- $REQUEST
file=$2
sql() { sqlite3 -bail -cmd '.timeout 10000' "$file" "CREATE TABLE IF NOT EXISTS rows (id TEXT); $1"; }
case $1:$file in
put:*.db) sql "INSERT INTO rows VALUES ('$3')" ;;
get:*.db) sql "SELECT 'damaged' FROM pragma_integrity_check WHERE integrity_check != 'ok'; SELECT id FROM rows" ;;
put:*) echo "$3" >>"$file" ;;
get:*) cat "$file" ;;
esac
echo ok
