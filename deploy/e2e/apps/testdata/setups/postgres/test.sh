# PostgreSQL with a secret, an initialization script and a health check.
sql() { inside db psql postgres://postgres:example@db -Atc "$1"; }
write() { sql "INSERT INTO records VALUES ('$1')"; }
read_all() { sql 'TABLE records'; }
