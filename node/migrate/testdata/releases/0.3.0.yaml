# The content of this fixture under the current release, without empty and zero values.
# To rewrite it: go test ./deploy/e2e/releases -run FixtureOpens -update

files:
  api.shop on worker.example: [canary, stable]
  db.blog on voter1:
    - "/anonymous/rows:written by task 1 of db.blog"
    - "/bind/rows:written by task 1 of db.blog"
    - "/own/rows:written by task 1 of db.blog"
    - "/run/secrets/password:compose-password"
    - "/shared/rows:written by task 1 of db.blog"
  db.shop on voter1: ["data/rows:written by task 1 of db.shop", "data/rows:written by task 2 of db.shop"]
  db.wiki on worker.example: ["/own/rows:written by task 1 of db.wiki"]
  moved.shop on voter1:
    - "data/rows-after-move:written by task 1 of moved.shop"
    - "data/rows:written by task 1 of moved.shop"
  proxy.shop on worker.example: ["password:file-password"]
  reader on worker.example: ["data/rows:written by task 1 of writer"]
  vault.shop on voter1:
    - "PASSWORD=second-password PROFILE_PASSWORD="
    - "first:first-password"
    - "s3:AWS_ACCESS_KEY_ID=id"
    - "s3:AWS_ENDPOINT_URL=http://127.0.0.1:9000"
    - "s3:AWS_SECRET_ACCESS_KEY=key"
    - "site/css/site.css:body {}"
    - "site/index.html:second page"
  vault.shop on worker.example:
    - "PASSWORD=second-password PROFILE_PASSWORD="
    - "first:first-password"
    - "s3:AWS_ACCESS_KEY_ID=id"
    - "s3:AWS_ENDPOINT_URL=http://127.0.0.1:9000"
    - "s3:AWS_SECRET_ACCESS_KEY=key"
    - "site/css/site.css:body {}"
    - "site/index.html:second page"
  web.blog on voter1: ["/etc/site.conf:site = blog", "/shared/rows:written by task 1 of db.blog", "/shared/seed:seeded"]
  web.shop on voter1: ["/seed/file:from the image box:1", "/uploads/index.html:written by task 1 of web.shop"]
  writer on worker.example: ["data/rows:written by task 1 of writer"]

members:
  voter1:
    agent_id: "77c66570-57e9-4f81-83b5-a57c1a9523cb-S0"
    hostname: voter1
    peer: "12D3KooWK59xxxSVeSmrX7dRMoMrSZkXKAoD8HtMBMewni4aphYE"
  worker.example:
    agent_id: "77c66570-57e9-4f81-83b5-a57c1a9523cb-S1"
    hostname: worker.example
    peer: "12D3KooWDPjxE8zNHVT1WE1Gz7edtggH9QsiZP7VSezATUxDNLVk"

assignments:
  voter1: {peer: "12D3KooWK59xxxSVeSmrX7dRMoMrSZkXKAoD8HtMBMewni4aphYE", pool: default}
  worker.example: {peer: "12D3KooWDPjxE8zNHVT1WE1Gz7edtggH9QsiZP7VSezATUxDNLVk", pool: default}

agents:
  voter1:
    attributes: {rack: voter1}
    id: "77c66570-57e9-4f81-83b5-a57c1a9523cb-S0"
    reserved_resources: {services: {cpus: 0.35, disk: 3120, mem: 160}}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}
  worker.example:
    attributes: {rack: worker.example}
    id: "77c66570-57e9-4f81-83b5-a57c1a9523cb-S1"
    reserved_resources: {keeper: {cpus: 0.5, disk: 16, mem: 64}, services: {cpus: 0.45, disk: 1082, mem: 192}}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}

settings:
  voter1: {container_ipv6: "false", docker_user_rules: "false", port_forwarding: relay}
  worker.example: {container_ipv6: "false", docker_user_rules: "false", port_forwarding: relay}

flags:
  "77c66570-57e9-4f81-83b5-a57c1a9523cb-S0":
    agent_api: "127.0.0.1:5051"
    api: "127.0.0.1:5050"
    container_ipv6: "false"
    docker_user_rules: "false"
    hostname: voter1
    port_forwarding: relay
  "77c66570-57e9-4f81-83b5-a57c1a9523cb-S1":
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
  fingerprint: "4a68f5ff01dfa635"

join tokens:
  "04c5bc4d": {role: any}
  cf0225b1: {created: "2027-01-05T14:01:44.870699079Z", role: worker, uses: 3}

users:
  alice:
    created: "2027-01-05T14:01:43.879Z"
    role: admin
    tokens:
      - {created: "2027-01-05T14:01:43.879Z", id: hfzrlxuk}
      - {created: "2027-01-05T14:01:44.821Z", description: spare, id: dn3rnxgd}
  ann:
    created: "2027-01-05T14:01:44.306Z"
    group: /team
    role: deployer
    tokens: [{created: "2027-01-05T14:01:44.306Z", description: laptop, id: vnpjqm6f}]
  bob:
    created: "2027-01-05T14:01:44.499Z"
    group: /team
    role: deployer
    tokens: [{created: "2027-01-05T14:01:44.499Z", expires: "2125-07-30T14:01:44.499Z", id: p4htz6d5}]
  carol:
    created: "2027-01-05T14:01:44.655Z"
    role: viewer
    tokens: [{created: "2027-01-05T14:01:44.655Z", id: zt5eecok}]

logins:
  admin: {name: alice, role: admin}
  ann: {group: /team, name: ann, role: deployer}
  bob: {group: /team, name: bob, role: deployer}

credentials:
  alice: {holder: alice, kind: admin}
  dn3rnxgd: {holder: alice, kind: api-token}
  hfzrlxuk: {holder: alice, kind: api-token}
  p4htz6d5: {expires: "2125-07-30T14:01:44.499Z", holder: bob, kind: api-token}
  vnpjqm6f: {holder: ann, kind: api-token}
  worker.example: {holder: any, kind: node}
  zt5eecok: {holder: carol, kind: api-token}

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
  completed: {"77c66570-57e9-4f81-83b5-a57c1a9523cb-0000": {name: finished@voter1, principal: alice, roles: ["*"]}}
  current:
    "77c66570-57e9-4f81-83b5-a57c1a9523cb-0001": {name: keeper, principal: alice, roles: [keeper]}
    "77c66570-57e9-4f81-83b5-a57c1a9523cb-0002": {name: marathon, principal: "muster:services"}
    "77c66570-57e9-4f81-83b5-a57c1a9523cb-0003": {name: metronome, principal: "muster:services"}

variables:
  admin: {name: offset, size: 19, value: stored by the admin, version: "9def827b-0d42-468c-9dae-74ab50c421d3"}
  ann: {name: offset, size: 13, value: stored by ann, version: "5a560c5c-6490-44aa-9595-79f5e585a332"}
  bob: {name: offset}

secrets:
  /blog/password:
    kind: secret
    scope: {group: /blog}
    version: 1
    versions: [{created: "2027-01-05T14:02:12Z", version: 1}]
  /s3: {kind: secret, scope: {group: /}, version: 1, versions: [{created: "2027-01-05T14:01:57Z", version: 1}]}
  /shop/backup-key:
    kind: secret
    scope: {group: /shop}
    version: 1
    versions: [{created: "2027-01-05T14:01:57Z", version: 1}]
  /shop/password:
    kind: secret
    scope: {group: /shop}
    version: 2
    versions: [{created: "2027-01-05T14:01:57Z", version: 1}, {created: "2027-01-05T14:01:57Z", version: 2}]
  /spark-password:
    kind: secret
    scope: {role: spark}
    version: 1
    versions: [{created: "2027-01-05T14:01:57Z", version: 1}]

configs:
  /blog/bind.site.conf:
    files: [{data: "site = blog\n"}]
    kind: config
    name: /blog/bind.site.conf
    scope: {group: /blog}
    version: 1
    versions: [{created: "2027-01-05T14:02:12Z", size: 12, version: 1}]
  /shop/site:
    files: [{data: "body {}\n", path: css/site.css}, {data: "second page\n", path: index.html}]
    kind: config
    name: /shop/site
    scope: {group: /shop}
    version: 2
    versions:
      - {created: "2027-01-05T14:01:57Z", size: 19, tree: true, version: 1}
      - {created: "2027-01-05T14:01:58Z", size: 20, tree: true, version: 2}

first config:
  files: [{data: "body {}\n", path: css/site.css}, {data: "first page\n", path: index.html}]
  kind: config
  name: /shop/site
  scope: {group: /shop}
  version: 2
  versions:
    - {created: "2027-01-05T14:01:57Z", size: 19, tree: true, version: 1}
    - {created: "2027-01-05T14:01:58Z", size: 20, tree: true, version: 2}

images:
  "index.docker.io/library/box:1":
    blobs:
      - {digest: "sha256:82b40e9a3062be2e7250655fc1efed97fc14f23be802757dfe0bfb7487a9887f", scope: pushed, size: 423}
      - {digest: "sha256:fb2f9ee2db18fd05860ef8542752384ebf77891a56b7f001735fc5c7ac2758ea", scope: pushed, size: 248}
      - {digest: "sha256:5e46a567e17701b76663380f70313f60e6ebc324d2862f9b6ae3daadece26ca2", scope: pushed, size: 190}
    id: "sha256:fb2f9ee2db18fd05860ef8542752384ebf77891a56b7f001735fc5c7ac2758ea"
    platform: linux/amd64
    pushed: "2027-01-05T14:01:58.13760016Z"
    size: 861
  "index.docker.io/library/database:1":
    blobs:
      - {digest: "sha256:fd837b53446321c8f6aad09a8931c0de0e4f7099bbdd1e548f0cc24551a98bb5", scope: pushed, size: 423}
      - {digest: "sha256:a8936ea1aa09db9540cc12a4caab25a97585dafc33c62dbfc7124f6d82127242", scope: pushed, size: 291}
      - {digest: "sha256:dfa86a75e447ea09f685a88b4fd841218bdfb1dcaa73ea8e120070e757f837f5", scope: pushed, size: 194}
    id: "sha256:a8936ea1aa09db9540cc12a4caab25a97585dafc33c62dbfc7124f6d82127242"
    platform: linux/amd64
    pushed: "2027-01-05T14:01:58.371855801Z"
    size: 908
  "index.docker.io/team/tool:1":
    blobs:
      - {digest: "sha256:3bb657e12d61d016e450e4825bee48b59e0d817f92db3aa1fda5423c06e0ad8a", scope: pushed, size: 423}
      - {digest: "sha256:7019ad9157bcdcf66a6212a9dbc286ea94659aad5bedf825c46c2a71eb35f25f", scope: pushed, size: 248}
      - {digest: "sha256:4f3b8d7df9c6963b397c964c5c1e158e21c9271180db53e81a3daa527f486391", scope: pushed, size: 194}
    id: "sha256:7019ad9157bcdcf66a6212a9dbc286ea94659aad5bedf825c46c2a71eb35f25f"
    platform: linux/amd64
    pushed: "2027-01-05T14:01:58.594992209Z"
    size: 865

services:
  /blog/db:
    args: [sh, "-c", "trap exit TERM; sleep 99999 & wait"]
    backoffFactor: 1.15
    backoffSeconds: 1
    constraints: [[hostname, IS, voter1]]
    container:
      docker:
        image: "box:1"
        parameters:
          - {key: add-host, value: db=container-address}
          - {key: sysctl, value: net.ipv4.ip_unprivileged_port_start=0}
      type: DOCKER
      volumes:
        - {containerPath: volumes, mode: RW, persistent: {size: 3072}}
        - {containerPath: /bin, hostPath: /var/lib/programs, mode: RO}
        - {containerPath: /own, hostPath: volumes/own, initialize: image, mode: RW}
        - {containerPath: /anonymous, hostPath: volumes/anonymous.anonymous, initialize: image, mode: RW}
        - {containerPath: /bind, hostPath: volumes/bind.bind, initialize: empty, mode: RW}
        - {containerPath: /shared, groupVolume: compose/shared, initialize: image, mode: RW}
        - {containerPath: /run/secrets/password, secret: password}
    cpus: 0.05
    env: {SHOW: grep -H . /own/rows /anonymous/rows /bind/rows /shared/rows /run/secrets/password}
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.endpoint-mode: vip
      muster.compose.follows: present
      muster.compose.items: "secret:/blog/password"
      muster.compose.node: voter1
      muster.compose.project: blog
      muster.compose.reach: cluster
      muster.compose.service: db
      muster.compose.volumes: "own=instance,bind.bind=instance,shared=shared"
    maxLaunchDelaySeconds: 300
    mem: 64
    networks: [{mode: container, name: muster}]
    omitHostVariables: true
    residency: {relaunchEscalationTimeoutSeconds: 3600, taskLostBehavior: WAIT_FOREVER}
    resourceLimits: {cpus: unlimited, mem: unlimited}
    role: services
    secrets: {password: {resolvedVersion: 1, source: /blog/password}}
    taskKillGracePeriodSeconds: 10
    unreachableStrategy: disabled
    upgradeStrategy: {}
    version: "2027-01-05T14:02:12.963Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:02:12.609Z", lastScalingAt: "2027-01-05T14:02:12.963Z"}
  /blog/web:
    args: [sh, "-c", "trap exit TERM; sleep 99999 & wait"]
    backoffFactor: 1.15
    backoffSeconds: 1
    configs: {bind.site.conf: {resolvedVersion: 1, source: /blog/bind.site.conf}}
    constraints: [[hostname, IS, voter1]]
    container:
      docker:
        image: "box:1"
        parameters:
          - {key: add-host, value: web=container-address}
          - {key: sysctl, value: net.ipv4.ip_unprivileged_port_start=0}
      portMappings: [{containerPort: 80, protocol: tcp, servicePort: 10003}]
      type: DOCKER
      volumes:
        - {containerPath: /bin, hostPath: /var/lib/programs, mode: RO}
        - {containerPath: /shared, groupVolume: compose/shared, initialize: image, mode: RO}
        - {config: bind.site.conf, containerPath: /etc/site.conf, mode: RO}
    cpus: 0.05
    env: {SHOW: grep -H . /etc/site.conf /shared/rows /shared/seed}
    failOpen: true
    healthChecks:
      -
        command: {argv: [sh, "-c", ":"]}
        gracePeriodSeconds: 300
        intervalSeconds: 2
        maxConsecutiveFailures: 3
        protocol: COMMAND
        startIntervalSeconds: 2
        timeoutSeconds: 30
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.endpoint-mode: vip
      muster.compose.follows: present
      muster.compose.items: "config:/blog/bind.site.conf"
      muster.compose.node: voter1
      muster.compose.project: blog
      muster.compose.reach: cluster
      muster.compose.service: web
      muster.compose.volumes: shared=shared
    maxLaunchDelaySeconds: 300
    mem: 64
    networks: [{mode: container, name: muster}]
    omitHostVariables: true
    publish: [{nodes: all, port: 8081, protocol: tcp, targetPort: 80}]
    resourceLimits: {cpus: unlimited, mem: unlimited}
    role: "*"
    taskKillGracePeriodSeconds: 10
    unreachableStrategy: {}
    upgradeStrategy: {maximumOverCapacity: 1, minimumHealthCapacity: 1}
    version: "2027-01-05T14:02:12.609Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:02:12.609Z", lastScalingAt: "2027-01-05T14:02:12.609Z"}
  /shop/api:
    backoffFactor: 1.15
    backoffSeconds: 1
    cmd: exec sleep 99999
    constraints: [[hostname, IS, worker.example]]
    cpus: 0.1
    env: {SHOW: echo canary}
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels: {}
    maxLaunchDelaySeconds: 300
    mem: 32
    networks: [{mode: host}]
    role: "*"
    unreachableStrategy: {}
    upgradeStrategy: {canary: 1, maximumOverCapacity: 1, minimumHealthCapacity: 1}
    version: "2027-01-05T14:02:10.225Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:02:10.225Z", lastScalingAt: "2027-01-05T14:02:10.225Z"}
  /shop/archive:
    backoffFactor: 1.15
    backoffSeconds: 1
    cmd: exec sleep 99999
    constraints: [[hostname, IS, worker.example]]
    container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}
    cpus: 0.1
    env: {SHOW: "grep -H . data/*"}
    killSelection: YOUNGEST_FIRST
    labels: {}
    maxLaunchDelaySeconds: 300
    mem: 32
    networks: [{mode: host}]
    residency: {relaunchEscalationTimeoutSeconds: 3600, taskLostBehavior: WAIT_FOREVER}
    role: services
    unreachableStrategy: disabled
    upgradeStrategy: {minimumHealthCapacity: 0.5}
    version: "2027-01-05T14:02:00.106Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:01:59.499Z", lastScalingAt: "2027-01-05T14:02:00.106Z"}
  /shop/db:
    backoffFactor: 1.15
    backoffSeconds: 1
    backup: {keep: 7, schedule: "0 3 * * *", to: /var/lib/shared/backups}
    cmd: exec sleep 99999
    constraints: [[hostname, IS, voter1]]
    container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}
    cpus: 0.1
    env: {SHOW: "grep -H . data/*"}
    instances: 2
    killSelection: YOUNGEST_FIRST
    labels: {revision: "2"}
    maxLaunchDelaySeconds: 300
    mem: 32
    networks: [{mode: host}]
    residency: {relaunchEscalationTimeoutSeconds: 3600, taskLostBehavior: WAIT_FOREVER}
    role: services
    unreachableStrategy: disabled
    upgradeStrategy: {minimumHealthCapacity: 0.5}
    version: "2027-01-05T14:01:59.448Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:01:58.750Z", lastScalingAt: "2027-01-05T14:01:58.750Z"}
  /shop/moved:
    backoffFactor: 1.15
    backoffSeconds: 1
    cmd: exec sleep 99999
    container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}
    cpus: 0.1
    env: {SHOW: "grep -H . data/*"}
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels: {}
    maxLaunchDelaySeconds: 300
    mem: 32
    networks: [{mode: host}]
    residency: {relaunchEscalationTimeoutSeconds: 3600, taskLostBehavior: WAIT_FOREVER}
    role: services
    unreachableStrategy: disabled
    upgradeStrategy: {minimumHealthCapacity: 0.5}
    version: "2027-01-05T14:02:01.099Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:02:00.472Z", lastScalingAt: "2027-01-05T14:02:00.472Z"}
  /shop/proxy:
    backoffFactor: 1.15
    backoffSeconds: 1
    cmd: exec sleep 99999
    constraints: [[rack, LIKE, "worker.*"]]
    container: {type: MESOS, volumes: [{containerPath: password, secret: password}]}
    cpus: 0.1
    dependencies: [/shop/db]
    env: {PLAIN: value, SHOW: grep -H . password}
    healthChecks:
      -
        command: {value: "true"}
        gracePeriodSeconds: 300
        intervalSeconds: 60
        maxConsecutiveFailures: 3
        protocol: COMMAND
        timeoutSeconds: 20
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels: {}
    maxLaunchDelaySeconds: 300
    mem: 32
    networks: [{mode: host}]
    portDefinitions: [{name: http, port: 10080, protocol: tcp}]
    role: "*"
    secrets: {password: {source: file-password}}
    unreachableStrategy: {}
    upgradeStrategy: {maximumOverCapacity: 1, minimumHealthCapacity: 0.5}
    version: "2027-01-05T14:02:08.669Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:02:08.669Z", lastScalingAt: "2027-01-05T14:02:08.669Z"}
  /shop/unplaced:
    backoffFactor: 1.15
    backoffSeconds: 1
    cmd: "true"
    constraints: [[hostname, IS, absent]]
    cpus: 1
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels: {}
    maxLaunchDelaySeconds: 300
    mem: 128
    networks: [{mode: host}]
    portDefinitions: [{name: default, port: 10000, protocol: tcp}]
    role: "*"
    unreachableStrategy: {}
    upgradeStrategy: {maximumOverCapacity: 1, minimumHealthCapacity: 1}
    version: "2027-01-05T14:02:09.050Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:02:09.050Z", lastScalingAt: "2027-01-05T14:02:09.050Z"}
  /shop/vault:
    backoffFactor: 1.15
    backoffSeconds: 1
    cmd: exec sleep 99999
    configs: {site: {resolvedVersion: 2, source: /shop/site}}
    container:
      type: MESOS
      volumes:
        - {containerPath: first, secret: first}
        - {containerPath: s3, secret: s3}
        - {config: site, containerPath: site}
    cpus: 0.1
    env:
      PASSWORD: {secret: current}
      SHOW: "grep -RH . first s3 site/; echo PASSWORD=$PASSWORD PROFILE_PASSWORD=$PROFILE_PASSWORD"
    killSelection: YOUNGEST_FIRST
    labels: {}
    maxLaunchDelaySeconds: 300
    mem: 32
    mode: global
    networks: [{mode: host}]
    role: "*"
    secrets:
      current: {resolvedVersion: 2, source: /shop/password}
      first: {resolvedVersion: 1, source: /shop/password, version: 1}
      s3: {resolvedVersion: 1, source: s3}
    unreachableStrategy: disabled
    upgradeStrategy: {minimumHealthCapacity: 0.9}
    version: "2027-01-05T14:02:09.101Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:02:09.101Z", lastScalingAt: "2027-01-05T14:02:09.101Z"}
  /shop/web:
    aliases: [www]
    allowFrom: [/shop]
    args: [httpd, "-f", "-h", /uploads]
    backoffFactor: 1.15
    backoffSeconds: 1
    constraints: [[hostname, IS, voter1]]
    container:
      docker: {image: "box:1"}
      portMappings:
        - {containerPort: 80, labels: {VIP_0: "/shop/web-vip:80"}, name: http, protocol: tcp, servicePort: 10001}
      type: DOCKER
      volumes:
        - {containerPath: /bin, hostPath: /var/lib/programs, mode: RO}
        - {containerPath: /uploads, groupVolume: uploads, mode: RW}
    cpus: 0.1
    env: {SHOW: grep -H . /uploads/index.html /seed/file}
    expose: [{host: shop.example.org, port: http}, {certificate: cluster, host: internal.example.org, port: http}]
    healthChecks:
      -
        delaySeconds: 15
        gracePeriodSeconds: 300
        intervalSeconds: 2
        maxConsecutiveFailures: 3
        protocol: TCP
        timeoutSeconds: 20
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels: {}
    maxLaunchDelaySeconds: 300
    mem: 32
    networks: [{mode: container, name: muster}]
    publish: [{nodes: instances, port: 8080, targetPort: 80}]
    role: "*"
    taskKillGracePeriodSeconds: 0.1
    unreachableStrategy: {}
    upgradeStrategy: {maximumOverCapacity: 1, minimumHealthCapacity: 1}
    version: "2027-01-05T14:02:09.473Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:02:09.473Z", lastScalingAt: "2027-01-05T14:02:09.473Z"}
  /team/report:
    allowAll: true
    backoffFactor: 1.15
    backoffSeconds: 1
    cmd: exec sleep 99999
    container: {docker: {image: "team/tool:1"}, type: DOCKER}
    cpus: 0.1
    killSelection: YOUNGEST_FIRST
    labels: {}
    maxLaunchDelaySeconds: 300
    mem: 32
    networks: [{mode: host}]
    resourceLimits: {cpus: 0.5, mem: 64}
    role: "*"
    unreachableStrategy: {}
    upgradeStrategy: {maximumOverCapacity: 1, minimumHealthCapacity: 1}
    user: nobody
    version: "2027-01-05T14:02:10.367Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:02:10.367Z", lastScalingAt: "2027-01-05T14:02:10.367Z"}
  /tool:
    backoffFactor: 1.15
    backoffSeconds: 1
    container:
      docker: {image: "team/tool:1"}
      type: DOCKER
      volumes: [{containerPath: /bin, hostPath: /var/lib/programs, mode: RO}]
    cpus: 1
    killSelection: YOUNGEST_FIRST
    labels: {}
    maxLaunchDelaySeconds: 300
    mem: 128
    networks: [{mode: host}]
    portDefinitions: [{name: default, port: 10002, protocol: tcp}]
    role: "*"
    unreachableStrategy: {}
    upgradeStrategy: {maximumOverCapacity: 1, minimumHealthCapacity: 1}
    version: "2027-01-05T14:02:10.427Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:02:10.427Z", lastScalingAt: "2027-01-05T14:02:10.427Z"}
  /wiki/db:
    args: [sh, "-c", "trap exit TERM; sleep 99999 & wait"]
    backoffFactor: 1.15
    backoffSeconds: 1
    constraints: [[hostname, IS, worker.example]]
    container:
      docker:
        image: "database:1"
        parameters:
          - {key: add-host, value: db=container-address}
          - {key: sysctl, value: net.ipv4.ip_unprivileged_port_start=0}
      type: DOCKER
      volumes:
        - {containerPath: volumes, mode: RW, persistent: {size: 1024}}
        - {containerPath: /bin, hostPath: /var/lib/programs, mode: RO}
        - {containerPath: /own, hostPath: volumes/own, initialize: image, mode: RW}
    cpus: 0.05
    env: {SHOW: grep -H . /own/rows}
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.endpoint-mode: vip
      muster.compose.project: wiki
      muster.compose.reach: cluster
      muster.compose.service: db
      muster.compose.volumes: own=instance
    maxLaunchDelaySeconds: 300
    mem: 64
    networks: [{mode: container, name: muster}]
    omitHostVariables: true
    residency: {relaunchEscalationTimeoutSeconds: 3600, taskLostBehavior: WAIT_FOREVER}
    resourceLimits: {cpus: unlimited, mem: unlimited}
    role: services
    taskKillGracePeriodSeconds: 10
    unreachableStrategy: disabled
    upgradeStrategy: {}
    version: "2027-01-05T14:02:16.901Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:02:16.901Z", lastScalingAt: "2027-01-05T14:02:16.901Z"}

service versions:
  /blog/db:
    "2027-01-05T14:02:12.609Z":
      args: [sh, "-c", "trap exit TERM; sleep 99999 & wait"]
      backoffFactor: 1.15
      backoffSeconds: 1
      constraints: [[hostname, IS, voter1], [hostname, IS, voter1]]
      container:
        docker:
          image: "box:1"
          parameters:
            - {key: add-host, value: db=container-address}
            - {key: sysctl, value: net.ipv4.ip_unprivileged_port_start=0}
        type: DOCKER
        volumes:
          - {containerPath: volumes, mode: RW, persistent: {size: 3072}}
          - {containerPath: /bin, hostPath: /var/lib/programs, mode: RO}
          - {containerPath: /own, hostPath: volumes/own, initialize: image, mode: RW}
          - {containerPath: /anonymous, hostPath: volumes/anonymous.anonymous, initialize: image, mode: RW}
          - {containerPath: /bind, hostPath: volumes/bind.bind, initialize: empty, mode: RW}
          - {containerPath: /shared, groupVolume: compose/shared, initialize: image, mode: RW}
          - {containerPath: /run/secrets/password, secret: password}
      cpus: 0.05
      env: {SHOW: grep -H . /own/rows /anonymous/rows /bind/rows /shared/rows /run/secrets/password}
      killSelection: YOUNGEST_FIRST
      labels:
        muster.compose.endpoint-mode: vip
        muster.compose.items: "secret:/blog/password"
        muster.compose.node: voter1
        muster.compose.project: blog
        muster.compose.reach: cluster
        muster.compose.service: db
        muster.compose.volumes: "own=instance,bind.bind=instance,shared=shared"
      maxLaunchDelaySeconds: 300
      mem: 64
      networks: [{mode: container, name: muster}]
      omitHostVariables: true
      resourceLimits: {cpus: unlimited, mem: unlimited}
      role: services
      secrets: {password: {resolvedVersion: 1, source: /blog/password}}
      taskKillGracePeriodSeconds: 10
      unreachableStrategy: disabled
      upgradeStrategy: {}
    "2027-01-05T14:02:12.963Z": {instances: 1}
  /blog/web:
    "2027-01-05T14:02:12.609Z":
      args: [sh, "-c", "trap exit TERM; sleep 99999 & wait"]
      backoffFactor: 1.15
      backoffSeconds: 1
      configs: {bind.site.conf: {resolvedVersion: 1, source: /blog/bind.site.conf}}
      constraints: [[hostname, IS, voter1], [hostname, IS, voter1]]
      container:
        docker:
          image: "box:1"
          parameters:
            - {key: add-host, value: web=container-address}
            - {key: sysctl, value: net.ipv4.ip_unprivileged_port_start=0}
        portMappings: [{containerPort: 80, protocol: tcp, servicePort: 10003}]
        type: DOCKER
        volumes:
          - {containerPath: /bin, hostPath: /var/lib/programs, mode: RO}
          - {containerPath: /shared, groupVolume: compose/shared, initialize: image, mode: RO}
          - {config: bind.site.conf, containerPath: /etc/site.conf, mode: RO}
      cpus: 0.05
      env: {SHOW: grep -H . /etc/site.conf /shared/rows /shared/seed}
      failOpen: true
      healthChecks:
        -
          command: {argv: [sh, "-c", ":"]}
          gracePeriodSeconds: 300
          intervalSeconds: 2
          maxConsecutiveFailures: 3
          protocol: COMMAND
          startIntervalSeconds: 2
          timeoutSeconds: 30
      instances: 1
      killSelection: YOUNGEST_FIRST
      labels:
        muster.compose.endpoint-mode: vip
        muster.compose.items: "config:/blog/bind.site.conf"
        muster.compose.node: voter1
        muster.compose.project: blog
        muster.compose.reach: cluster
        muster.compose.service: web
        muster.compose.volumes: shared=shared
      maxLaunchDelaySeconds: 300
      mem: 64
      networks: [{mode: container, name: muster}]
      omitHostVariables: true
      publish: [{nodes: all, port: 8081, protocol: tcp, targetPort: 80}]
      resourceLimits: {cpus: unlimited, mem: unlimited}
      role: "*"
      taskKillGracePeriodSeconds: 10
      unreachableStrategy: {}
      upgradeStrategy: {maximumOverCapacity: 1, minimumHealthCapacity: 1}
  /shop/api:
    "2027-01-05T14:02:10.075Z":
      backoffFactor: 1.15
      backoffSeconds: 1
      cmd: exec sleep 99999
      constraints: [[hostname, IS, worker.example]]
      cpus: 0.1
      env: {SHOW: echo stable}
      instances: 1
      killSelection: YOUNGEST_FIRST
      labels: {}
      maxLaunchDelaySeconds: 300
      mem: 32
      networks: [{mode: host}]
      role: "*"
      unreachableStrategy: {}
      upgradeStrategy: {canary: 1, maximumOverCapacity: 1, minimumHealthCapacity: 1}
    "2027-01-05T14:02:10.225Z": {env: {SHOW: echo canary}}
  /shop/archive:
    "2027-01-05T14:01:59.499Z":
      backoffFactor: 1.15
      backoffSeconds: 1
      cmd: exec sleep 99999
      constraints: [[hostname, IS, worker.example]]
      container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}
      cpus: 0.1
      env: {SHOW: "grep -H . data/*"}
      instances: 1
      killSelection: YOUNGEST_FIRST
      labels: {}
      maxLaunchDelaySeconds: 300
      mem: 32
      networks: [{mode: host}]
      role: services
      unreachableStrategy: disabled
      upgradeStrategy: {minimumHealthCapacity: 0.5}
    "2027-01-05T14:02:00.106Z": {}
  /shop/db:
    "2027-01-05T14:01:58.750Z":
      backoffFactor: 1.15
      backoffSeconds: 1
      cmd: exec sleep 99999
      constraints: [[hostname, IS, voter1]]
      container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}
      cpus: 0.1
      env: {SHOW: "grep -H . data/*"}
      instances: 2
      killSelection: YOUNGEST_FIRST
      labels: {revision: "1"}
      maxLaunchDelaySeconds: 300
      mem: 32
      networks: [{mode: host}]
      role: services
      unreachableStrategy: disabled
      upgradeStrategy: {minimumHealthCapacity: 0.5}
    "2027-01-05T14:01:59.448Z":
      backup: {keep: 7, schedule: "0 3 * * *", to: /var/lib/shared/backups}
      labels: {revision: "2"}
  /shop/moved:
    "2027-01-05T14:02:00.472Z":
      backoffFactor: 1.15
      backoffSeconds: 1
      cmd: exec sleep 99999
      constraints: [[hostname, IS, worker.example]]
      container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}
      cpus: 0.1
      env: {SHOW: "grep -H . data/*"}
      instances: 1
      killSelection: YOUNGEST_FIRST
      labels: {}
      maxLaunchDelaySeconds: 300
      mem: 32
      networks: [{mode: host}]
      role: services
      unreachableStrategy: disabled
      upgradeStrategy: {minimumHealthCapacity: 0.5}
    "2027-01-05T14:02:01.099Z": {constraints: removed}
  /shop/proxy:
    "2027-01-05T14:02:08.669Z":
      backoffFactor: 1.15
      backoffSeconds: 1
      cmd: exec sleep 99999
      constraints: [[rack, LIKE, "worker.*"]]
      container: {type: MESOS, volumes: [{containerPath: password, secret: password}]}
      cpus: 0.1
      dependencies: [/shop/db]
      env: {PLAIN: value, SHOW: grep -H . password}
      healthChecks:
        -
          command: {value: "true"}
          gracePeriodSeconds: 300
          intervalSeconds: 60
          maxConsecutiveFailures: 3
          protocol: COMMAND
          timeoutSeconds: 20
      instances: 1
      killSelection: YOUNGEST_FIRST
      labels: {}
      maxLaunchDelaySeconds: 300
      mem: 32
      networks: [{mode: host}]
      portDefinitions: [{name: http, port: 10080, protocol: tcp}]
      role: "*"
      secrets: {password: {source: file-password}}
      unreachableStrategy: {}
      upgradeStrategy: {maximumOverCapacity: 1, minimumHealthCapacity: 0.5}
  /shop/unplaced:
    "2027-01-05T14:02:09.050Z":
      backoffFactor: 1.15
      backoffSeconds: 1
      cmd: "true"
      constraints: [[hostname, IS, absent]]
      cpus: 1
      instances: 1
      killSelection: YOUNGEST_FIRST
      labels: {}
      maxLaunchDelaySeconds: 300
      mem: 128
      networks: [{mode: host}]
      portDefinitions: [{name: default, port: 10000, protocol: tcp}]
      role: "*"
      unreachableStrategy: {}
      upgradeStrategy: {maximumOverCapacity: 1, minimumHealthCapacity: 1}
  /shop/vault:
    "2027-01-05T14:02:09.101Z":
      backoffFactor: 1.15
      backoffSeconds: 1
      cmd: exec sleep 99999
      configs: {site: {resolvedVersion: 2, source: /shop/site}}
      container:
        type: MESOS
        volumes:
          - {containerPath: first, secret: first}
          - {containerPath: s3, secret: s3}
          - {config: site, containerPath: site}
      cpus: 0.1
      env:
        PASSWORD: {secret: current}
        SHOW: "grep -RH . first s3 site/; echo PASSWORD=$PASSWORD PROFILE_PASSWORD=$PROFILE_PASSWORD"
      killSelection: YOUNGEST_FIRST
      labels: {}
      maxLaunchDelaySeconds: 300
      mem: 32
      mode: global
      networks: [{mode: host}]
      role: "*"
      secrets:
        current: {resolvedVersion: 2, source: /shop/password}
        first: {resolvedVersion: 1, source: /shop/password, version: 1}
        s3: {resolvedVersion: 1, source: s3}
      unreachableStrategy: disabled
      upgradeStrategy: {minimumHealthCapacity: 0.9}
  /shop/web:
    "2027-01-05T14:02:09.473Z":
      aliases: [www]
      allowFrom: [/shop]
      args: [httpd, "-f", "-h", /uploads]
      backoffFactor: 1.15
      backoffSeconds: 1
      constraints: [[hostname, IS, voter1]]
      container:
        docker: {image: "box:1"}
        portMappings:
          - {containerPort: 80, labels: {VIP_0: "/shop/web-vip:80"}, name: http, protocol: tcp, servicePort: 10001}
        type: DOCKER
        volumes:
          - {containerPath: /bin, hostPath: /var/lib/programs, mode: RO}
          - {containerPath: /uploads, groupVolume: uploads, mode: RW}
      cpus: 0.1
      env: {SHOW: grep -H . /uploads/index.html /seed/file}
      expose: [{host: shop.example.org, port: http}, {certificate: cluster, host: internal.example.org, port: http}]
      healthChecks:
        -
          delaySeconds: 15
          gracePeriodSeconds: 300
          intervalSeconds: 2
          maxConsecutiveFailures: 3
          protocol: TCP
          timeoutSeconds: 20
      instances: 1
      killSelection: YOUNGEST_FIRST
      labels: {}
      maxLaunchDelaySeconds: 300
      mem: 32
      networks: [{mode: container, name: muster}]
      publish: [{nodes: instances, port: 8080, targetPort: 80}]
      role: "*"
      taskKillGracePeriodSeconds: 0.1
      unreachableStrategy: {}
      upgradeStrategy: {maximumOverCapacity: 1, minimumHealthCapacity: 1}
  /team/report:
    "2027-01-05T14:02:10.367Z":
      allowAll: true
      backoffFactor: 1.15
      backoffSeconds: 1
      cmd: exec sleep 99999
      container: {docker: {image: "team/tool:1"}, type: DOCKER}
      cpus: 0.1
      killSelection: YOUNGEST_FIRST
      labels: {}
      maxLaunchDelaySeconds: 300
      mem: 32
      networks: [{mode: host}]
      resourceLimits: {cpus: 0.5, mem: 64}
      role: "*"
      unreachableStrategy: {}
      upgradeStrategy: {maximumOverCapacity: 1, minimumHealthCapacity: 1}
      user: nobody
  /tool:
    "2027-01-05T14:02:10.427Z":
      backoffFactor: 1.15
      backoffSeconds: 1
      container:
        docker: {image: "team/tool:1"}
        type: DOCKER
        volumes: [{containerPath: /bin, hostPath: /var/lib/programs, mode: RO}]
      cpus: 1
      killSelection: YOUNGEST_FIRST
      labels: {}
      maxLaunchDelaySeconds: 300
      mem: 128
      networks: [{mode: host}]
      portDefinitions: [{name: default, port: 10002, protocol: tcp}]
      role: "*"
      unreachableStrategy: {}
      upgradeStrategy: {maximumOverCapacity: 1, minimumHealthCapacity: 1}
  /wiki/db:
    "2027-01-05T14:02:16.901Z":
      args: [sh, "-c", "trap exit TERM; sleep 99999 & wait"]
      backoffFactor: 1.15
      backoffSeconds: 1
      constraints: [[hostname, IS, worker.example]]
      container:
        docker:
          image: "database:1"
          parameters:
            - {key: add-host, value: db=container-address}
            - {key: sysctl, value: net.ipv4.ip_unprivileged_port_start=0}
        type: DOCKER
        volumes:
          - {containerPath: volumes, mode: RW, persistent: {size: 1024}}
          - {containerPath: /bin, hostPath: /var/lib/programs, mode: RO}
          - {containerPath: /own, hostPath: volumes/own, initialize: image, mode: RW}
      cpus: 0.05
      env: {SHOW: grep -H . /own/rows}
      instances: 1
      killSelection: YOUNGEST_FIRST
      labels:
        muster.compose.endpoint-mode: vip
        muster.compose.project: wiki
        muster.compose.reach: cluster
        muster.compose.service: db
        muster.compose.volumes: own=instance
      maxLaunchDelaySeconds: 300
      mem: 64
      networks: [{mode: container, name: muster}]
      omitHostVariables: true
      resourceLimits: {cpus: unlimited, mem: unlimited}
      role: services
      taskKillGracePeriodSeconds: 10
      unreachableStrategy: disabled
      upgradeStrategy: {}

pods:
  /shop/pod:
    containers:
      -
        exec: {command: {shell: exec sleep 99999}}
        name: writer
        resources: {cpus: 0.1, mem: 32}
        volumeMounts: [{mountPath: data, name: data}]
      -
        exec: {command: {argv: [sleep, "99999"]}}
        name: reader
        resources: {cpus: 0.1, mem: 32}
        volumeMounts: [{mountPath: data, name: data, readOnly: true}]
    environment: {SHOW: grep -H . data/rows}
    executorResources: {cpus: 0.1, disk: 10, mem: 32}
    labels: {kind: pod}
    networks: [{mode: host}]
    role: services
    scaling: {instances: 1, kind: fixed}
    scheduling:
      backoff: {backoff: 1, backoffFactor: 1.15, maxLaunchDelay: 300}
      killSelection: YOUNGEST_FIRST
      placement: {constraints: [{fieldName: hostname, operator: IS, value: worker.example}]}
      unreachableStrategy: disabled
      upgrade: {minimumHealthCapacity: 0.5}
    secrets: {}
    version: "2027-01-05T14:02:08.090Z"
    volumes: [{name: data, persistent: {size: 16}}]

service groups:
  groups: {/blog: {groups: {}}, /shop: {groups: {}}, /team: {groups: {}}, /wiki: {groups: {}}}

deployments:
  "0d1f96bd-9ea6-463d-8119-cd90857d128b":
    affectedApps: [/shop/unplaced]
    currentStep: 2
    steps:
      - {actions: [{action: StartApplication, app: /shop/unplaced}]}
      - {actions: [{action: ScaleApplication, app: /shop/unplaced}]}
    totalSteps: 2
    version: "2027-01-05T14:02:09.050Z"
  e3dc90b8-1e9e-4428-b618-420b81786e37:
    affectedApps: [/shop/api]
    currentStep: 1
    rollbackVersions: {/shop/api: 1}
    steps: [{actions: [{action: RestartApplication, app: /shop/api, canary: true}]}]
    totalSteps: 1
    version: "2027-01-05T14:02:10.225Z"

virtual IPs:
  api.shop.muster: {id: /shop/api, vip: "10.214.0.10"}
  archive.shop.muster: {id: /shop/archive, vip: "10.214.0.2"}
  db.blog.muster: {id: /blog/db, vip: "10.214.0.14"}
  db.shop.muster: {id: /shop/db, vip: "10.214.0.1"}
  db.wiki.muster: {id: /wiki/db, vip: "10.214.0.15"}
  moved.shop.muster: {id: /shop/moved, vip: "10.214.0.3"}
  pod.shop.muster: {id: /shop/pod, vip: "10.214.0.4"}
  proxy.shop.muster: {id: /shop/proxy, vip: "10.214.0.5"}
  report.team.muster: {id: /team/report, vip: "10.214.0.11"}
  shopweb-vip.marathon.l4lb.thisdcos.directory: {vip: "10.214.0.9"}
  tool.muster: {id: /tool, vip: "10.214.0.12"}
  unplaced.shop.muster: {id: /shop/unplaced, vip: "10.214.0.6"}
  vault.shop.muster: {id: /shop/vault, vip: "10.214.0.7"}
  web.blog.muster: {id: /blog/web, vip: "10.214.0.13"}
  web.shop.muster: {id: /shop/web, vip: "10.214.0.8"}

ingress certificate: "CN=shop.example.org, sha256:9ab307813839d0a254db8632e9aaefe2f2175ecce35444616e2abaae23814736"

volumes:
  /blog/compose/shared: {host: voter1, state: in use}
  /shop/uploads: {host: voter1, state: in use}
  blog_db.instance-84b1def3-ed5d-4eee-acbc-c46b21b540eb:
    agentId: "77c66570-57e9-4f81-83b5-a57c1a9523cb-S0"
    host: voter1
    role: services
    serviceId: /blog/db
    state: in use
    volumes:
      -
        containerPath: volumes
        persistenceId: "blog_db#volumes#84b1def3-ed5d-4eee-acbc-c46b21b540eb"
        runSpecId: /blog/db
        size: 3072
        uuid: "84b1def3-ed5d-4eee-acbc-c46b21b540eb"
  shop_archive.instance-acae6001-fe27-43c0-b042-e714a6067eb1:
    agentId: "77c66570-57e9-4f81-83b5-a57c1a9523cb-S1"
    host: worker.example
    role: services
    serviceId: /shop/archive
    state: spare
    volumes:
      -
        containerPath: data
        persistenceId: "shop_archive#data#acae6001-fe27-43c0-b042-e714a6067eb1"
        runSpecId: /shop/archive
        size: 16
        uuid: acae6001-fe27-43c0-b042-e714a6067eb1
  shop_db.instance-3b8e3a72-bf2f-4703-a716-d966bcb50444:
    agentId: "77c66570-57e9-4f81-83b5-a57c1a9523cb-S0"
    host: voter1
    index: 1
    role: services
    serviceId: /shop/db
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_db#data#3b8e3a72-bf2f-4703-a716-d966bcb50444"
        runSpecId: /shop/db
        size: 16
        uuid: "3b8e3a72-bf2f-4703-a716-d966bcb50444"
  shop_db.instance-6955be1d-e26b-4056-9c05-fa35d504b150:
    agentId: "77c66570-57e9-4f81-83b5-a57c1a9523cb-S0"
    host: voter1
    role: services
    serviceId: /shop/db
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_db#data#6955be1d-e26b-4056-9c05-fa35d504b150"
        runSpecId: /shop/db
        size: 16
        uuid: "6955be1d-e26b-4056-9c05-fa35d504b150"
  shop_moved.instance-1983d27d-079e-4068-bd52-b3d4d56ea43c:
    agentId: "77c66570-57e9-4f81-83b5-a57c1a9523cb-S0"
    host: voter1
    role: services
    serviceId: /shop/moved
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_moved#data#1983d27d-079e-4068-bd52-b3d4d56ea43c"
        runSpecId: /shop/moved
        size: 16
        uuid: "1983d27d-079e-4068-bd52-b3d4d56ea43c"
  shop_moved.instance-3d3bef73-3c0a-4d37-b665-ca6bc1223e74:
    agentId: "77c66570-57e9-4f81-83b5-a57c1a9523cb-S1"
    host: worker.example
    role: services
    serviceId: /shop/moved
    state: retained
    volumes:
      -
        containerPath: data
        persistenceId: "shop_moved#data#3d3bef73-3c0a-4d37-b665-ca6bc1223e74"
        runSpecId: /shop/moved
        size: 16
        uuid: "3d3bef73-3c0a-4d37-b665-ca6bc1223e74"
  shop_pod.instance-acc63d4f-f847-4d41-bff5-8b14db3c9308:
    agentId: "77c66570-57e9-4f81-83b5-a57c1a9523cb-S1"
    host: worker.example
    role: services
    serviceId: /shop/pod
    state: in use
    volumes:
      -
        containerPath: volumes/data
        persistenceId: "shop_pod#volumes_data#acc63d4f-f847-4d41-bff5-8b14db3c9308"
        runSpecId: /shop/pod
        size: 16
        uuid: acc63d4f-f847-4d41-bff5-8b14db3c9308
  wiki_db.instance-5ecdc56b-4a84-46b7-b86f-56216304f605:
    agentId: "77c66570-57e9-4f81-83b5-a57c1a9523cb-S1"
    host: worker.example
    role: services
    serviceId: /wiki/db
    state: in use
    volumes:
      -
        containerPath: volumes
        persistenceId: "wiki_db#volumes#5ecdc56b-4a84-46b7-b86f-56216304f605"
        runSpecId: /wiki/db
        size: 1024
        uuid: "5ecdc56b-4a84-46b7-b86f-56216304f605"

volumes on nodes:
  voter1:
    trash: {}
    volumes:
      "blog_db#volumes#84b1def3-ed5d-4eee-acbc-c46b21b540eb":
        instance_id: blog_db.instance-84b1def3-ed5d-4eee-acbc-c46b21b540eb
        kind: service
        lineage: "0dfd3c485244cac6"
        owner: /blog/db
        role: services
      compose/shared: {kind: group, owner: /blog}
      "shop_db#data#3b8e3a72-bf2f-4703-a716-d966bcb50444":
        instance_id: shop_db.instance-3b8e3a72-bf2f-4703-a716-d966bcb50444
        kind: service
        lineage: "08d81c47d2859377"
        owner: /shop/db
        role: services
      "shop_db#data#6955be1d-e26b-4056-9c05-fa35d504b150":
        instance_id: shop_db.instance-6955be1d-e26b-4056-9c05-fa35d504b150
        kind: service
        lineage: "036a030948213385"
        owner: /shop/db
        role: services
      "shop_moved#data#1983d27d-079e-4068-bd52-b3d4d56ea43c":
        instance_id: shop_moved.instance-1983d27d-079e-4068-bd52-b3d4d56ea43c
        kind: service
        lineage: "0434e3431ea42253"
        owner: /shop/moved
        role: services
      uploads: {kind: group, owner: /shop}
  worker.example:
    trash: {}
    volumes:
      kept: {kind: framework, lineage: "079f076abdd19a75", owner: keeper, role: keeper}
      "shop_archive#data#acae6001-fe27-43c0-b042-e714a6067eb1":
        instance_id: shop_archive.instance-acae6001-fe27-43c0-b042-e714a6067eb1
        kind: service
        lineage: "054d895f316b26a1"
        owner: /shop/archive
        role: services
      "shop_moved#data#3d3bef73-3c0a-4d37-b665-ca6bc1223e74":
        instance_id: shop_moved.instance-3d3bef73-3c0a-4d37-b665-ca6bc1223e74
        kind: service
        lineage: "0daa575ca62d5eaf"
        owner: /shop/moved
        role: services
      "shop_pod#volumes_data#acc63d4f-f847-4d41-bff5-8b14db3c9308":
        instance_id: shop_pod.instance-acc63d4f-f847-4d41-bff5-8b14db3c9308
        kind: service
        lineage: "033e513e7cfd644c"
        owner: /shop/pod
        role: services
      "wiki_db#volumes#5ecdc56b-4a84-46b7-b86f-56216304f605":
        instance_id: wiki_db.instance-5ecdc56b-4a84-46b7-b86f-56216304f605
        kind: service
        lineage: "00ad686180e184c3"
        owner: /wiki/db
        role: services

moves:
  b8f83b4c-53e8-4fc6-b27a-87ea2acf3b48:
    agentId: "77c66570-57e9-4f81-83b5-a57c1a9523cb-S0"
    fromHost: worker.example
    host: voter1
    kind: move
    phase: switched
    retainedInstanceId: shop_moved.instance-3d3bef73-3c0a-4d37-b665-ca6bc1223e74
    serviceId: /shop/moved
    startedAt: "2027-01-05T14:02:01.151075632Z"
    stoppedAt: "2027-01-05T14:02:01.313176542Z"
    switchedAt: "2027-01-05T14:02:01.356198197Z"

backups:
  - {serviceId: /shop/db}
  - {index: 1, serviceId: /shop/db}

csi:
  disk: {capability: {accessMode: SINGLE_NODE_WRITER}, id: vol-1, plugin: ebs}

jobs:
  blog.seed:
    activeRuns: {}
    history:
      lastSuccessAt: "2027-01-05T14:02:12.867+0000"
      successCount: 1
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:02:12.642+0000"
          finishedAt: "2027-01-05T14:02:12.867+0000"
          id: "20270105140212TiRdt"
          items: {succeeded: 1, total: 1}
          tasks: [blog.seed_20270105140212TiRdt.5b8cf9a7ffcb4974bb74fa2fae3fd1e6]
    labels:
      muster.compose.digest: "4a079c35d5523d30"
      muster.compose.node: voter1
      muster.compose.project: blog
      muster.compose.reach: cluster
      muster.compose.service: seed
      muster.compose.volumes: shared=shared
    run:
      args: [sh, "-c", "echo seeded >>/shared/seed"]
      cpus: 0.05
      docker:
        image: "box:1"
        parameters:
          - {key: add-host, value: seed=container-address}
          - {key: sysctl, value: net.ipv4.ip_unprivileged_port_start=0}
      maxLaunchDelay: 3600
      mem: 64
      networks: [{mode: container, name: muster}]
      omitHostVariables: true
      placement:
        constraints:
          - {attribute: hostname, operator: IS, value: voter1}
          - {attribute: hostname, operator: IS, value: voter1}
      resourceLimits: {cpus: unlimited, mem: unlimited}
      restart: {policy: NEVER}
      taskKillGracePeriodSeconds: 10
      volumes:
        - {containerPath: /bin, hostPath: /var/lib/programs, mode: RO}
        - {containerPath: /shared, groupVolume: compose/shared, initialize: image, mode: RW}
  shop.broken:
    activeRuns: {}
    history:
      failedFinishedRuns:
        -
          createdAt: "2027-01-05T14:02:12.315+0000"
          exitCode: 3
          finishedAt: "2027-01-05T14:02:12.393+0000"
          id: "20270105140212nsbQe"
          items: {failed: [0], total: 1}
          message: "task failed on voter1: Command exited with status 3"
          tasks: [shop.broken_20270105140212nsbQe.f284afa6fdf64901bd38b78e82d004a1]
      failureCount: 1
      lastFailureAt: "2027-01-05T14:02:12.393+0000"
    labels: {}
    run: {cmd: "echo no such table >&2; exit 3", cpus: 0.1, maxLaunchDelay: 3600, mem: 32, restart: {policy: NEVER}}
  shop.extract:
    activeRuns: {}
    history:
      lastSuccessAt: "2027-01-05T14:02:11.626+0000"
      successCount: 2
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:02:11.548+0000"
          finishedAt: "2027-01-05T14:02:11.626+0000"
          id: "20270105140211ZAC3V"
          items: {succeeded: 2, total: 2}
          parameters: {DAY: today}
          tasks:
            - shop.extract_20270105140211ZAC3V.e4db2d2552954e5db458c22396f1a1f2
            - shop.extract_20270105140211ZAC3V.6f1faac4b6b749f58d1a06c412ba012d
        -
          createdAt: "2027-01-05T14:02:10.756+0000"
          finishedAt: "2027-01-05T14:02:10.847+0000"
          id: "20270105140210Ug5PU"
          items: {succeeded: 2, total: 2}
          parameters: {DAY: today}
          tasks:
            - shop.extract_20270105140210Ug5PU.23410abff00442fe9c6ebd500c95b578
            - shop.extract_20270105140210Ug5PU.30c05c61c75346c888856e5efb85e010
    labels: {team: shop}
    run:
      cmd: "echo extracted >$MESOS_SANDBOX/part-1"
      count: 2
      cpus: 0.1
      maxLaunchDelay: 3600
      mem: 32
      parameters: {DAY: {default: today}}
      restart: {activeDeadlineSeconds: 600, policy: ON_FAILURE}
    schedules:
      -
        concurrencyPolicy: FORBID
        cron: "30 2 29 2 *"
        enabled: true
        id: leap-day
        startingDeadlineSeconds: 60
        timezone: Europe/Oslo
  shop.report:
    activeRuns: {}
    dependencies: [{id: shop.extract}]
    history:
      lastSuccessAt: "2027-01-05T14:02:11.675+0000"
      successCount: 2
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:02:11.626+0000"
          finishedAt: "2027-01-05T14:02:11.675+0000"
          id: "20270105140211eVHum"
          items: {succeeded: 1, total: 1}
          tasks: [shop.report_20270105140211eVHum.fe148fdda1f94f4487d04a770c280241]
        -
          createdAt: "2027-01-05T14:02:10.847+0000"
          finishedAt: "2027-01-05T14:02:10.897+0000"
          id: "20270105140210lhJU3"
          items: {succeeded: 1, total: 1}
          tasks: [shop.report_20270105140210lhJU3.8fcbaff40e15465ea2d020736642ae80]
    labels: {}
    run: {cmd: "true", cpus: 0.1, maxLaunchDelay: 3600, mem: 32, restart: {policy: NEVER}}
  shop.waiting:
    activeRuns:
      "20270105140211WEHW4": {createdAt: "2027-01-05T14:02:11.504+0000", status: INITIAL}
      "20270105140212qgmNk": {createdAt: "2027-01-05T14:02:12.257+0000", status: INITIAL}
    history: {}
    labels: {}
    run:
      cmd: "true"
      cpus: 0.1
      maxLaunchDelay: 3600
      mem: 32
      placement: {constraints: [{attribute: hostname, operator: EQ, value: absent}]}
      restart: {policy: NEVER}

job versions:
  blog.seed: {history: [{createdAt: "2027-01-05T14:02:12.630+0000", number: 1, stable: true}]}
  shop.broken: {history: [{createdAt: "2027-01-05T14:02:10.670+0000", number: 1}]}
  shop.extract:
    history:
      -
        changed: [run.cmd, run.count, run.parameters, run.restart, description, labels, schedules]
        createdAt: "2027-01-05T14:02:10.565+0000"
        number: 2
        stable: true
      - {createdAt: "2027-01-05T14:02:10.488+0000", number: 1}
  shop.report: {history: [{createdAt: "2027-01-05T14:02:10.623+0000", number: 1, stable: true}]}
  shop.waiting: {history: [{createdAt: "2027-01-05T14:02:10.711+0000", number: 1}]}

webhooks:

silences:

task failures:

snapshot schedule:

audit:
  "2027-01-05T14:01:43.879425892Z": POST /muster/v1/users 200 alice role=admin
  "2027-01-05T14:01:44.306677328Z": alice POST /muster/v1/users 200 ann role=deployer
  "2027-01-05T14:01:44.49967111Z": alice POST /muster/v1/users 200 bob role=deployer group=/team
  "2027-01-05T14:01:44.654997934Z": alice POST /muster/v1/users 200 carol role=viewer
  "2027-01-05T14:01:44.708930782Z": alice POST /muster/v1/users 200 dave role=deployer
  "2027-01-05T14:01:44.76566711Z": alice DELETE /muster/v1/users/dave 200
  "2027-01-05T14:01:44.821149048Z": alice POST /muster/v1/users/alice/tokens 200
  "2027-01-05T14:01:44.870593541Z": alice POST /muster/v1/tokens 200 role=worker
  "2027-01-05T14:01:44.948975073Z": alice POST /muster/v1/tokens 200 role=any
  "2027-01-05T14:01:44.996842182Z": alice DELETE /muster/v1/tokens/04a7bd6d 200
  "2027-01-05T14:01:45.050838639Z": alice POST /maintenance/schedule 200
  "2027-01-05T14:01:45.09076143Z": alice POST /machine/down 200
  "2027-01-05T14:01:45.211217764Z": "alice DELETE /muster/v1/members/12D3KooWLNUdqdZoRdzhjctXKP6gN3jCxPjBg7NqbG1pfH2WBSqA?force=yes 200"
  "2027-01-05T14:01:45.268437076Z": alice UPDATE_QUOTA 200 keeper
  "2027-01-05T14:01:45.309494703Z": alice UPDATE_WEIGHTS 200 keeper
  "2027-01-05T14:01:45.355563945Z": alice SUBSCRIBE 200 finished@voter1
  "2027-01-05T14:01:45.489566737Z": alice TEARDOWN 202 77c66570-57e9-4f81-83b5-a57c1a9523cb-0000
  "2027-01-05T14:01:45.576451913Z": alice RESERVE_RESOURCES 202 77c66570-57e9-4f81-83b5-a57c1a9523cb-S1 keeper
  "2027-01-05T14:01:45.625428029Z": alice CREATE_VOLUMES 202 77c66570-57e9-4f81-83b5-a57c1a9523cb-S1 keeper
  "2027-01-05T14:01:45.689050622Z": alice SUBSCRIBE 200 keeper
  "2027-01-05T14:01:57.350208745Z": alice PUT /muster/v1/users/ann 200 role=deployer group=/team
  "2027-01-05T14:01:57.5791429Z": alice PUT /muster/v1/secrets/shop/password 200
  "2027-01-05T14:01:57.676092163Z": alice PUT /muster/v1/secrets/shop/password 200
  "2027-01-05T14:01:57.739678769Z": alice PUT /muster/v1/secrets/spark-password 200
  "2027-01-05T14:01:57.790359637Z": alice PUT /muster/v1/secrets/s3 200
  "2027-01-05T14:01:57.887606547Z": alice PUT /muster/v1/secrets/shop/backup-key 200
  "2027-01-05T14:01:57.943023985Z": alice PUT /muster/v1/configs/shop/site 200
  "2027-01-05T14:01:58.000172685Z": alice PUT /muster/v1/configs/shop/site 200
  "2027-01-05T14:01:58.134216764Z": "alice POST /muster/v1/images/push?name=index.docker.io/library/box:1 200"
  "2027-01-05T14:01:58.359916483Z": "alice POST /muster/v1/images/push?name=index.docker.io/library/database:1 200"
  "2027-01-05T14:01:58.587439886Z": "alice POST /muster/v1/images/push?name=index.docker.io/team/tool:1 200"
  "2027-01-05T14:01:58.750574512Z": "alice PUT /v2/apps?force=true 200 /shop/db"
  "2027-01-05T14:01:59.28695516Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 6ab82438-1aa8-43ec-adc6-f8d2b9416e00 7dbbbfcb-4be9-4c5a-81bd-eb97acbcf06d
  "2027-01-05T14:01:59.318960926Z": alice ATTACH_CONTAINER_INPUT 400 6ab82438-1aa8-43ec-adc6-f8d2b9416e00 7dbbbfcb-4be9-4c5a-81bd-eb97acbcf06d
  "2027-01-05T14:01:59.367134308Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 7d669915-fb1b-49bd-b445-658da80690a0 a2712a01-5e9a-4f75-889c-96e7e24a3b02
  "2027-01-05T14:01:59.384026872Z": alice ATTACH_CONTAINER_INPUT 400 7d669915-fb1b-49bd-b445-658da80690a0 a2712a01-5e9a-4f75-889c-96e7e24a3b02
  "2027-01-05T14:01:59.44812157Z": "alice PUT /v2/apps?force=true 200 /shop/db"
  "2027-01-05T14:01:59.499148215Z": "alice PUT /v2/apps?force=true 200 /shop/archive"
  "2027-01-05T14:02:00.014996664Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 fa3171ce-93f0-41f0-ae71-3c233bd2b88b eceb0c9c-43b7-4b7a-af38-6c80a0067be0
  "2027-01-05T14:02:00.05084242Z": alice ATTACH_CONTAINER_INPUT 404 fa3171ce-93f0-41f0-ae71-3c233bd2b88b eceb0c9c-43b7-4b7a-af38-6c80a0067be0
  "2027-01-05T14:02:00.106184377Z": "alice PUT /v2/apps/shop/archive?force=true 200"
  "2027-01-05T14:02:00.471584507Z": "alice PUT /v2/apps?force=true 200 /shop/moved"
  "2027-01-05T14:02:01.013213453Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 9042072d-6d6e-4c1f-b695-372b2487625c 13f8942d-bf03-4877-ab07-25b592b408ef
  "2027-01-05T14:02:01.043690917Z": alice ATTACH_CONTAINER_INPUT 400 9042072d-6d6e-4c1f-b695-372b2487625c 13f8942d-bf03-4877-ab07-25b592b408ef
  "2027-01-05T14:02:01.098947544Z": "alice PUT /v2/apps?force=true 200 /shop/moved"
  "2027-01-05T14:02:01.150938445Z": alice POST /v2/moves 200 /shop/moved
  "2027-01-05T14:02:01.763974232Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 01995ce1-8251-46ee-bb68-4f4f6e56983f a50a1e5c-0fc9-433e-9bdb-dd9917fbecef
  "2027-01-05T14:02:01.787308309Z": alice ATTACH_CONTAINER_INPUT 400 01995ce1-8251-46ee-bb68-4f4f6e56983f a50a1e5c-0fc9-433e-9bdb-dd9917fbecef
  "2027-01-05T14:02:08.090603692Z": "alice PUT /v2/apps?force=true 200 /shop/pod"
  "2027-01-05T14:02:08.587015251Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 7c7cf4e1-32aa-4cd8-b8e2-f350247b1bf7 28773703-851b-432e-bbde-11cf2256aa1c 89325de3-1ed2-4bbb-a0ad-4ba68be47126
  "2027-01-05T14:02:08.611951609Z": alice ATTACH_CONTAINER_INPUT 400 7c7cf4e1-32aa-4cd8-b8e2-f350247b1bf7 28773703-851b-432e-bbde-11cf2256aa1c 89325de3-1ed2-4bbb-a0ad-4ba68be47126
  "2027-01-05T14:02:08.669256371Z": "alice PUT /v2/apps?force=true 200 /shop/proxy"
  "2027-01-05T14:02:09.049888144Z": alice POST /v2/apps 201 /shop/unplaced
  "2027-01-05T14:02:09.101024425Z": "alice PUT /v2/apps?force=true 200 /shop/vault"
  "2027-01-05T14:02:09.473263823Z": "alice PUT /v2/apps?force=true 200 /shop/web"
  "2027-01-05T14:02:09.998401977Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 b7b1e9bb-2ab9-4c30-9124-a0c94d05ef79 9cf26caf-0799-4faa-8f8b-78b8959f5f86
  "2027-01-05T14:02:10.028114198Z": alice ATTACH_CONTAINER_INPUT 404 b7b1e9bb-2ab9-4c30-9124-a0c94d05ef79 9cf26caf-0799-4faa-8f8b-78b8959f5f86
  "2027-01-05T14:02:10.074892488Z": "alice PUT /v2/apps?force=true 200 /shop/api"
  "2027-01-05T14:02:10.224989128Z": "alice PUT /v2/apps?force=true 200 /shop/api"
  "2027-01-05T14:02:10.36770167Z": "ann PUT /v2/apps?force=true 200 /team/report"
  "2027-01-05T14:02:10.427038617Z": "alice PUT /v2/apps?force=true 200 /tool"
  "2027-01-05T14:02:10.488556079Z": alice POST /v0/scheduled-jobs 201 shop.extract
  "2027-01-05T14:02:10.56434205Z": alice POST /v0/scheduled-jobs 409 shop.extract
  "2027-01-05T14:02:10.565657824Z": alice PUT /v0/scheduled-jobs/shop.extract 200 shop.extract
  "2027-01-05T14:02:10.623658991Z": alice POST /v0/scheduled-jobs 201 shop.report
  "2027-01-05T14:02:10.670525375Z": alice POST /v0/scheduled-jobs 201 shop.broken
  "2027-01-05T14:02:10.711533109Z": alice POST /v0/scheduled-jobs 201 shop.waiting
  "2027-01-05T14:02:10.756656399Z": alice POST /v1/jobs/shop.extract/runs 201
  "2027-01-05T14:02:11.504552203Z": alice POST /v1/jobs/shop.waiting/runs 201
  "2027-01-05T14:02:11.54840765Z": alice POST /v1/jobs/shop.extract/runs 201
  "2027-01-05T14:02:12.257376977Z": alice POST /v1/jobs/shop.waiting/runs 201
  "2027-01-05T14:02:12.315264801Z": alice POST /v1/jobs/shop.broken/runs 201
  "2027-01-05T14:02:12.474196035Z": alice POST /muster/v1/csi/volumes 200 vol-1 disk
  "2027-01-05T14:02:12.593834267Z": alice PUT /muster/v1/configs/blog/bind.site.conf 200
  "2027-01-05T14:02:12.596152338Z": alice PUT /muster/v1/secrets/blog/password 200
  "2027-01-05T14:02:12.608936659Z": "alice PUT /v2/apps?force=true 200 /blog/db /blog/web"
  "2027-01-05T14:02:12.629131767Z": alice DELETE /v1/jobs/blog.seed 404
  "2027-01-05T14:02:12.630748074Z": alice POST /v0/scheduled-jobs 201 blog.seed
  "2027-01-05T14:02:12.642849366Z": alice POST /v1/jobs/blog.seed/runs 201
  "2027-01-05T14:02:12.962843054Z": "alice PUT /v2/apps?force=true 200 /blog/db"
  "2027-01-05T14:02:16.547025426Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 d9f47c06-3429-4928-b240-63a2836d3589 0c92b059-e61b-4a0f-b10c-ff1bd8b8c44c
  "2027-01-05T14:02:16.563818153Z": alice ATTACH_CONTAINER_INPUT 404 d9f47c06-3429-4928-b240-63a2836d3589 0c92b059-e61b-4a0f-b10c-ff1bd8b8c44c
  "2027-01-05T14:02:16.62163284Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 8225bc7e-c855-4d69-99fc-a65309b4e36f 0c92b059-e61b-4a0f-b10c-ff1bd8b8c44c
  "2027-01-05T14:02:16.646374563Z": alice ATTACH_CONTAINER_INPUT 400 8225bc7e-c855-4d69-99fc-a65309b4e36f 0c92b059-e61b-4a0f-b10c-ff1bd8b8c44c
  "2027-01-05T14:02:16.71216732Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 c3c0255a-a821-4f87-8800-ce4f9dca807b 0c92b059-e61b-4a0f-b10c-ff1bd8b8c44c
  "2027-01-05T14:02:16.728439082Z": alice ATTACH_CONTAINER_INPUT 500 c3c0255a-a821-4f87-8800-ce4f9dca807b 0c92b059-e61b-4a0f-b10c-ff1bd8b8c44c
  "2027-01-05T14:02:16.791536662Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 9a2f9184-4fbc-43ef-af0c-797f9b7857c7 0c92b059-e61b-4a0f-b10c-ff1bd8b8c44c
  "2027-01-05T14:02:16.822078076Z": alice ATTACH_CONTAINER_INPUT 400 9a2f9184-4fbc-43ef-af0c-797f9b7857c7 0c92b059-e61b-4a0f-b10c-ff1bd8b8c44c
  "2027-01-05T14:02:16.901749403Z": "alice PUT /v2/apps?force=true 200 /wiki/db"
  "2027-01-05T14:02:20.448809296Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 3279b2bf-92cb-4b9e-a204-ef195c6c1191 ea1ca9ab-d65d-4f1b-94cc-634c8ee337c1
  "2027-01-05T14:02:20.483336645Z": alice ATTACH_CONTAINER_INPUT 400 3279b2bf-92cb-4b9e-a204-ef195c6c1191 ea1ca9ab-d65d-4f1b-94cc-634c8ee337c1
  "2027-01-05T14:02:20.549349254Z": alice POST /v2/backups 200 /shop/db
  "2027-01-05T14:02:20.659669957Z": alice POST /v2/backups 200 /shop/db
  "2027-01-05T14:02:20.737501358Z": alice POST /muster/v1/secrets-key/export 200
  "2027-01-05T14:02:20.839572072Z": alice GET /muster/v1/registry 200
  "2027-01-05T14:02:20.904943691Z": alice GET /muster/v1/registry 200

ports:
  voter1: {tcp 443: open, tcp 5055: open, tcp 80: open, tcp 8080: open, tcp 8081: open, udp 5055: open, udp 5353: open}
  worker.example: {tcp 5055: open, tcp 8081: open, udp 5055: open, udp 5353: open}
