# Stores one log line from standard input.
read -r line
exec sh /www/query.sh "insert into logs values ('$line')"
