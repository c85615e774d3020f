packages: [coturn]
omit: [sqlite3, telnet]
run: install -d -o nobody /var/lib/turn
config: {Entrypoint: [turnserver], User: nobody, Volumes: {/var/lib/turn: {}}}
