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
  ledger.shop on worker.example: ["data/rows:written by task 1 of ledger.shop"]
  moved.shop on voter1:
    - "data/rows-after-move:written by task 1 of moved.shop"
    - "data/rows:written by task 1 of moved.shop"
  proxy.shop on worker.example: ["password:file-password"]
  reader on worker.example: ["data/rows:written by task 1 of writer"]
  vault.shop on voter1:
    - PASSWORD=second-password PROFILE_PASSWORD=profile-password
    - "first:first-password"
    - "s3:AWS_ACCESS_KEY_ID=id"
    - "s3:AWS_ENDPOINT_URL=http://127.0.0.1:9000"
    - "s3:AWS_SECRET_ACCESS_KEY=key"
    - "site/css/site.css:body {}"
    - "site/index.html:second page"
  vault.shop on worker.example:
    - PASSWORD=second-password PROFILE_PASSWORD=profile-password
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
    agent_id: ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S0
    hostname: voter1
    peer: "12D3KooWNk1kxKBYLYFUF3xcCsj6pv7ePEvSiEkWKSn5yjBgXifW"
    zone: north/
  worker.example:
    agent_id: ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S1
    confined: true
    hostname: worker.example
    peer: "12D3KooWMUkHCHKE7fUaD14kwdPRV9eLTA6JXmpf4ogKQYQ8dT39"
    zone: north/b

assignments:
  voter1: {peer: "12D3KooWNk1kxKBYLYFUF3xcCsj6pv7ePEvSiEkWKSn5yjBgXifW", pool: default}
  worker.example: {labels: {city: bergen}, peer: "12D3KooWMUkHCHKE7fUaD14kwdPRV9eLTA6JXmpf4ogKQYQ8dT39", pool: default}

agents:
  voter1:
    attributes: {muster.privileged_roles: kubernetes, rack: voter1}
    domain: {fault_domain: {region: {name: north}, zone: {}}}
    id: ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S0
    reserved_resources: {services: {cpus: 0.35, disk: 3136, mem: 160}}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}
  worker.example:
    attributes:
      city: bergen
      muster.confined: "true"
      muster.node_role: worker
      muster.privileged_roles: kubernetes
      rack: worker.example
    domain: {fault_domain: {region: {name: north}, zone: {name: b}}}
    id: ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S1
    reserved_resources: {keeper: {cpus: 0.5, disk: 16, mem: 64}, services: {cpus: 0.55, disk: 2122, mem: 224}}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}

settings:
  voter1: {executor_environment_variables: "<redacted>", gc_delay: "2d", region: north}
  worker.example: {executor_environment_variables: "<redacted>", gc_delay: "2d", region: north, role: worker, zone: b}

flags:
  ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S0:
    agent_api: "127.0.0.1:5051"
    api: "[::]:5050"
    container_ipv6: "true"
    docker_user_rules: "true"
    hostname: voter1
    port_forwarding: auto
  ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S1:
    agent_api: "127.0.0.1:5051"
    api: "127.0.0.1:5050"
    container_ipv6: "true"
    docker_user_rules: "true"
    hostname: worker.example
    port_forwarding: auto

profiles:
  passwords: {values: {executor_environment_variables: "<redacted>", gc_delay: "2d"}}
  shops: {selector: {pools: [shops]}, values: {image_download_rate: "2MB"}}

rollouts:
  reboot: {state: none}
  restart: {state: none}
  settings: {state: complete}
  upgrade: {state: none}

ca:
  fingerprint: a65032ca9c1795b3

join tokens:
  "2f504503": {created: "2027-01-05T14:10:07.11328848Z", labels: {city: oslo}, pool: shops, role: worker, uses: 1}
  "994c4ad0": {created: "2027-01-05T14:10:06.733173484Z", role: worker, uses: 3}

users:
  alice:
    created: "2027-01-05T14:10:04.933Z"
    role: admin
    tokens:
      - {created: "2027-01-05T14:10:04.933Z", id: xsdcsra7}
      - {created: "2027-01-05T14:10:06.679Z", description: spare, id: "6oinetda"}
  ann:
    created: "2027-01-05T14:10:06.163Z"
    group: /team
    role: deployer
    tokens: [{created: "2027-01-05T14:10:06.163Z", description: laptop, id: abmtlznd}]
  bob:
    created: "2027-01-05T14:10:06.361Z"
    group: /team
    role: deployer
    tokens: [{created: "2027-01-05T14:10:06.361Z", expires: "2125-07-30T14:10:06.361Z", id: wx7oyru2}]
  carol:
    created: "2027-01-05T14:10:06.498Z"
    role: viewer
    tokens: [{created: "2027-01-05T14:10:06.498Z", id: m545aghq}]
  erin:
    addedBy: alice
    created: "2027-01-05T14:11:07.668Z"
    group: /team
    role: deployer
    tokens: [{created: "2027-01-05T14:11:07.668Z", id: b5m7ci2m, issuer: alice}]

logins:
  admin: {name: alice, role: admin}
  ann: {group: /team, name: ann, role: deployer}
  bob: {group: /team, name: bob, role: deployer}
  erin: {group: /team, name: erin, role: deployer}

credentials:
  "6oinetda": {holder: alice, kind: api-token}
  abmtlznd: {holder: ann, kind: api-token}
  alice: {holder: alice, kind: admin}
  b5m7ci2m: {holder: erin, issuer: alice, kind: api-token}
  m545aghq: {holder: carol, kind: api-token}
  ops: {holder: "127.0.0.1:9000", kind: webhook}
  worker.example: {holder: worker, kind: node}
  wx7oyru2: {expires: "2125-07-30T14:10:06.361Z", holder: bob, kind: api-token}
  xsdcsra7: {holder: alice, kind: api-token}

token policy:
  maxTtlSeconds: 259200000

single sign-on:

group settings:
  /team: {allow: [no-image], isolated: true, quota: {cpus: 2, mem: 1024}}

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
  completed: {f1826bc0-9e28-407e-88f1-2a99a95d8810-0000: {name: finished@voter1, principal: alice, roles: ["*"]}}
  current:
    f1826bc0-9e28-407e-88f1-2a99a95d8810-0001: {name: keeper, principal: alice, roles: [keeper]}
    f1826bc0-9e28-407e-88f1-2a99a95d8810-0002: {name: marathon, principal: "muster:services"}
    f1826bc0-9e28-407e-88f1-2a99a95d8810-0003: {name: metronome, principal: "muster:services"}
    f1826bc0-9e28-407e-88f1-2a99a95d8810-0004: {name: kubernetes-kubernetes, principal: "muster:services"}

variables:
  admin: {name: offset, size: 19, value: stored by the admin, version: fbd77acf-c06e-4494-9b30-ca5f2eeb3d43}
  ann: {name: offset, size: 13, value: stored by ann, version: fcd43532-451e-4ca5-88ad-15e259ac643e}
  bob: {name: offset, size: 14, value: stored by erin, version: "3fedcc02-b7c4-43b3-8aff-056cb9fb9293"}
  erin: {name: offset, size: 14, value: stored by erin, version: "3fedcc02-b7c4-43b3-8aff-056cb9fb9293"}

secrets:
  /blog/password:
    kind: secret
    scope: {group: /blog}
    version: 1
    versions: [{created: "2027-01-05T14:10:37Z", version: 1}]
  /kubernetes/kubernetes/ca: {}
  /kubernetes/kubernetes/encryption-config: {}
  /kubernetes/kubernetes/etcd-ca: {}
  /kubernetes/kubernetes/front-proxy-ca: {}
  /kubernetes/kubernetes/service-account-key: {}
  /s3: {kind: secret, scope: {group: /}, version: 1, versions: [{created: "2027-01-05T14:10:27Z", version: 1}]}
  /shop/backup-key:
    kind: secret
    scope: {group: /shop}
    version: 1
    versions: [{created: "2027-01-05T14:10:27Z", version: 1}]
  /shop/password:
    kind: secret
    scope: {group: /shop}
    version: 2
    versions: [{created: "2027-01-05T14:10:27Z", version: 1}, {created: "2027-01-05T14:10:27Z", version: 2}]
  /spark-password:
    kind: secret
    scope: {role: spark}
    version: 1
    versions: [{created: "2027-01-05T14:10:27Z", version: 1}]

configs:
  /blog/bind.site.conf:
    files: [{data: "site = blog\n", mode: 420}]
    kind: config
    name: /blog/bind.site.conf
    scope: {group: /blog}
    version: 1
    versions: [{created: "2027-01-05T14:10:37Z", size: 12, version: 1}]
  /blog/compose/volumes:
    files:
      -
        data: "{\n  \"format\": 1,\n  \"volumes\": [\n    {\n      \"path\": \"compose/shared\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"volume\",\n          \"name\": \"blog_shared\"\n        }\n      ],\n      \"scope\": \"shared\",\n      \"node\": \"voter1\"\n    },\n    {\n      \"service\": \"/blog/db\",\n      \"path\": \"own\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"volume\",\n          \"name\": \"blog_own\"\n        }\n      ],\n      \"scope\": \"instance\"\n    },\n    {\n      \"service\": \"/blog/db\",\n      \"path\": \"bind.bind\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"bind mount\",\n          \"name\": \"bind\"\n        }\n      ],\n      \"scope\": \"instance\",\n      \"localPath\": \"/var/lib/shared/projects/blog/bind\"\n    },\n    {\n      \"service\": \"/blog/db\",\n      \"path\": \"anonymous.anonymous\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"anonymous volume\",\n          \"name\": \"db:/anonymous\"\n        }\n      ],\n      \"scope\": \"instance\"\n    }\n  ]\n}"
    kind: config
    name: /blog/compose/volumes
    scope: {group: /blog/compose}
    version: 1
    versions: [{created: "2027-01-05T14:10:37Z", size: 1013, version: 1}]
  /shop/site:
    files: [{data: "body {}\n", path: css/site.css}, {data: "second page\n", path: index.html}]
    kind: config
    name: /shop/site
    scope: {group: /shop}
    version: 2
    versions:
      - {created: "2027-01-05T14:10:27Z", size: 19, tree: true, version: 1}
      - {created: "2027-01-05T14:10:27Z", size: 20, tree: true, version: 2}
  /wiki/compose/volumes:
    files:
      -
        data: "{\n  \"format\": 1,\n  \"volumes\": [\n    {\n      \"service\": \"/wiki/db\",\n      \"path\": \"own\",\n      \"project\": \"wiki\",\n      \"sources\": [\n        {\n          \"kind\": \"volume\",\n          \"name\": \"wiki_own\"\n        }\n      ],\n      \"scope\": \"instance\"\n    },\n    {\n      \"service\": \"/wiki/db\",\n      \"path\": \"anonymous.image\",\n      \"project\": \"wiki\",\n      \"sources\": [\n        {\n          \"kind\": \"anonymous volume\",\n          \"name\": \"db:/image\"\n        }\n      ],\n      \"scope\": \"instance\"\n    }\n  ]\n}"
    kind: config
    name: /wiki/compose/volumes
    scope: {group: /wiki/compose}
    version: 1
    versions: [{created: "2027-01-05T14:10:42Z", size: 497, version: 1}]

first config:
  files: [{data: "body {}\n", path: css/site.css}, {data: "first page\n", path: index.html}]
  kind: config
  name: /shop/site
  scope: {group: /shop}
  version: 2
  versions:
    - {created: "2027-01-05T14:10:27Z", size: 19, tree: true, version: 1}
    - {created: "2027-01-05T14:10:27Z", size: 20, tree: true, version: 2}

images:
  "index.docker.io/library/box:1":
    blobs:
      - {digest: "sha256:a9dd8933081455aecff91e722188d427d26adb233c1cd739dd0d11fa0684a041", scope: pushed, size: 423}
      - {digest: "sha256:0dbba9bfcb5afbf4dc5a3b12091ce802c1309b1a8d82afc9c3b7a1c2197f4a9f", scope: pushed, size: 248}
      - {digest: "sha256:19231410e996d7449508ed094ac27fc173d992d2594da5f875a7a3735da93f15", scope: pushed, size: 192}
    id: "sha256:0dbba9bfcb5afbf4dc5a3b12091ce802c1309b1a8d82afc9c3b7a1c2197f4a9f"
    platform: linux/amd64
    pushed: "2027-01-05T14:10:27.993842738Z"
    size: 863
  "index.docker.io/library/database:1":
    blobs:
      - {digest: "sha256:fc2f073174fc7a51979051e85335eb10b7a168a0cb581f5ad18ded1ebdc0763d", scope: pushed, size: 423}
      - {digest: "sha256:f125a69454ec12e21e0b3b03a8dc61edd6f735cc975ffd102cde55926ad560ac", scope: pushed, size: 291}
      - {digest: "sha256:e10cbfa3bcf4fffae0418312dc6f8ff3c6108f8f591786abcea3bf5da4744b57", scope: pushed, size: 194}
    id: "sha256:f125a69454ec12e21e0b3b03a8dc61edd6f735cc975ffd102cde55926ad560ac"
    platform: linux/amd64
    pushed: "2027-01-05T14:10:28.151568775Z"
    size: 908
  "index.docker.io/team/tool:1":
    blobs:
      - {digest: "sha256:816975d40e398bf371098c23a522c97bda6bf7d410a90ca57c01d989ecf086e3", scope: pushed, size: 423}
      - {digest: "sha256:506cbd37c8a96868a8282aa8de1f192ba8f6109f7fbe3dc12ee4dd6a4bf58aed", scope: pushed, size: 248}
      - {digest: "sha256:e4ec085365f5b8bbdb0d886da71ad337f38c5cf8b7742f008c49e913e663a61b", scope: pushed, size: 193}
    id: "sha256:506cbd37c8a96868a8282aa8de1f192ba8f6109f7fbe3dc12ee4dd6a4bf58aed"
    platform: linux/amd64
    pushed: "2027-01-05T14:10:28.267023021Z"
    size: 864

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
          - {key: env, value: USER}
          - {key: add-host, value: db=container-address}
          - {key: sysctl, value: net.ipv4.ip_unprivileged_port_start=0}
          - {key: hostname, value: "blog-db-{{.Task.Slot}}"}
          - {key: security-opt, value: no-new-privileges=false}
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
    images: [{digest: "sha256:a9dd8933081455aecff91e722188d427d26adb233c1cd739dd0d11fa0684a041", name: "box:1"}]
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.endpoint-mode: vip
      muster.compose.follows: present
      muster.compose.image: "{\"digest\":\"sha256:a9dd8933081455aecff91e722188d427d26adb233c1cd739dd0d11fa0684a041\",\"defaults\":{}}"
      muster.compose.image-volumes: none
      muster.compose.items: "secret:/blog/password"
      muster.compose.networks: blog_back
      muster.compose.node: voter1
      muster.compose.project: blog
      muster.compose.reach: cluster
      muster.compose.revision: "2"
      muster.compose.service: db
      muster.compose.volumes: "own=instance,bind.bind=instance,shared=shared"
    maxLaunchDelaySeconds: 300
    mem: 64
    networks: [{mode: container, name: muster}]
    omitHostVariables: true
    residency: {relaunchEscalationTimeoutSeconds: 3600, taskLostBehavior: WAIT_FOREVER}
    resourceLimits: {cpus: unlimited, mem: unlimited}
    role: services
    secrets: {password: {mode: "0644", resolvedVersion: 1, source: /blog/password}}
    taskKillGracePeriodSeconds: 10
    unreachableStrategy: disabled
    upgradeStrategy: {}
    version: "2027-01-05T14:10:38.064Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:10:37.906Z", lastScalingAt: "2027-01-05T14:10:38.064Z"}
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
          - {key: env, value: USER}
          - {key: add-host, value: web=container-address}
          - {key: sysctl, value: net.ipv4.ip_unprivileged_port_start=0}
          - {key: hostname, value: "blog-web-{{.Task.Slot}}"}
          - {key: security-opt, value: no-new-privileges=false}
      portMappings: [{containerPort: 80, protocol: tcp, servicePort: 10004}]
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
        gracePeriodSeconds: 6
        intervalSeconds: 2
        maxConsecutiveFailures: 2147483647
        protocol: COMMAND
        startIntervalSeconds: 2
        timeoutSeconds: 30
    images: [{digest: "sha256:a9dd8933081455aecff91e722188d427d26adb233c1cd739dd0d11fa0684a041", name: "box:1"}]
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.endpoint-mode: vip
      muster.compose.follows: present
      muster.compose.image: "{\"digest\":\"sha256:a9dd8933081455aecff91e722188d427d26adb233c1cd739dd0d11fa0684a041\",\"defaults\":{}}"
      muster.compose.image-volumes: none
      muster.compose.items: "config:/blog/bind.site.conf"
      muster.compose.networks: "blog_back,blog_default"
      muster.compose.node: voter1
      muster.compose.project: blog
      muster.compose.reach: cluster
      muster.compose.retries: "3"
      muster.compose.revision: "2"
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
    upgradeStrategy: {}
    version: "2027-01-05T14:10:37.906Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:10:37.906Z", lastScalingAt: "2027-01-05T14:10:37.906Z"}
  /kubernetes/kubernetes/api: {}
  /kubernetes/kubernetes/controller-manager: {}
  /kubernetes/kubernetes/etcd: {}
  /kubernetes/kubernetes/scheduler: {}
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
    version: "2027-01-05T14:10:34.799Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:10:34.799Z", lastScalingAt: "2027-01-05T14:10:34.799Z"}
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
    version: "2027-01-05T14:10:29.662Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:10:29.070Z", lastScalingAt: "2027-01-05T14:10:29.662Z"}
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
    version: "2027-01-05T14:10:29.015Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:10:28.315Z", lastScalingAt: "2027-01-05T14:10:28.315Z"}
  /shop/ledger:
    backoffFactor: 1.15
    backoffSeconds: 1
    backup: {keySecret: /shop/backup-key, schedule: "0 4 * * *", to: /var/lib/shared/backups}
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
    residency: {relaunchEscalationTimeoutSeconds: 3600, taskLostBehavior: WAIT_FOREVER}
    role: services
    standby: {constraints: [[hostname, IS, voter1]]}
    unreachableStrategy: disabled
    upgradeStrategy: {minimumHealthCapacity: 0.5}
    version: "2027-01-05T14:11:00.656Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:10:56.893Z", lastScalingAt: "2027-01-05T14:10:56.893Z"}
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
    version: "2027-01-05T14:10:30.602Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:10:30.021Z", lastScalingAt: "2027-01-05T14:10:30.021Z"}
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
    version: "2027-01-05T14:10:33.187Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:10:33.187Z", lastScalingAt: "2027-01-05T14:10:33.187Z"}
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
    version: "2027-01-05T14:10:33.578Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:10:33.578Z", lastScalingAt: "2027-01-05T14:10:33.578Z"}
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
    version: "2027-01-05T14:10:33.648Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:10:33.648Z", lastScalingAt: "2027-01-05T14:10:33.648Z"}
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
    images: [{digest: "sha256:a9dd8933081455aecff91e722188d427d26adb233c1cd739dd0d11fa0684a041", name: "box:1"}]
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
    version: "2027-01-05T14:10:34.033Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:10:34.033Z", lastScalingAt: "2027-01-05T14:10:34.033Z"}
  /team/report:
    backoffFactor: 1.15
    backoffSeconds: 1
    cmd: exec sleep 99999
    container:
      docker: {image: "team/tool:1"}
      portMappings: [{name: default, protocol: tcp, servicePort: 10002}]
      type: DOCKER
    cpus: 0.1
    killSelection: YOUNGEST_FIRST
    labels: {}
    maxLaunchDelaySeconds: 300
    mem: 32
    networks: [{mode: container/bridge}]
    resourceLimits: {cpus: 0.5, mem: 64}
    role: "*"
    unreachableStrategy: {}
    upgradeStrategy: {maximumOverCapacity: 1, minimumHealthCapacity: 1}
    user: nobody
    version: "2027-01-05T14:10:34.971Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:10:34.971Z", lastScalingAt: "2027-01-05T14:10:34.971Z"}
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
    portDefinitions: [{name: default, port: 10003, protocol: tcp}]
    role: "*"
    unreachableStrategy: {}
    upgradeStrategy: {maximumOverCapacity: 1, minimumHealthCapacity: 1}
    version: "2027-01-05T14:10:35.043Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:10:35.043Z", lastScalingAt: "2027-01-05T14:10:35.043Z"}
  /wiki/db:
    args: [sh, "-c", "trap exit TERM; sleep 99999 & wait"]
    backoffFactor: 1.15
    backoffSeconds: 1
    constraints: [[hostname, IS, worker.example]]
    container:
      docker:
        image: "database:1"
        parameters:
          - {key: env, value: USER}
          - {key: add-host, value: db=container-address}
          - {key: sysctl, value: net.ipv4.ip_unprivileged_port_start=0}
          - {key: hostname, value: "wiki-db-{{.Task.Slot}}"}
          - {key: security-opt, value: no-new-privileges=false}
      type: DOCKER
      volumes:
        - {containerPath: volumes, mode: RW, persistent: {size: 2048}}
        - {containerPath: /bin, hostPath: /var/lib/programs, mode: RO}
        - {containerPath: /own, hostPath: volumes/own, initialize: image, mode: RW}
        - {containerPath: /image, hostPath: volumes/anonymous.image, initialize: image, mode: RW}
    cpus: 0.05
    env: {SHOW: grep -H . /own/rows}
    images: [{digest: "sha256:fc2f073174fc7a51979051e85335eb10b7a168a0cb581f5ad18ded1ebdc0763d", name: "database:1"}]
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.endpoint-mode: vip
      muster.compose.image: "{\"digest\":\"sha256:fc2f073174fc7a51979051e85335eb10b7a168a0cb581f5ad18ded1ebdc0763d\",\"defaults\":{}}"
      muster.compose.image-volumes: /image
      muster.compose.project: wiki
      muster.compose.reach: cluster
      muster.compose.revision: "2"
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
    version: "2027-01-05T14:10:42.110Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:10:42.110Z", lastScalingAt: "2027-01-05T14:10:42.110Z"}

service versions:
  /blog/db:
    "2027-01-05T14:10:37.906Z":
      args: [sh, "-c", "trap exit TERM; sleep 99999 & wait"]
      backoffFactor: 1.15
      backoffSeconds: 1
      constraints: [[hostname, IS, voter1], [hostname, IS, voter1]]
      container:
        docker:
          image: "box:1"
          parameters:
            - {key: env, value: USER}
            - {key: add-host, value: db=container-address}
            - {key: sysctl, value: net.ipv4.ip_unprivileged_port_start=0}
            - {key: hostname, value: "blog-db-{{.Task.Slot}}"}
            - {key: security-opt, value: no-new-privileges=false}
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
        muster.compose.image: "{\"digest\":\"sha256:a9dd8933081455aecff91e722188d427d26adb233c1cd739dd0d11fa0684a041\",\"defaults\":{}}"
        muster.compose.image-volumes: none
        muster.compose.items: "secret:/blog/password"
        muster.compose.networks: blog_back
        muster.compose.node: voter1
        muster.compose.project: blog
        muster.compose.reach: cluster
        muster.compose.revision: "2"
        muster.compose.service: db
        muster.compose.volumes: "own=instance,bind.bind=instance,shared=shared"
      maxLaunchDelaySeconds: 300
      mem: 64
      networks: [{mode: container, name: muster}]
      omitHostVariables: true
      resourceLimits: {cpus: unlimited, mem: unlimited}
      role: services
      secrets: {password: {mode: "0644", resolvedVersion: 1, source: /blog/password}}
      taskKillGracePeriodSeconds: 10
      unreachableStrategy: disabled
      upgradeStrategy: {}
    "2027-01-05T14:10:38.064Z": {instances: 1}
  /blog/web:
    "2027-01-05T14:10:37.906Z":
      args: [sh, "-c", "trap exit TERM; sleep 99999 & wait"]
      backoffFactor: 1.15
      backoffSeconds: 1
      configs: {bind.site.conf: {resolvedVersion: 1, source: /blog/bind.site.conf}}
      constraints: [[hostname, IS, voter1], [hostname, IS, voter1]]
      container:
        docker:
          image: "box:1"
          parameters:
            - {key: env, value: USER}
            - {key: add-host, value: web=container-address}
            - {key: sysctl, value: net.ipv4.ip_unprivileged_port_start=0}
            - {key: hostname, value: "blog-web-{{.Task.Slot}}"}
            - {key: security-opt, value: no-new-privileges=false}
        portMappings: [{containerPort: 80, protocol: tcp, servicePort: 10004}]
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
          gracePeriodSeconds: 6
          intervalSeconds: 2
          maxConsecutiveFailures: 2147483647
          protocol: COMMAND
          startIntervalSeconds: 2
          timeoutSeconds: 30
      instances: 1
      killSelection: YOUNGEST_FIRST
      labels:
        muster.compose.endpoint-mode: vip
        muster.compose.image: "{\"digest\":\"sha256:a9dd8933081455aecff91e722188d427d26adb233c1cd739dd0d11fa0684a041\",\"defaults\":{}}"
        muster.compose.image-volumes: none
        muster.compose.items: "config:/blog/bind.site.conf"
        muster.compose.networks: "blog_back,blog_default"
        muster.compose.node: voter1
        muster.compose.project: blog
        muster.compose.reach: cluster
        muster.compose.retries: "3"
        muster.compose.revision: "2"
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
      upgradeStrategy: {}
  /shop/api:
    "2027-01-05T14:10:34.635Z":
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
    "2027-01-05T14:10:34.799Z": {env: {SHOW: echo canary}}
  /shop/archive:
    "2027-01-05T14:10:29.070Z":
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
    "2027-01-05T14:10:29.662Z": {}
  /shop/db:
    "2027-01-05T14:10:28.315Z":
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
    "2027-01-05T14:10:29.015Z":
      backup: {keep: 7, schedule: "0 3 * * *", to: /var/lib/shared/backups}
      labels: {revision: "2"}
  /shop/ledger:
    "2027-01-05T14:10:56.893Z":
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
    "2027-01-05T14:11:00.656Z":
      backup: {keySecret: /shop/backup-key, schedule: "0 4 * * *", to: /var/lib/shared/backups}
      standby: {constraints: [[hostname, IS, voter1]]}
  /shop/moved:
    "2027-01-05T14:10:30.021Z":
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
    "2027-01-05T14:10:30.602Z": {constraints: removed}
  /shop/proxy:
    "2027-01-05T14:10:33.187Z":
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
    "2027-01-05T14:10:33.578Z":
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
    "2027-01-05T14:10:33.648Z":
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
    "2027-01-05T14:10:34.033Z":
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
    "2027-01-05T14:10:34.971Z":
      backoffFactor: 1.15
      backoffSeconds: 1
      cmd: exec sleep 99999
      container:
        docker: {image: "team/tool:1"}
        portMappings: [{name: default, protocol: tcp, servicePort: 10002}]
        type: DOCKER
      cpus: 0.1
      killSelection: YOUNGEST_FIRST
      labels: {}
      maxLaunchDelaySeconds: 300
      mem: 32
      networks: [{mode: container/bridge}]
      resourceLimits: {cpus: 0.5, mem: 64}
      role: "*"
      unreachableStrategy: {}
      upgradeStrategy: {maximumOverCapacity: 1, minimumHealthCapacity: 1}
      user: nobody
  /tool:
    "2027-01-05T14:10:35.043Z":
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
      portDefinitions: [{name: default, port: 10003, protocol: tcp}]
      role: "*"
      unreachableStrategy: {}
      upgradeStrategy: {maximumOverCapacity: 1, minimumHealthCapacity: 1}
  /wiki/db:
    "2027-01-05T14:10:42.110Z":
      args: [sh, "-c", "trap exit TERM; sleep 99999 & wait"]
      backoffFactor: 1.15
      backoffSeconds: 1
      constraints: [[hostname, IS, worker.example]]
      container:
        docker:
          image: "database:1"
          parameters:
            - {key: env, value: USER}
            - {key: add-host, value: db=container-address}
            - {key: sysctl, value: net.ipv4.ip_unprivileged_port_start=0}
            - {key: hostname, value: "wiki-db-{{.Task.Slot}}"}
            - {key: security-opt, value: no-new-privileges=false}
        type: DOCKER
        volumes:
          - {containerPath: volumes, mode: RW, persistent: {size: 2048}}
          - {containerPath: /bin, hostPath: /var/lib/programs, mode: RO}
          - {containerPath: /own, hostPath: volumes/own, initialize: image, mode: RW}
          - {containerPath: /image, hostPath: volumes/anonymous.image, initialize: image, mode: RW}
      cpus: 0.05
      env: {SHOW: grep -H . /own/rows}
      instances: 1
      killSelection: YOUNGEST_FIRST
      labels:
        muster.compose.endpoint-mode: vip
        muster.compose.image: "{\"digest\":\"sha256:fc2f073174fc7a51979051e85335eb10b7a168a0cb581f5ad18ded1ebdc0763d\",\"defaults\":{}}"
        muster.compose.image-volumes: /image
        muster.compose.project: wiki
        muster.compose.reach: cluster
        muster.compose.revision: "2"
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
    version: "2027-01-05T14:10:32.551Z"
    volumes: [{name: data, persistent: {size: 16}}]

service groups:
  groups:
    /blog: {groups: {}}
    /kubernetes: {groups: {/kubernetes/kubernetes: {groups: {}}}}
    /shop: {groups: {}}
    /team: {groups: {}}
    /wiki: {groups: {}}

deployments:
  "5bb7058c-ac1f-4ed9-95f1-e9da0b565489":
    affectedApps: [/shop/api]
    currentStep: 1
    rollbackVersions: {/shop/api: 1}
    steps: [{actions: [{action: RestartApplication, app: /shop/api, canary: true}]}]
    totalSteps: 1
    version: "2027-01-05T14:10:34.799Z"
  db18fe14-61d2-4a94-aae5-c3343304bed6:
    affectedApps: [/shop/unplaced]
    currentStep: 2
    steps:
      - {actions: [{action: StartApplication, app: /shop/unplaced}]}
      - {actions: [{action: ScaleApplication, app: /shop/unplaced}]}
    totalSteps: 2
    version: "2027-01-05T14:10:33.578Z"

virtual IPs:
  api.kubernetes.kubernetes.muster: {id: /kubernetes/kubernetes/api, vip: "10.214.0.19"}
  api.shop.muster: {id: /shop/api, vip: "10.214.0.11"}
  archive.shop.muster: {id: /shop/archive, vip: "10.214.0.2"}
  controller-manager.kubernetes.kubernetes.muster: {id: /kubernetes/kubernetes/controller-manager, vip: "10.214.0.17"}
  db.blog.muster: {id: /blog/db, vip: "10.214.0.14"}
  db.shop.muster: {id: /shop/db, vip: "10.214.0.1"}
  db.wiki.muster: {id: /wiki/db, vip: "10.214.0.16"}
  etcd.kubernetes.kubernetes.muster: {id: /kubernetes/kubernetes/etcd, vip: "10.214.0.20"}
  ledger.shop.muster: {id: /shop/ledger, vip: "10.214.0.21"}
  moved.shop.muster: {id: /shop/moved, vip: "10.214.0.3"}
  pod.shop.muster: {id: /shop/pod, vip: "10.214.0.5"}
  proxy.shop.muster: {id: /shop/proxy, vip: "10.214.0.6"}
  report.team.muster: {id: /team/report, vip: "10.214.0.12"}
  scheduler.kubernetes.kubernetes.muster: {id: /kubernetes/kubernetes/scheduler, vip: "10.214.0.18"}
  shopweb-vip.marathon.l4lb.thisdcos.directory: {vip: "10.214.0.10"}
  tool.muster: {id: /tool, vip: "10.214.0.13"}
  unplaced.shop.muster: {id: /shop/unplaced, vip: "10.214.0.7"}
  vault.shop.muster: {id: /shop/vault, vip: "10.214.0.8"}
  web.blog.muster: {id: /blog/web, vip: "10.214.0.15"}
  web.shop.muster: {id: /shop/web, vip: "10.214.0.9"}

ingress certificate: "CN=shop.example.org, sha256:290df115d0a40e62086dc7f9d18809bd248bb6a52865ea4d66c0618e59e5e1c5"

volumes:
  /blog/compose/shared: {host: voter1, state: in use}
  /shop/uploads: {host: voter1, state: in use}
  blog_db.instance-07741e8e-6027-453e-9266-93db873cafc6:
    agentId: ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S0
    host: voter1
    role: services
    serviceId: /blog/db
    state: in use
    volumes:
      -
        containerPath: volumes
        persistenceId: "blog_db#volumes#07741e8e-6027-453e-9266-93db873cafc6"
        runSpecId: /blog/db
        size: 3072
        uuid: "07741e8e-6027-453e-9266-93db873cafc6"
  shop_archive.instance-d67ee08f-7d2f-4ab9-acd2-a817233bbb19:
    agentId: ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S1
    host: worker.example
    role: services
    serviceId: /shop/archive
    state: spare
    volumes:
      -
        containerPath: data
        persistenceId: "shop_archive#data#d67ee08f-7d2f-4ab9-acd2-a817233bbb19"
        runSpecId: /shop/archive
        size: 16
        uuid: d67ee08f-7d2f-4ab9-acd2-a817233bbb19
  shop_db.instance-0d9a9f93-58a3-4e8e-a109-2b5533d8d347:
    agentId: ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S0
    host: voter1
    role: services
    serviceId: /shop/db
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_db#data#0d9a9f93-58a3-4e8e-a109-2b5533d8d347"
        runSpecId: /shop/db
        size: 16
        uuid: "0d9a9f93-58a3-4e8e-a109-2b5533d8d347"
  shop_db.instance-ef1015ef-d3d3-456c-b93c-2c25c402ee05:
    agentId: ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S0
    host: voter1
    index: 1
    role: services
    serviceId: /shop/db
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_db#data#ef1015ef-d3d3-456c-b93c-2c25c402ee05"
        runSpecId: /shop/db
        size: 16
        uuid: ef1015ef-d3d3-456c-b93c-2c25c402ee05
  shop_ledger.instance-7c06e970-6014-4c78-bb5c-adcdd699561c:
    agentId: ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S0
    host: voter1
    role: services
    serviceId: /shop/ledger
    state: standby
    volumes:
      -
        containerPath: data
        persistenceId: "shop_ledger#data#7c06e970-6014-4c78-bb5c-adcdd699561c"
        runSpecId: /shop/ledger
        size: 16
        uuid: "7c06e970-6014-4c78-bb5c-adcdd699561c"
  shop_ledger.instance-bf5ea358-6bd2-4d94-beaa-074e96f82e3c:
    agentId: ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S1
    host: worker.example
    role: services
    serviceId: /shop/ledger
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_ledger#data#bf5ea358-6bd2-4d94-beaa-074e96f82e3c"
        runSpecId: /shop/ledger
        size: 16
        uuid: bf5ea358-6bd2-4d94-beaa-074e96f82e3c
  shop_moved.instance-4f059d57-d9db-4e10-98b2-8137ac544cfa:
    agentId: ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S1
    host: worker.example
    role: services
    serviceId: /shop/moved
    state: retained
    volumes:
      -
        containerPath: data
        persistenceId: "shop_moved#data#4f059d57-d9db-4e10-98b2-8137ac544cfa"
        runSpecId: /shop/moved
        size: 16
        uuid: "4f059d57-d9db-4e10-98b2-8137ac544cfa"
  shop_moved.instance-b6a8d258-a3d2-4fe7-81bd-2170c857dff8:
    agentId: ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S0
    host: voter1
    role: services
    serviceId: /shop/moved
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_moved#data#b6a8d258-a3d2-4fe7-81bd-2170c857dff8"
        runSpecId: /shop/moved
        size: 16
        uuid: b6a8d258-a3d2-4fe7-81bd-2170c857dff8
  shop_pod.instance-ae36eaac-a24b-4a10-ba0a-1e0b9121174e:
    agentId: ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S1
    host: worker.example
    role: services
    serviceId: /shop/pod
    state: in use
    volumes:
      -
        containerPath: volumes/data
        persistenceId: "shop_pod#volumes_data#ae36eaac-a24b-4a10-ba0a-1e0b9121174e"
        runSpecId: /shop/pod
        size: 16
        uuid: ae36eaac-a24b-4a10-ba0a-1e0b9121174e
  wiki_db.instance-3346a60d-adc3-4c7a-9dcb-ad779f618076:
    agentId: ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S1
    host: worker.example
    role: services
    serviceId: /wiki/db
    state: in use
    volumes:
      -
        containerPath: volumes
        persistenceId: "wiki_db#volumes#3346a60d-adc3-4c7a-9dcb-ad779f618076"
        runSpecId: /wiki/db
        size: 2048
        uuid: "3346a60d-adc3-4c7a-9dcb-ad779f618076"

volumes on nodes:
  voter1:
    trash: {}
    volumes:
      "blog_db#volumes#07741e8e-6027-453e-9266-93db873cafc6":
        instance_id: blog_db.instance-07741e8e-6027-453e-9266-93db873cafc6
        kind: service
        lineage: "1b884bdb0fb113af"
        owner: /blog/db
        role: services
      compose/shared: {kind: group, owner: /blog}
      "shop_db#data#0d9a9f93-58a3-4e8e-a109-2b5533d8d347":
        instance_id: shop_db.instance-0d9a9f93-58a3-4e8e-a109-2b5533d8d347
        kind: service
        lineage: "1ddfe4f1b8fa2474"
        owner: /shop/db
        role: services
      "shop_db#data#ef1015ef-d3d3-456c-b93c-2c25c402ee05":
        instance_id: shop_db.instance-ef1015ef-d3d3-456c-b93c-2c25c402ee05
        kind: service
        lineage: "126c6dfb655dfcde"
        owner: /shop/db
        role: services
      "shop_ledger#data#7c06e970-6014-4c78-bb5c-adcdd699561c":
        instance_id: shop_ledger.instance-7c06e970-6014-4c78-bb5c-adcdd699561c
        kind: service
        lineage: "15c2a611df41f1a4"
        owner: /shop/ledger
        role: services
      "shop_moved#data#b6a8d258-a3d2-4fe7-81bd-2170c857dff8":
        instance_id: shop_moved.instance-b6a8d258-a3d2-4fe7-81bd-2170c857dff8
        kind: service
        lineage: "1d4d82fe2351b215"
        owner: /shop/moved
        role: services
      uploads: {kind: group, owner: /shop}
  worker.example:
    trash:
      "shop_deleted#data#a3d30f76-d43a-4f93-ac9a-8ca60f900c92":
        deleted: "2027-01-05T14:10:32.209472324Z"
        instance_id: shop_deleted.instance-a3d30f76-d43a-4f93-ac9a-8ca60f900c92
        kind: service
        lineage: "1b9066f12fe7d5c5"
        owner: /shop/deleted
        role: services
    volumes:
      kept: {kind: framework, lineage: "1624892c5f2be97e", owner: keeper, role: keeper}
      "shop_archive#data#d67ee08f-7d2f-4ab9-acd2-a817233bbb19":
        instance_id: shop_archive.instance-d67ee08f-7d2f-4ab9-acd2-a817233bbb19
        kind: service
        lineage: "1c6732a8f7220ddd"
        owner: /shop/archive
        role: services
      "shop_ledger#data#bf5ea358-6bd2-4d94-beaa-074e96f82e3c":
        instance_id: shop_ledger.instance-bf5ea358-6bd2-4d94-beaa-074e96f82e3c
        kind: service
        lineage: "15c2a611df41f1a4"
        owner: /shop/ledger
        role: services
      "shop_moved#data#4f059d57-d9db-4e10-98b2-8137ac544cfa":
        instance_id: shop_moved.instance-4f059d57-d9db-4e10-98b2-8137ac544cfa
        kind: service
        lineage: "1d4d82fe2351b215"
        owner: /shop/moved
        role: services
      "shop_pod#volumes_data#ae36eaac-a24b-4a10-ba0a-1e0b9121174e":
        instance_id: shop_pod.instance-ae36eaac-a24b-4a10-ba0a-1e0b9121174e
        kind: service
        lineage: "168ad6d98e7507a6"
        owner: /shop/pod
        role: services
      "wiki_db#volumes#3346a60d-adc3-4c7a-9dcb-ad779f618076":
        instance_id: wiki_db.instance-3346a60d-adc3-4c7a-9dcb-ad779f618076
        kind: service
        lineage: "18e45b38f646da79"
        owner: /wiki/db
        role: services

moves:
  "0d47cfa0-da6f-4d48-9104-5103286fb045":
    agentId: ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S0
    fromHost: worker.example
    host: voter1
    kind: move
    phase: switched
    retainedInstanceId: shop_moved.instance-4f059d57-d9db-4e10-98b2-8137ac544cfa
    serviceId: /shop/moved
    startedAt: "2027-01-05T14:10:30.656671097Z"
    stoppedAt: "2027-01-05T14:10:30.980756168Z"
    switchedAt: "2027-01-05T14:10:31.011602923Z"

backups:
  - {serviceId: /shop/db}
  - {index: 1, serviceId: /shop/db}
  - {serviceId: /shop/ledger}

csi:
  disk: {capability: {accessMode: SINGLE_NODE_WRITER}, id: vol-1, plugin: ebs}

jobs:
  blog.seed:
    activeRuns: {}
    history:
      lastSuccessAt: "2027-01-05T14:10:38.039+0000"
      successCount: 1
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:10:37.951+0000"
          finishedAt: "2027-01-05T14:10:38.039+0000"
          id: "20270105141037FprPE"
          items: {succeeded: 1, total: 1}
          tasks: [blog.seed_20270105141037FprPE.6b6bddb9096b40d5af64a356ae6017b3]
    labels:
      muster.compose.digest: b30f0d4b6ac76244
      muster.compose.image: "{\"digest\":\"sha256:a9dd8933081455aecff91e722188d427d26adb233c1cd739dd0d11fa0684a041\",\"defaults\":{}}"
      muster.compose.networks: blog_default
      muster.compose.node: voter1
      muster.compose.project: blog
      muster.compose.reach: cluster
      muster.compose.revision: "2"
      muster.compose.service: seed
      muster.compose.volumes: shared=shared
    run:
      args: [sh, "-c", "echo seeded >>/shared/seed"]
      cpus: 0.05
      docker:
        image: "box:1"
        parameters:
          - {key: env, value: USER}
          - {key: add-host, value: seed=container-address}
          - {key: sysctl, value: net.ipv4.ip_unprivileged_port_start=0}
          - {key: security-opt, value: no-new-privileges=false}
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
          createdAt: "2027-01-05T14:10:36.894+0000"
          exitCode: 3
          finishedAt: "2027-01-05T14:10:36.984+0000"
          id: "20270105141036cR3WX"
          items: {failed: [0], total: 1}
          message: "task failed on voter1: Command exited with status 3"
          tasks: [shop.broken_20270105141036cR3WX.da6ea2bc4de94fe88ea77d9d8385f2eb]
      failureCount: 1
      lastFailureAt: "2027-01-05T14:10:36.984+0000"
    labels: {}
    run: {cmd: "echo no such table >&2; exit 3", cpus: 0.1, maxLaunchDelay: 3600, mem: 32, restart: {policy: NEVER}}
  shop.extract:
    activeRuns: {}
    history:
      lastSuccessAt: "2027-01-05T14:10:36.219+0000"
      successCount: 2
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:10:36.115+0000"
          finishedAt: "2027-01-05T14:10:36.219+0000"
          id: "202701051410361nkcT"
          items: {succeeded: 2, total: 2}
          parameters: {DAY: today}
          tasks:
            - shop.extract_202701051410361nkcT.dd65b46421ab49679f19a76ce47ab906
            - shop.extract_202701051410361nkcT.3a4cf98517fc42c1a7b592a3694e7516
        -
          createdAt: "2027-01-05T14:10:35.334+0000"
          finishedAt: "2027-01-05T14:10:35.459+0000"
          id: "20270105141035nj3fA"
          items: {succeeded: 2, total: 2}
          parameters: {DAY: today}
          tasks:
            - shop.extract_20270105141035nj3fA.a2be90112eca4da883ce2ef15d9b8e2e
            - shop.extract_20270105141035nj3fA.8b74c569c77b440194b03c60951713fc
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
      lastSuccessAt: "2027-01-05T14:10:36.258+0000"
      successCount: 2
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:10:36.219+0000"
          finishedAt: "2027-01-05T14:10:36.258+0000"
          id: "20270105141036kwemo"
          items: {succeeded: 1, total: 1}
          tasks: [shop.report_20270105141036kwemo.2049aad7122349b398a2dc9a659bf5e9]
        -
          createdAt: "2027-01-05T14:10:35.459+0000"
          finishedAt: "2027-01-05T14:10:35.511+0000"
          id: "202701051410358FNN6"
          items: {succeeded: 1, total: 1}
          tasks: [shop.report_202701051410358FNN6.fb1ba4036b2a47bd857d9bf14ff18158]
    labels: {}
    run: {cmd: "true", cpus: 0.1, maxLaunchDelay: 3600, mem: 32, restart: {policy: NEVER}}
  shop.waiting:
    activeRuns:
      "20270105141036RKu7G": {createdAt: "2027-01-05T14:10:36.853+0000", status: INITIAL}
      "20270105141036nqxMl": {createdAt: "2027-01-05T14:10:36.065+0000", status: INITIAL}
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
  blog.seed: {history: [{createdAt: "2027-01-05T14:10:37.945+0000", number: 1, stable: true}]}
  shop.broken: {history: [{createdAt: "2027-01-05T14:10:35.271+0000", number: 1}]}
  shop.extract:
    history:
      -
        changed: [run.cmd, run.count, run.parameters, run.restart, description, labels, schedules]
        createdAt: "2027-01-05T14:10:35.173+0000"
        number: 2
        stable: true
      - {createdAt: "2027-01-05T14:10:35.105+0000", number: 1}
  shop.report: {history: [{createdAt: "2027-01-05T14:10:35.226+0000", number: 1, stable: true}]}
  shop.waiting: {history: [{createdAt: "2027-01-05T14:10:35.302+0000", number: 1}]}

kubernetes:
  -
    allMachines: true
    baseline: true
    controlPlane: {constraints: [[control-plane, IS, yes]], onWorkers: true}
    expose: [all]
    image: "box:1"
    members: 1
    minNodes: 1
    name: kubernetes
    nodeIdleSeconds: 300
    nodeImage: "box:1"
    publishOnAllNodes: true
    role: kubernetes
    serviceCIDR: "10.96.0.0/16"

webhooks:
  ops: {delay: "0s", format: generic, host: "127.0.0.1:9000", severity: critical}

silences:

task failures:
  shop.broken_20270105141036cR3WX.da6ea2bc4de94fe88ea77d9d8385f2eb:
    framework_id: f1826bc0-9e28-407e-88f1-2a99a95d8810-0003
    message: Command exited with status 3
    node: voter1
    time: "2027-01-05T14:10:36.977747328Z"

snapshot schedule:
  interval_seconds: 21600
  keep: 28
  key: age1n9vx0j70xtvcjt45gdk4r47u2k925t9f6yzzkwy8fe2z3erm7fyqjey49t
  secret: s3
  to: "s3://backups/cluster"

audit:
  "2027-01-05T14:10:06.163435088Z": alice POST /muster/v1/users 200 ann role=deployer
  "2027-01-05T14:10:06.36105351Z": alice POST /muster/v1/users 200 bob role=deployer group=/team
  "2027-01-05T14:10:06.498046311Z": alice POST /muster/v1/users 200 carol role=viewer
  "2027-01-05T14:10:06.555609497Z": alice POST /muster/v1/users 200 dave role=deployer
  "2027-01-05T14:10:06.621549841Z": alice DELETE /muster/v1/users/dave 200
  "2027-01-05T14:10:06.679070848Z": alice POST /muster/v1/users/alice/tokens 200
  "2027-01-05T14:10:06.732895954Z": alice POST /muster/v1/tokens 200 role=worker
  "2027-01-05T14:10:06.794197932Z": alice POST /muster/v1/tokens 200 role=any
  "2027-01-05T14:10:06.849099584Z": alice DELETE /muster/v1/tokens/fd57741e 200
  "2027-01-05T14:10:06.906209652Z": alice POST /maintenance/schedule 200
  "2027-01-05T14:10:06.943979712Z": alice POST /machine/down 200
  "2027-01-05T14:10:07.056323644Z": "alice DELETE /muster/v1/members/12D3KooWEdaWLf2hnTDqNqSHt5x7Zz9Kx6S3qrgozwhpB7DrxAZj?force=yes 200"
  "2027-01-05T14:10:07.11308001Z": alice POST /muster/v1/tokens 200 role=worker
  "2027-01-05T14:10:07.16098014Z": alice PATCH /muster/v1/members/worker.example 200 worker.example pool=default
  "2027-01-05T14:10:07.210589952Z": "alice PATCH /muster/v1/settings/profiles/passwords 200 passwords (all nodes): executor_environment_variables,gc_delay"
  "2027-01-05T14:10:15.152606521Z": "alice PATCH /muster/v1/settings/profiles/shops 200 shops (pool shops): image_download_rate"
  "2027-01-05T14:10:15.196719951Z": alice UPDATE_QUOTA 200 keeper
  "2027-01-05T14:10:15.240674102Z": alice UPDATE_WEIGHTS 200 keeper
  "2027-01-05T14:10:15.287583888Z": alice PUT /muster/v1/groups/team 200 /team
  "2027-01-05T14:10:15.333906304Z": alice SUBSCRIBE 200 finished@voter1
  "2027-01-05T14:10:15.497444164Z": alice TEARDOWN 202 f1826bc0-9e28-407e-88f1-2a99a95d8810-0000
  "2027-01-05T14:10:15.644334951Z": alice RESERVE_RESOURCES 202 ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S1 keeper
  "2027-01-05T14:10:15.716593056Z": alice CREATE_VOLUMES 202 ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S1 keeper
  "2027-01-05T14:10:15.797938818Z": alice SUBSCRIBE 200 keeper
  "2027-01-05T14:10:27.46591016Z": alice PUT /muster/v1/users/ann 200 role=deployer group=/team
  "2027-01-05T14:10:27.527110918Z": alice PUT /muster/v1/secrets/shop/password 200
  "2027-01-05T14:10:27.588812133Z": alice PUT /muster/v1/secrets/shop/password 200
  "2027-01-05T14:10:27.64602305Z": alice PUT /muster/v1/secrets/spark-password 200
  "2027-01-05T14:10:27.690973196Z": alice PUT /muster/v1/secrets/s3 200
  "2027-01-05T14:10:27.767719225Z": alice PUT /muster/v1/secrets/shop/backup-key 200
  "2027-01-05T14:10:27.827773867Z": alice PUT /muster/v1/configs/shop/site 200
  "2027-01-05T14:10:27.868277046Z": alice PUT /muster/v1/configs/shop/site 200
  "2027-01-05T14:10:27.983373512Z": "alice POST /muster/v1/images/push?name=index.docker.io/library/box:1 200"
  "2027-01-05T14:10:28.140530213Z": "alice POST /muster/v1/images/push?name=index.docker.io/library/database:1 200"
  "2027-01-05T14:10:28.262746783Z": "alice POST /muster/v1/images/push?name=index.docker.io/team/tool:1 200"
  "2027-01-05T14:10:28.31511455Z": "alice PUT /v2/apps?force=true 200 /shop/db"
  "2027-01-05T14:10:28.855056257Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_db.instance-ef1015ef-d3d3-456c-b93c-2c25c402ee05._app.1 6800f0e5-b814-46af-bc35-884e43346743 baf40378-bbdb-4357-a17e-53580e31948c
  "2027-01-05T14:10:28.88154425Z": alice ATTACH_CONTAINER_INPUT 400 shop_db.instance-ef1015ef-d3d3-456c-b93c-2c25c402ee05._app.1 6800f0e5-b814-46af-bc35-884e43346743 baf40378-bbdb-4357-a17e-53580e31948c
  "2027-01-05T14:10:28.933381263Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_db.instance-0d9a9f93-58a3-4e8e-a109-2b5533d8d347._app.1 acac6379-7527-4b9e-9765-6572c0c546ac b2616d66-3b03-4775-be6d-9a1e3c2d32e7
  "2027-01-05T14:10:28.955346656Z": alice ATTACH_CONTAINER_INPUT 400 shop_db.instance-0d9a9f93-58a3-4e8e-a109-2b5533d8d347._app.1 acac6379-7527-4b9e-9765-6572c0c546ac b2616d66-3b03-4775-be6d-9a1e3c2d32e7
  "2027-01-05T14:10:29.011613014Z": "alice PUT /v2/apps?force=true 200 /shop/db"
  "2027-01-05T14:10:29.069290775Z": "alice PUT /v2/apps?force=true 200 /shop/archive"
  "2027-01-05T14:10:29.579387873Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_archive.instance-d67ee08f-7d2f-4ab9-acd2-a817233bbb19._app.1 5a2905f1-b333-4202-9d82-4c04abd31fc8 76228c13-309e-4725-b28a-f23d598e37bf
  "2027-01-05T14:10:29.603614832Z": alice ATTACH_CONTAINER_INPUT 400 via=voter1 shop_archive.instance-d67ee08f-7d2f-4ab9-acd2-a817233bbb19._app.1 5a2905f1-b333-4202-9d82-4c04abd31fc8 76228c13-309e-4725-b28a-f23d598e37bf
  "2027-01-05T14:10:29.662086359Z": "alice PUT /v2/apps/shop/archive?force=true 200"
  "2027-01-05T14:10:30.021278062Z": "alice PUT /v2/apps?force=true 200 /shop/moved"
  "2027-01-05T14:10:30.516992116Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_moved.instance-4f059d57-d9db-4e10-98b2-8137ac544cfa._app.1 74b99bd1-4b23-4071-b04e-d72294ccf8f9 4aa0708e-8f64-4586-8a6b-4182e8fee84a
  "2027-01-05T14:10:30.541461829Z": alice ATTACH_CONTAINER_INPUT 404 via=voter1 shop_moved.instance-4f059d57-d9db-4e10-98b2-8137ac544cfa._app.1 74b99bd1-4b23-4071-b04e-d72294ccf8f9 4aa0708e-8f64-4586-8a6b-4182e8fee84a
  "2027-01-05T14:10:30.60171903Z": "alice PUT /v2/apps?force=true 200 /shop/moved"
  "2027-01-05T14:10:30.656136246Z": alice POST /v2/moves 200 /shop/moved
  "2027-01-05T14:10:31.47245396Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_moved.instance-b6a8d258-a3d2-4fe7-81bd-2170c857dff8._app.1 04cb8e75-ccf1-4391-b377-456d2957af04 aa9a5bb8-856a-4b65-b7cb-2796d4441580
  "2027-01-05T14:10:31.500215478Z": alice ATTACH_CONTAINER_INPUT 400 shop_moved.instance-b6a8d258-a3d2-4fe7-81bd-2170c857dff8._app.1 04cb8e75-ccf1-4391-b377-456d2957af04 aa9a5bb8-856a-4b65-b7cb-2796d4441580
  "2027-01-05T14:10:31.565251679Z": "alice PUT /v2/apps?force=true 200 /shop/deleted"
  "2027-01-05T14:10:32.10376448Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_deleted.instance-a3d30f76-d43a-4f93-ac9a-8ca60f900c92._app.1 6cef5126-83cb-4f3a-8c52-c0cfeacb6b35 468f2215-f83d-499a-bac0-d568d2c1184e
  "2027-01-05T14:10:32.135467629Z": alice ATTACH_CONTAINER_INPUT 400 via=voter1 shop_deleted.instance-a3d30f76-d43a-4f93-ac9a-8ca60f900c92._app.1 6cef5126-83cb-4f3a-8c52-c0cfeacb6b35 468f2215-f83d-499a-bac0-d568d2c1184e
  "2027-01-05T14:10:32.188886394Z": "alice DELETE /v2/apps/shop/deleted?force=true 200"
  "2027-01-05T14:10:32.551751657Z": "alice PUT /v2/apps?force=true 200 /shop/pod"
  "2027-01-05T14:10:33.081033832Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_pod.instance-ae36eaac-a24b-4a10-ba0a-1e0b9121174e.writer.1 5db2feb5-2754-4571-bc67-9c22150ca6a7 10f93663-e1db-4d12-9755-297f9ec42891 b65381f7-b73b-430c-b9dd-e27271c88508
  "2027-01-05T14:10:33.111221312Z": alice ATTACH_CONTAINER_INPUT 400 via=voter1 shop_pod.instance-ae36eaac-a24b-4a10-ba0a-1e0b9121174e.writer.1 5db2feb5-2754-4571-bc67-9c22150ca6a7 10f93663-e1db-4d12-9755-297f9ec42891 b65381f7-b73b-430c-b9dd-e27271c88508
  "2027-01-05T14:10:33.187505647Z": "alice PUT /v2/apps?force=true 200 /shop/proxy"
  "2027-01-05T14:10:33.578575928Z": alice POST /v2/apps 201 /shop/unplaced
  "2027-01-05T14:10:33.648688585Z": "alice PUT /v2/apps?force=true 200 /shop/vault"
  "2027-01-05T14:10:34.033187471Z": "alice PUT /v2/apps?force=true 200 /shop/web"
  "2027-01-05T14:10:34.543673046Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_web.instance-7d18f29e-3d9e-4e05-b1b9-c3d20735ad57._app.1 0b85bd4a-3c85-4efd-a76b-a50947d49396 97b4faf3-718d-42c7-8bf6-89a9747ebbf9
  "2027-01-05T14:10:34.571324238Z": alice ATTACH_CONTAINER_INPUT 404 shop_web.instance-7d18f29e-3d9e-4e05-b1b9-c3d20735ad57._app.1 0b85bd4a-3c85-4efd-a76b-a50947d49396 97b4faf3-718d-42c7-8bf6-89a9747ebbf9
  "2027-01-05T14:10:34.635556993Z": "alice PUT /v2/apps?force=true 200 /shop/api"
  "2027-01-05T14:10:34.799852172Z": "alice PUT /v2/apps?force=true 200 /shop/api"
  "2027-01-05T14:10:34.971725502Z": "ann PUT /v2/apps?force=true 200 /team/report"
  "2027-01-05T14:10:35.043481026Z": "alice PUT /v2/apps?force=true 200 /tool"
  "2027-01-05T14:10:35.104808872Z": alice POST /v0/scheduled-jobs 201 shop.extract
  "2027-01-05T14:10:35.167670581Z": alice POST /v0/scheduled-jobs 409 shop.extract
  "2027-01-05T14:10:35.173267993Z": alice PUT /v0/scheduled-jobs/shop.extract 200 shop.extract
  "2027-01-05T14:10:35.226337263Z": alice POST /v0/scheduled-jobs 201 shop.report
  "2027-01-05T14:10:35.270971458Z": alice POST /v0/scheduled-jobs 201 shop.broken
  "2027-01-05T14:10:35.300772065Z": alice POST /v0/scheduled-jobs 201 shop.waiting
  "2027-01-05T14:10:35.334674883Z": alice POST /v1/jobs/shop.extract/runs 201
  "2027-01-05T14:10:36.065677782Z": alice POST /v1/jobs/shop.waiting/runs 201
  "2027-01-05T14:10:36.115329252Z": alice POST /v1/jobs/shop.extract/runs 201
  "2027-01-05T14:10:36.852704345Z": alice POST /v1/jobs/shop.waiting/runs 201
  "2027-01-05T14:10:36.89408169Z": alice POST /v1/jobs/shop.broken/runs 201
  "2027-01-05T14:10:37.655890688Z": alice POST /muster/v1/csi/volumes 200 disk vol-1
  "2027-01-05T14:10:37.890638882Z": alice PUT /muster/v1/configs/blog/compose/volumes 200
  "2027-01-05T14:10:37.89235192Z": alice PUT /muster/v1/configs/blog/bind.site.conf 200
  "2027-01-05T14:10:37.894051042Z": alice PUT /muster/v1/secrets/blog/password 200
  "2027-01-05T14:10:37.904811222Z": "alice PUT /v2/apps?force=true 200 /blog/db /blog/web"
  "2027-01-05T14:10:37.944690672Z": alice DELETE /v1/jobs/blog.seed 404
  "2027-01-05T14:10:37.945571031Z": alice POST /v0/scheduled-jobs 201 blog.seed
  "2027-01-05T14:10:37.951173613Z": alice POST /v1/jobs/blog.seed/runs 201
  "2027-01-05T14:10:38.063805785Z": "alice PUT /v2/apps?force=true 200 /blog/db"
  "2027-01-05T14:10:41.615416701Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-07741e8e-6027-453e-9266-93db873cafc6._app.1 d58e3fa3-5d07-45d5-8c61-4568e0b5f2c7 07be4dd3-2a7b-4f52-b3e4-dc3118d276a0
  "2027-01-05T14:10:41.640688095Z": alice ATTACH_CONTAINER_INPUT 400 blog_db.instance-07741e8e-6027-453e-9266-93db873cafc6._app.1 d58e3fa3-5d07-45d5-8c61-4568e0b5f2c7 07be4dd3-2a7b-4f52-b3e4-dc3118d276a0
  "2027-01-05T14:10:41.724754854Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-07741e8e-6027-453e-9266-93db873cafc6._app.1 1c62524d-532b-47c6-916c-eb81d28e09f4 07be4dd3-2a7b-4f52-b3e4-dc3118d276a0
  "2027-01-05T14:10:41.743400972Z": alice ATTACH_CONTAINER_INPUT 400 blog_db.instance-07741e8e-6027-453e-9266-93db873cafc6._app.1 1c62524d-532b-47c6-916c-eb81d28e09f4 07be4dd3-2a7b-4f52-b3e4-dc3118d276a0
  "2027-01-05T14:10:41.788426168Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-07741e8e-6027-453e-9266-93db873cafc6._app.1 fdb30bf5-68ee-476c-82d6-a24155bf2134 07be4dd3-2a7b-4f52-b3e4-dc3118d276a0
  "2027-01-05T14:10:41.812302621Z": alice ATTACH_CONTAINER_INPUT 400 blog_db.instance-07741e8e-6027-453e-9266-93db873cafc6._app.1 fdb30bf5-68ee-476c-82d6-a24155bf2134 07be4dd3-2a7b-4f52-b3e4-dc3118d276a0
  "2027-01-05T14:10:41.866803512Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-07741e8e-6027-453e-9266-93db873cafc6._app.1 993ba393-b07f-4a6c-93cd-9660d68958cb 07be4dd3-2a7b-4f52-b3e4-dc3118d276a0
  "2027-01-05T14:10:41.89584666Z": alice ATTACH_CONTAINER_INPUT 404 blog_db.instance-07741e8e-6027-453e-9266-93db873cafc6._app.1 993ba393-b07f-4a6c-93cd-9660d68958cb 07be4dd3-2a7b-4f52-b3e4-dc3118d276a0
  "2027-01-05T14:10:42.104693309Z": alice PUT /muster/v1/configs/wiki/compose/volumes 200
  "2027-01-05T14:10:42.110011067Z": "alice PUT /v2/apps?force=true 200 /wiki/db"
  "2027-01-05T14:10:45.859251957Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 wiki_db.instance-3346a60d-adc3-4c7a-9dcb-ad779f618076._app.1 b7136bfd-a6c7-435d-80f6-01c9b2907924 ddbe5e96-3072-44c2-bd37-371e906a72ba
  "2027-01-05T14:10:45.884580078Z": alice ATTACH_CONTAINER_INPUT 404 via=voter1 wiki_db.instance-3346a60d-adc3-4c7a-9dcb-ad779f618076._app.1 b7136bfd-a6c7-435d-80f6-01c9b2907924 ddbe5e96-3072-44c2-bd37-371e906a72ba
  "2027-01-05T14:10:45.926802075Z": alice PATCH /muster/v1/members/worker.example 200 worker.example pool=default
  "2027-01-05T14:10:45.977976097Z": alice DEACTIVATE_AGENT 200 ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S1
  "2027-01-05T14:10:46.038725199Z": alice POST /muster/v1/kubernetes 200 kubernetes
  "2027-01-05T14:10:46.091422162Z": alice PATCH /muster/v1/members/worker.example 200 worker.example pool=default
  "2027-01-05T14:10:46.19580691Z": alice REACTIVATE_AGENT 200 ee65d65b-732c-4dac-bd46-93b0cd2f0ffb-S1
  "2027-01-05T14:10:46.254123166Z": alice PUT /muster/v1/webhooks/ops 200 ops
  "2027-01-05T14:10:47.425269353Z": alice POST /muster/v1/upgrade/finish 200 0.7.0
  "2027-01-05T14:10:56.891595123Z": "alice PUT /v2/apps?force=true 200 /shop/ledger"
  "2027-01-05T14:11:00.548872928Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_ledger.instance-bf5ea358-6bd2-4d94-beaa-074e96f82e3c._app.1 84988cd8-3d93-4bbb-9685-8a98609c21da bf3b874c-39e0-4627-956b-d31350803b24
  "2027-01-05T14:11:00.58206796Z": alice ATTACH_CONTAINER_INPUT 404 via=voter1 shop_ledger.instance-bf5ea358-6bd2-4d94-beaa-074e96f82e3c._app.1 84988cd8-3d93-4bbb-9685-8a98609c21da bf3b874c-39e0-4627-956b-d31350803b24
  "2027-01-05T14:11:00.656202629Z": "alice PUT /v2/apps?force=true 200 /shop/ledger"
  "2027-01-05T14:11:07.668017848Z": alice POST /muster/v1/users 200 erin role=deployer group=/team
  "2027-01-05T14:11:07.969006197Z": alice POST /v2/backups 200 /shop/db
  "2027-01-05T14:11:08.030551019Z": alice POST /v2/backups 200 /shop/db
  "2027-01-05T14:11:08.099137158Z": alice POST /muster/v1/secrets-key/export 200
  "2027-01-05T14:11:08.148572373Z": alice POST /v2/backups 200 /shop/ledger
  "2027-01-05T14:11:08.205688873Z": alice PUT /muster/v1/token-policy 200 max-ttl=72000h0m0s
  "2027-01-05T14:11:08.292847802Z": alice PUT /muster/v1/snapshot-schedule 200
  "2027-01-05T14:11:08.393803387Z": alice GET /muster/v1/registry 200
  "2027-01-05T14:11:08.464467818Z": alice GET /muster/v1/registry 200

ports:
  voter1:
    tcp 443: open
    tcp 5050: open
    tcp 5055: open
    tcp 80: open
    tcp 8080: open
    tcp 8081: open
    udp 5055: open
    udp 5353: open
  worker.example: {tcp 5055: open, tcp 8081: open, udp 5055: open, udp 5353: open}
