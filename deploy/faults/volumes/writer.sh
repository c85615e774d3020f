#!/bin/sh
# writer.sh INSTANCE DIRECTORY [POSTGRES-BIN] writes until it is killed, and reports to the journal next to this script.
# A write appends one byte to SESSION.writes. With PostgreSQL it then commits a row, and a start counts the rows.
# The session "seed" stands for many small files, which are written once and reveal a partial copy.
set -eu
instance=$1 data=$2 postgres=${3:-}
session=$instance@$(hostname)-$(head -c 6 /proc/sys/kernel/random/uuid)
report() { echo "$1 $instance $session $2" >>"${0%/*}/journal"; }
sql() { "$postgres/psql" -XqAt -F= -R' ' -h "@$session" -d postgres -c "$1"; }
trap exit TERM

start_postgres() {
	if [ ! -d "$data/pg" ]; then
		rm -rf "$data/new"
		"$postgres/initdb" --no-sync --data-checksums --wal-segsize=1 --no-locale -A trust "$data/new"
		mv "$data/new" "$data/pg"
		sync -f "$data"
	fi
	rm -f "$data/pg/postmaster.pid" # containers reuse process IDs
	"$postgres/postgres" -D "$data/pg" -h '' -k "@$session" -c shared_buffers=4MB -c recovery_init_sync_method=syncfs &
	until sql 'create table if not exists writes (session text)'; do
		kill -0 $!
		sleep 0.5
	done
}

if [ -n "$postgres" ]; then
	start_postgres
	found=$(sql 'select session, count(*) from writes group by session')
else
	found="$instance@seed=$(find "$data" -name '*.seed' -size +0 | wc -l)"
	for file in "$data"/*.writes; do
		[ ! -e "$file" ] || found="$found $(basename "$file" .writes)=$(tr -cd x <"$file" | wc -c)"
	done
fi
report start "$found"
if [ "$found" = "$instance@seed=0" ]; then
	mkdir -p "$data/$instance@seed"
	for n in $(seq "$SEED_FILES"); do printf x >"$data/$instance@seed/$n.seed"; done
	sync -f "$data"
	report ack "$instance@seed=$SEED_FILES"
fi
n=0
while :; do
	printf x >>"$data/$session.writes"
	sync "$data/$session.writes" "$data"
	[ -z "$postgres" ] || sql "insert into writes values ('$session')"
	n=$((n + 1))
	report ack "$session=$n"
	sleep 0.5
done
