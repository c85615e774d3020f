# Records are written to the primary, and read from a streaming replica.
sql() { inside -u postgres "$1" psql -Atc "$2"; }
initialize() { sql primary 'CREATE TABLE records (name text)'; }
write() { sql primary "INSERT INTO records VALUES ('$1')"; }
read_all() { sql replica 'TABLE records'; }
