# The server starts 4,500 threads before it stores a record.
write() { http -X PUT "$NODE:8001/$1"; }
read_all() { http "$NODE:8001"; }
