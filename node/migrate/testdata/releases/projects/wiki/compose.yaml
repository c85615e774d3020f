# The image has a VOLUME that this file does not mount.
services:
  db:
    image: database:1
    command: [sh, -c, 'trap exit TERM; sleep 99999 & wait']
    restart: always
    environment: {SHOW: grep -H . /own/rows}
    volumes: ["/var/lib/programs:/bin:ro", "own:/own"]
    deploy: {placement: {constraints: [node.hostname == worker.example]}}

volumes: {own: {}}
