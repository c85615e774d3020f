# PgBouncer starts after a migration, and finds PostgreSQL in an internal network with its own resolver.
sql() { inside pool psql -h pool -p 6432 -Atc "$1"; }
write() { sql "INSERT INTO records VALUES ('$1')"; }
read_all() { sql 'TABLE records'; }
