services:
  mail:
    image: catalogue/postfix
    restart: always
    hostname: mail.shop.example
    ports: ["25:25"]
    volumes: ["mail:/var/vmail", "queue:/var/spool/postfix", "./main.cf:/etc/postfix/main.cf:ro"]
    deploy: {placement: {constraints: [node.hostname == node1]}}
  app: {image: catalogue/debian, restart: always, init: true, command: sleep infinity}
networks:
  default: {enable_ipv6: true, ipam: {config: [{subnet: "fd00:25::/64"}]}}
volumes: {mail: , queue: }
