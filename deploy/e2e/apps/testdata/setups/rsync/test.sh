# The rsync daemon admits its client by a reverse lookup, which it confirms with a forward lookup.
write() { inside client rsync --contimeout 5 /etc/passwd "server::backup/$1"; }
read_all() { inside client rsync --contimeout 5 server::backup; }
