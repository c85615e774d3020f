services:
  proxy: {image: nginx, hostname: edge}
  web: {image: nginx, networks: [default, back]}
  db: {image: nginx, networks: {back: {aliases: [postgres]}}}
  alone: {image: nginx, network_mode: none}
networks: {back: {internal: true}}
