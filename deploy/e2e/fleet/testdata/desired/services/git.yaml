id: /git/web
cmd: exec sleep 1000
cpus: 0.1
mem: 32
env: {VERSION: 1.10}
configs: {prices: {source: /git/prices}, site: {source: /git/site}}
container:
  volumes:
  - {containerPath: prices, config: prices}
  - {containerPath: site, config: site}
---
id: /git/pod
scaling: {kind: fixed, instances: 0}
containers:
- {name: main, resources: {cpus: 0.1, mem: 32}, exec: {command: {shell: sleep 1000}}}
