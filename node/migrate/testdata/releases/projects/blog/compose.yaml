x-box: &box
  image: box:1
  command: [sh, -c, 'trap exit TERM; sleep 99999 & wait']
  restart: always
  deploy: {placement: {constraints: [node.hostname == voter1]}}

services:
  seed:
    <<: *box
    command: [sh, -c, 'echo seeded >>/shared/seed']
    restart: "no"
    volumes: ["/var/lib/programs:/bin:ro", "shared:/shared"]
  db:
    <<: *box
    environment: {SHOW: grep -H . /own/rows /anonymous/rows /bind/rows /shared/rows /run/secrets/password}
    volumes: ["/var/lib/programs:/bin:ro", "own:/own", /anonymous, "./bind:/bind", "shared:/shared"]
    secrets: [password]
    networks: [back]
    depends_on: {seed: {condition: service_completed_successfully}}
  web:
    <<: *box
    environment: {SHOW: grep -H . /etc/site.conf /shared/rows /shared/seed}
    volumes: ["/var/lib/programs:/bin:ro", "shared:/shared:ro", "./site.conf:/etc/site.conf:ro"]
    ports: ["8081:80"]
    networks: [default, back]
    healthcheck: {test: [CMD, sh, -c, ":"], interval: 2s}

networks: {back: {}}
volumes: {own: {}, shared: {}}
secrets: {password: {file: password.txt}}
