services:
  r1: {networks: {default: {ipv4_address: 172.30.0.11}}}
  r2: {networks: {default: {ipv4_address: 172.30.0.12}}}
  r3: {networks: {default: {ipv4_address: 172.30.0.13}}}
networks:
  default: {ipam: {config: [{subnet: 172.30.0.0/24}]}}
