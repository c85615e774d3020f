# Runs the SQL statement in the first argument.
PGPASSWORD=$(cat /run/secrets/password) PGCONNECT_TIMEOUT=3 exec psql -h db -U postgres -Atqc "$1"
