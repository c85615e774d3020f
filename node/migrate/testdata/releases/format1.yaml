# The content of this fixture under the current release, without empty and zero values.
# To rewrite it: go test ./deploy/e2e/releases -run FixtureOpens -update

files:

members:
  voter1:
    agent_id: "2346f9e6-29cb-4f0d-bf51-2e96f3e78bb5-S0"
    hostname: voter1
    peer: "12D3KooWRdYXPy3fohJS8VTAa3uPSwDUXRHMh4dYsVHTNoyzSqxm"
  voter2:
    agent_id: "2346f9e6-29cb-4f0d-bf51-2e96f3e78bb5-S1"
    hostname: voter2
    peer: "12D3KooWFgpHyb2ic4R5Eg7pK7K8VDxV2w3naabMWeLUXyqDKpWz"
  voter3:
    agent_id: "2346f9e6-29cb-4f0d-bf51-2e96f3e78bb5-S2"
    hostname: voter3
    peer: "12D3KooWJiE9he3jtxYcruNriHNP6Z52hynvJMhstG39jLjoPTBJ"
  worker.example:
    agent_id: "2346f9e6-29cb-4f0d-bf51-2e96f3e78bb5-S3"
    hostname: worker.example
    peer: "12D3KooWQgAPDvAQ9aSPGzPAK7JeyZEbdvL8aZNTcd1viSzN3Se3"

assignments:
  voter1: {peer: "12D3KooWRdYXPy3fohJS8VTAa3uPSwDUXRHMh4dYsVHTNoyzSqxm", pool: default}
  voter2: {peer: "12D3KooWFgpHyb2ic4R5Eg7pK7K8VDxV2w3naabMWeLUXyqDKpWz", pool: default}
  voter3: {peer: "12D3KooWJiE9he3jtxYcruNriHNP6Z52hynvJMhstG39jLjoPTBJ", pool: default}
  worker.example: {peer: "12D3KooWQgAPDvAQ9aSPGzPAK7JeyZEbdvL8aZNTcd1viSzN3Se3", pool: default}

agents:
  voter1:
    attributes: {rack: voter1}
    id: "2346f9e6-29cb-4f0d-bf51-2e96f3e78bb5-S0"
    reserved_resources: {}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}
  voter2:
    attributes: {rack: voter2}
    id: "2346f9e6-29cb-4f0d-bf51-2e96f3e78bb5-S1"
    reserved_resources: {}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}
  voter3:
    attributes: {rack: voter3}
    id: "2346f9e6-29cb-4f0d-bf51-2e96f3e78bb5-S2"
    reserved_resources: {}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}
  worker.example:
    attributes: {rack: worker.example}
    id: "2346f9e6-29cb-4f0d-bf51-2e96f3e78bb5-S3"
    reserved_resources: {keeper: {cpus: 0.5, disk: 16, mem: 64}}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}

settings:
  voter1: {container_ipv6: "false", docker_user_rules: "false", port_forwarding: relay}
  voter2: {container_ipv6: "false", docker_user_rules: "false", port_forwarding: relay}
  voter3: {container_ipv6: "false", docker_user_rules: "false", port_forwarding: relay}
  worker.example: {container_ipv6: "false", docker_user_rules: "false", port_forwarding: relay}

flags:
  "2346f9e6-29cb-4f0d-bf51-2e96f3e78bb5-S0":
    agent_api: "127.0.0.1:5051"
    api: "127.0.0.1:5050"
    container_ipv6: "false"
    docker_user_rules: "false"
    hostname: voter1
    port_forwarding: relay
  "2346f9e6-29cb-4f0d-bf51-2e96f3e78bb5-S1":
    agent_api: "127.0.0.1:5051"
    api: "127.0.0.1:5050"
    container_ipv6: "false"
    docker_user_rules: "false"
    hostname: voter2
    port_forwarding: relay
  "2346f9e6-29cb-4f0d-bf51-2e96f3e78bb5-S2":
    agent_api: "127.0.0.1:5051"
    api: "127.0.0.1:5050"
    container_ipv6: "false"
    docker_user_rules: "false"
    hostname: voter3
    port_forwarding: relay
  "2346f9e6-29cb-4f0d-bf51-2e96f3e78bb5-S3":
    agent_api: "127.0.0.1:5051"
    api: "127.0.0.1:5050"
    container_ipv6: "false"
    docker_user_rules: "false"
    hostname: worker.example
    port_forwarding: relay

profiles:

rollouts:
  reboot: {state: none}
  restart: {state: none}
  settings: {state: none}
  upgrade: {state: none}

ca:
  fingerprint: "475483bb269d0ce6"
  number: 1
  since: "2027-01-05T14:00:58.334944339Z"

join tokens:
  "2d22bb41": {role: any}
  f3aa7767: {created: "2027-01-05T14:00:49.617064643Z", role: worker, uses: 3}

users:

logins:
  admin: {}

credentials:
  voter2: {holder: any, kind: node}
  voter3: {holder: any, kind: node}
  worker.example: {holder: any, kind: node}

token policy:

single sign-on:

group settings:

quotas:
  keeper: {guarantees: {cpus: {value: 1}}, limits: {cpus: {value: 2}, mem: {value: 1024}}}

weights:
  keeper: {weight: 2.5}

maintenance:
  windows:
    -
      machine_ids: [{hostname: due.example}, {hostname: down.example}]
      unavailability: {duration: {nanoseconds: 3600000000000}, start: {nanoseconds: 7258118400000000000}}

machines:
  down_machines: [{hostname: down.example}]
  draining_machines: [{id: {hostname: due.example}}]

frameworks:
  completed: {"2346f9e6-29cb-4f0d-bf51-2e96f3e78bb5-0000": {name: finished@voter1, roles: ["*"]}}
  current: {"2346f9e6-29cb-4f0d-bf51-2e96f3e78bb5-0001": {name: keeper, roles: [keeper]}}

variables:
  admin: {name: offset}

secrets:

configs:

images:

services:

service versions:

pods:

service groups:
  groups: {}

deployments:

virtual IPs:

volumes:

volumes on nodes:
  voter1: {trash: {}, volumes: {}}
  voter2: {trash: {}, volumes: {}}
  voter3: {trash: {}, volumes: {}}
  worker.example:
    trash: {}
    volumes: {kept: {kind: framework, lineage: "079f076abdd19a75", owner: keeper, role: keeper}}

moves:

csi:

jobs:

job versions:

webhooks:

silences:

task failures:

snapshot schedule:

audit:

ports:
  voter1: {tcp 5055: open, udp 5055: open, udp 5353: open}
  voter2: {tcp 5055: open, udp 5055: open, udp 5353: open}
  voter3: {tcp 5055: open, udp 5055: open, udp 5353: open}
  worker.example: {tcp 5055: open, udp 5055: open, udp 5353: open}
