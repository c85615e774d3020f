packages: [python3, python3-pika, supervisor]
# Importing the modules caches their bytecode.
run: python3 -c 'import http.server, pika, supervisor.supervisord, supervisor.supervisorctl'
config: {Cmd: [python3]}
