# Creates the database if necessary, sets its password from the secret, and runs the server.
set -e
if [ ! -d "$PGDATA" ]; then
	rm -rf "$PGDATA.new"
	initdb -D "$PGDATA.new" --locale C --wal-segsize 1 --no-sync
	echo 'host all all all scram-sha-256' >"$PGDATA.new/pg_hba.conf"
	echo 'create table orders (id int); create table logs (line text); create table reports (orders int)' |
		postgres --single -D "$PGDATA.new" postgres
	mv "$PGDATA.new" "$PGDATA"
fi
rm -f "$PGDATA/postmaster.pid" # after a restore, its PID may belong to this shell
echo "alter role postgres password '$(cat /run/secrets/password)'" | postgres --single postgres
exec postgres -h '*' -k '' -c shared_buffers=16MB -c dynamic_shared_memory_type=mmap
