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
    agent_id: "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S0"
    hostname: voter1
    peer: "12D3KooWSsU3bT9WEH4oXYNq25UKKXoZxh54UdNH1TsaukoUdFeC"
    zone: north/
  worker.example:
    agent_id: "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S1"
    confined: true
    hostname: worker.example
    peer: "12D3KooWMvpJyy76Fg5aKcegu2oRQVbPn8sWME42hxkZAx23CGWT"
    zone: north/b

assignments:
  voter1: {peer: "12D3KooWSsU3bT9WEH4oXYNq25UKKXoZxh54UdNH1TsaukoUdFeC", pool: default}
  worker.example: {labels: {city: bergen}, peer: "12D3KooWMvpJyy76Fg5aKcegu2oRQVbPn8sWME42hxkZAx23CGWT", pool: default}

agents:
  voter1:
    attributes: {muster.privileged_roles: kubernetes, rack: voter1}
    domain: {fault_domain: {region: {name: north}, zone: {}}}
    id: "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S0"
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
    id: "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S1"
    reserved_resources: {keeper: {cpus: 0.5, disk: 16, mem: 64}, services: {cpus: 0.55, disk: 2122, mem: 224}}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}

settings:
  voter1:
    api: "127.0.0.1:5050"
    container_ipv6: "false"
    docker_user_rules: "false"
    executor_environment_variables: "<redacted>"
    gc_delay: "2d"
    port_forwarding: relay
    region: north
  worker.example:
    container_ipv6: "false"
    docker_user_rules: "false"
    executor_environment_variables: "<redacted>"
    gc_delay: "2d"
    port_forwarding: relay
    region: north
    role: worker
    zone: b

flags:
  "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S0":
    agent_api: "127.0.0.1:5051"
    api: "127.0.0.1:5050"
    container_ipv6: "false"
    docker_user_rules: "false"
    hostname: voter1
    port_forwarding: relay
  "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S1":
    agent_api: "127.0.0.1:5051"
    api: "127.0.0.1:5050"
    container_ipv6: "false"
    docker_user_rules: "false"
    hostname: worker.example
    port_forwarding: relay

profiles:
  passwords: {values: {executor_environment_variables: "<redacted>", gc_delay: "2d"}}
  shops: {selector: {pools: [shops]}, values: {image_download_rate: "2MB"}}

rollouts:
  reboot: {state: none}
  restart: {state: none}
  settings: {state: complete}
  upgrade: {state: none}

ca:
  fingerprint: "7843038ef646074f"

join tokens:
  f51a26a6: {created: "2027-01-05T14:03:23.806944198Z", issuer: alice, role: worker, uses: 3}
  f62fcf85:
    created: "2027-01-05T14:03:24.225668565Z"
    issuer: alice
    labels: {city: oslo}
    pool: shops
    role: worker
    uses: 1

users:
  alice:
    addedBy: "muster:root"
    created: "2027-01-05T14:03:22.123Z"
    role: admin
    tokens:
      - {created: "2027-01-05T14:03:22.123Z", id: fdxmh3ml, issuer: "muster:root"}
      - {created: "2027-01-05T14:03:23.731Z", description: spare, id: boagxzuf, issuer: alice}
  ann:
    addedBy: alice
    created: "2027-01-05T14:03:23.221Z"
    group: /team
    role: deployer
    tokens: [{created: "2027-01-05T14:03:23.221Z", description: laptop, id: qdtb2q3y, issuer: alice}]
  bob:
    addedBy: alice
    created: "2027-01-05T14:03:23.411Z"
    group: /team
    role: deployer
    tokens: [{created: "2027-01-05T14:03:23.411Z", expires: "2125-07-30T14:03:23.411Z", id: o2gtsa2n, issuer: alice}]
  carol:
    addedBy: alice
    created: "2027-01-05T14:03:23.565Z"
    role: viewer
    tokens: [{created: "2027-01-05T14:03:23.565Z", id: qhc5uki5, issuer: alice}]

logins:
  admin: {name: alice, role: admin}
  ann: {group: /team, name: ann, role: deployer}
  bob: {group: /team, name: bob, role: deployer}

credentials:
  alice: {holder: alice, issuer: "muster:root", kind: admin}
  boagxzuf: {holder: alice, issuer: alice, kind: api-token}
  ci: {holder: "http://127.0.0.1:9000/sso", issuer: alice, kind: sso-provider}
  ci/shop: {holder: deployer, issuer: alice, kind: sso-rule}
  corp: {holder: "http://127.0.0.1:9000/sso", issuer: alice, kind: sso-provider}
  corp/team: {holder: deployer, issuer: alice, kind: sso-rule}
  fdxmh3ml: {holder: alice, issuer: "muster:root", kind: api-token}
  o2gtsa2n: {expires: "2125-07-30T14:03:23.411Z", holder: bob, issuer: alice, kind: api-token}
  ops: {holder: "127.0.0.1:9000", issuer: alice, kind: webhook}
  qdtb2q3y: {holder: ann, issuer: alice, kind: api-token}
  qhc5uki5: {holder: carol, issuer: alice, kind: api-token}
  worker.example: {holder: worker, issuer: "muster:root", kind: node}

token policy:
  maxTtlSeconds: 259200000

single sign-on:
  ci:
    addedBy: alice
    ci: true
    clientId: muster-ci
    issuer: "http://127.0.0.1:9000/sso"
    rules: {shop: {claims: {repository: acme/shop}, group: /shop, role: deployer, setBy: alice}}
  corp:
    addedBy: alice
    clientId: muster
    issuer: "http://127.0.0.1:9000/sso"
    rules: {team: {claims: {groups: team}, group: /team, role: deployer, setBy: alice}}
    scopes: [groups]

group settings:
  /team: {allow: [no-image], egress: ["192.0.2.0/24"], isolated: true, quota: {cpus: 2, mem: 1024}}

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
  completed: {c26a181e-53a0-4875-9a2a-371749eae1ce-0000: {name: finished@voter1, principal: alice, roles: ["*"]}}
  current:
    c26a181e-53a0-4875-9a2a-371749eae1ce-0001: {name: keeper, principal: alice, roles: [keeper]}
    c26a181e-53a0-4875-9a2a-371749eae1ce-0002: {name: marathon, principal: "muster:services"}
    c26a181e-53a0-4875-9a2a-371749eae1ce-0003: {name: metronome, principal: "muster:services"}
    c26a181e-53a0-4875-9a2a-371749eae1ce-0004: {name: kubernetes-kubernetes, principal: "muster:services"}

variables:
  admin: {name: offset, size: 19, value: stored by the admin, version: a8007482-b1fc-4b42-b8e5-c22f4ab187e8}
  ann: {name: offset, size: 13, value: stored by ann, version: e4685c8b-e8f5-4e57-aa5c-27f74f0290d3}
  bob: {name: offset, size: 13, value: stored by bob, version: "3859a369-28c1-4a92-a3fc-c1f0b378b9aa"}

secrets:
  /blog/password:
    kind: secret
    scope: {group: /blog}
    version: 1
    versions: [{created: "2027-01-05T14:04:01Z", version: 1}]
  /kubernetes/kubernetes/ca: {}
  /kubernetes/kubernetes/encryption-config: {}
  /kubernetes/kubernetes/etcd-ca: {}
  /kubernetes/kubernetes/front-proxy-ca: {}
  /kubernetes/kubernetes/service-account-key: {}
  /s3: {kind: secret, scope: {group: /}, version: 1, versions: [{created: "2027-01-05T14:03:44Z", version: 1}]}
  /shop/backup-key:
    kind: secret
    scope: {group: /shop}
    version: 1
    versions: [{created: "2027-01-05T14:03:44Z", version: 1}]
  /shop/password:
    kind: secret
    scope: {group: /shop}
    version: 2
    versions: [{created: "2027-01-05T14:03:44Z", version: 1}, {created: "2027-01-05T14:03:44Z", version: 2}]
  /spark-password:
    kind: secret
    scope: {role: spark}
    version: 1
    versions: [{created: "2027-01-05T14:03:44Z", version: 1}]

configs:
  /blog/bind.site.conf:
    files: [{data: "site = blog\n", mode: 420}]
    kind: config
    name: /blog/bind.site.conf
    scope: {group: /blog}
    version: 1
    versions: [{created: "2027-01-05T14:04:01Z", size: 12, version: 1}]
  /blog/compose/volumes:
    files:
      -
        data: "{\n  \"format\": 1,\n  \"volumes\": [\n    {\n      \"path\": \"compose/shared\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"volume\",\n          \"name\": \"blog_shared\"\n        }\n      ],\n      \"scope\": \"shared\",\n      \"node\": \"voter1\"\n    },\n    {\n      \"service\": \"/blog/db\",\n      \"path\": \"own\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"volume\",\n          \"name\": \"blog_own\"\n        }\n      ],\n      \"scope\": \"instance\"\n    },\n    {\n      \"service\": \"/blog/db\",\n      \"path\": \"bind.bind\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"bind mount\",\n          \"name\": \"bind\"\n        }\n      ],\n      \"scope\": \"instance\",\n      \"localPath\": \"/var/lib/shared/projects/blog/bind\"\n    },\n    {\n      \"service\": \"/blog/db\",\n      \"path\": \"anonymous.anonymous\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"anonymous volume\",\n          \"name\": \"db:/anonymous\"\n        }\n      ],\n      \"scope\": \"instance\"\n    }\n  ]\n}"
    kind: config
    name: /blog/compose/volumes
    scope: {group: /blog/compose}
    version: 1
    versions: [{created: "2027-01-05T14:04:01Z", size: 1013, version: 1}]
  /shop/site:
    files: [{data: "body {}\n", path: css/site.css}, {data: "second page\n", path: index.html}]
    kind: config
    name: /shop/site
    scope: {group: /shop}
    version: 2
    versions:
      - {created: "2027-01-05T14:03:44Z", size: 19, tree: true, version: 1}
      - {created: "2027-01-05T14:03:44Z", size: 20, tree: true, version: 2}
  /wiki/compose/volumes:
    files:
      -
        data: "{\n  \"format\": 1,\n  \"volumes\": [\n    {\n      \"service\": \"/wiki/db\",\n      \"path\": \"own\",\n      \"project\": \"wiki\",\n      \"sources\": [\n        {\n          \"kind\": \"volume\",\n          \"name\": \"wiki_own\"\n        }\n      ],\n      \"scope\": \"instance\"\n    },\n    {\n      \"service\": \"/wiki/db\",\n      \"path\": \"anonymous.image\",\n      \"project\": \"wiki\",\n      \"sources\": [\n        {\n          \"kind\": \"anonymous volume\",\n          \"name\": \"db:/image\"\n        }\n      ],\n      \"scope\": \"instance\"\n    }\n  ]\n}"
    kind: config
    name: /wiki/compose/volumes
    scope: {group: /wiki/compose}
    version: 1
    versions: [{created: "2027-01-05T14:04:05Z", size: 497, version: 1}]

first config:
  files: [{data: "body {}\n", path: css/site.css}, {data: "first page\n", path: index.html}]
  kind: config
  name: /shop/site
  scope: {group: /shop}
  version: 2
  versions:
    - {created: "2027-01-05T14:03:44Z", size: 19, tree: true, version: 1}
    - {created: "2027-01-05T14:03:44Z", size: 20, tree: true, version: 2}

images:
  "index.docker.io/library/box:1":
    blobs:
      - {digest: "sha256:336e2bfa89785744768a8620332594cdb49c52f6c74e609a1fba66aeee7a5440", scope: pushed, size: 423}
      - {digest: "sha256:1ab5d934e571041c02eaa8bca2687015109f2f4e00e8efb4c42476b996e48456", scope: pushed, size: 248}
      - {digest: "sha256:e650c2b38b8841ecaf64daeec53f800ed0977cde6d9b5ec7806597ef3a69b1c8", scope: pushed, size: 191}
    id: "sha256:1ab5d934e571041c02eaa8bca2687015109f2f4e00e8efb4c42476b996e48456"
    platform: linux/amd64
    pushed: "2027-01-05T14:03:45.098933593Z"
    size: 862
  "index.docker.io/library/database:1":
    blobs:
      - {digest: "sha256:4bb59c710c8bb2f29d6f3c3e3aa05ecae77784ec210a7da00f2fbd577d3d889b", scope: pushed, size: 423}
      - {digest: "sha256:41c016e42309ded256df0cc226cf4eb7351d4de0914a65c91cb18495f08eec46", scope: pushed, size: 291}
      - {digest: "sha256:04057d35b9d6a53b89078274af45ce7f72954b52d4bf74d1e4ddfd6c7b896610", scope: pushed, size: 193}
    id: "sha256:41c016e42309ded256df0cc226cf4eb7351d4de0914a65c91cb18495f08eec46"
    platform: linux/amd64
    pushed: "2027-01-05T14:03:45.26295518Z"
    size: 907
  "index.docker.io/team/tool:1":
    blobs:
      - {digest: "sha256:7af5fc019794306e8e4426acae6eb1475799c656237caaff627043555ed21955", scope: pushed, size: 423}
      - {digest: "sha256:67e5b13a169bdc6cbc4e919528f826f9e1e32db9e49e1d6d97c666c0d73afb35", scope: pushed, size: 248}
      - {digest: "sha256:4bcb6b7ca27fe038c3c5d7dcd07a55981ed4b7d28f5f6a341e1d3201744d235f", scope: pushed, size: 192}
    id: "sha256:67e5b13a169bdc6cbc4e919528f826f9e1e32db9e49e1d6d97c666c0d73afb35"
    platform: linux/amd64
    pushed: "2027-01-05T14:03:45.38300413Z"
    size: 863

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
          - {key: label, value: muster.compose.edition=2}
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
    images: [{digest: "sha256:336e2bfa89785744768a8620332594cdb49c52f6c74e609a1fba66aeee7a5440", name: "box:1"}]
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.edition: "2"
      muster.compose.follows: present
      muster.compose.image: "{\"digest\":\"sha256:336e2bfa89785744768a8620332594cdb49c52f6c74e609a1fba66aeee7a5440\",\"defaults\":{}}"
      muster.compose.image-volumes: none
      muster.compose.items: "secret:/blog/password"
      muster.compose.networks: blog_back
      muster.compose.node: voter1
      muster.compose.project: blog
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
    version: "2027-01-05T14:04:01.964Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:04:01.733Z", lastScalingAt: "2027-01-05T14:04:01.964Z"}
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
          - {key: label, value: muster.compose.edition=2}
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
        gracePeriodSeconds: 6
        intervalSeconds: 2
        maxConsecutiveFailures: 2147483647
        protocol: COMMAND
        startIntervalSeconds: 2
        timeoutSeconds: 30
    images: [{digest: "sha256:336e2bfa89785744768a8620332594cdb49c52f6c74e609a1fba66aeee7a5440", name: "box:1"}]
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.edition: "2"
      muster.compose.follows: present
      muster.compose.image: "{\"digest\":\"sha256:336e2bfa89785744768a8620332594cdb49c52f6c74e609a1fba66aeee7a5440\",\"defaults\":{}}"
      muster.compose.image-volumes: none
      muster.compose.items: "config:/blog/bind.site.conf"
      muster.compose.networks: "blog_back,blog_default"
      muster.compose.node: voter1
      muster.compose.project: blog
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
    version: "2027-01-05T14:04:01.733Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:04:01.733Z", lastScalingAt: "2027-01-05T14:04:01.733Z"}
  /kubernetes/kubernetes/api: {}
  /kubernetes/kubernetes/controller-manager: {}
  /kubernetes/kubernetes/etcd: {}
  /kubernetes/kubernetes/scheduler: {}
  /shop/api:
    allowAll: true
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
    version: "2027-01-05T14:03:59.263Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:59.263Z", lastScalingAt: "2027-01-05T14:03:59.263Z"}
  /shop/archive:
    allowAll: true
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
    version: "2027-01-05T14:03:47.104Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:46.484Z", lastScalingAt: "2027-01-05T14:03:47.104Z"}
  /shop/db:
    allowAll: true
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
    version: "2027-01-05T14:03:46.420Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:45.434Z", lastScalingAt: "2027-01-05T14:03:45.434Z"}
  /shop/ledger:
    allowAll: true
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
    version: "2027-01-05T14:03:50.500Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:49.869Z", lastScalingAt: "2027-01-05T14:03:49.869Z"}
  /shop/moved:
    allowAll: true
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
    version: "2027-01-05T14:03:48.098Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:47.463Z", lastScalingAt: "2027-01-05T14:03:47.463Z"}
  /shop/proxy:
    allowAll: true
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
    version: "2027-01-05T14:03:57.650Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:57.650Z", lastScalingAt: "2027-01-05T14:03:57.650Z"}
  /shop/unplaced:
    allowAll: true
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
    version: "2027-01-05T14:03:58.039Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:58.039Z", lastScalingAt: "2027-01-05T14:03:58.039Z"}
  /shop/vault:
    allowAll: true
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
    version: "2027-01-05T14:03:58.096Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:58.096Z", lastScalingAt: "2027-01-05T14:03:58.096Z"}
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
    images: [{digest: "sha256:336e2bfa89785744768a8620332594cdb49c52f6c74e609a1fba66aeee7a5440", name: "box:1"}]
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
    version: "2027-01-05T14:03:58.475Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:58.475Z", lastScalingAt: "2027-01-05T14:03:58.475Z"}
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
    version: "2027-01-05T14:03:59.427Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:59.427Z", lastScalingAt: "2027-01-05T14:03:59.427Z"}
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
          - {key: label, value: muster.compose.edition=2}
      type: DOCKER
      volumes:
        - {containerPath: volumes, mode: RW, persistent: {size: 2048}}
        - {containerPath: /bin, hostPath: /var/lib/programs, mode: RO}
        - {containerPath: /own, hostPath: volumes/own, initialize: image, mode: RW}
        - {containerPath: /image, hostPath: volumes/anonymous.image, initialize: image, mode: RW}
    cpus: 0.05
    env: {SHOW: grep -H . /own/rows}
    images: [{digest: "sha256:4bb59c710c8bb2f29d6f3c3e3aa05ecae77784ec210a7da00f2fbd577d3d889b", name: "database:1"}]
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.edition: "2"
      muster.compose.image: "{\"digest\":\"sha256:4bb59c710c8bb2f29d6f3c3e3aa05ecae77784ec210a7da00f2fbd577d3d889b\",\"defaults\":{}}"
      muster.compose.image-volumes: /image
      muster.compose.project: wiki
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
    version: "2027-01-05T14:04:05.903Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:04:05.903Z", lastScalingAt: "2027-01-05T14:04:05.903Z"}

service versions:
  /blog/db:
    "2027-01-05T14:04:01.733Z":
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
            - {key: label, value: muster.compose.edition=2}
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
        muster.compose.edition: "2"
        muster.compose.image: "{\"digest\":\"sha256:336e2bfa89785744768a8620332594cdb49c52f6c74e609a1fba66aeee7a5440\",\"defaults\":{}}"
        muster.compose.image-volumes: none
        muster.compose.items: "secret:/blog/password"
        muster.compose.networks: blog_back
        muster.compose.node: voter1
        muster.compose.project: blog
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
    "2027-01-05T14:04:01.964Z": {instances: 1}
  /blog/web:
    "2027-01-05T14:04:01.733Z":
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
            - {key: label, value: muster.compose.edition=2}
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
          gracePeriodSeconds: 6
          intervalSeconds: 2
          maxConsecutiveFailures: 2147483647
          protocol: COMMAND
          startIntervalSeconds: 2
          timeoutSeconds: 30
      instances: 1
      killSelection: YOUNGEST_FIRST
      labels:
        muster.compose.edition: "2"
        muster.compose.image: "{\"digest\":\"sha256:336e2bfa89785744768a8620332594cdb49c52f6c74e609a1fba66aeee7a5440\",\"defaults\":{}}"
        muster.compose.image-volumes: none
        muster.compose.items: "config:/blog/bind.site.conf"
        muster.compose.networks: "blog_back,blog_default"
        muster.compose.node: voter1
        muster.compose.project: blog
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
    "2027-01-05T14:03:59.109Z":
      allowAll: true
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
    "2027-01-05T14:03:59.263Z": {env: {SHOW: echo canary}}
  /shop/archive:
    "2027-01-05T14:03:46.484Z":
      allowAll: true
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
    "2027-01-05T14:03:47.104Z": {}
  /shop/db:
    "2027-01-05T14:03:45.434Z":
      allowAll: true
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
    "2027-01-05T14:03:46.420Z":
      backup: {keep: 7, schedule: "0 3 * * *", to: /var/lib/shared/backups}
      labels: {revision: "2"}
  /shop/ledger:
    "2027-01-05T14:03:49.869Z":
      allowAll: true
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
    "2027-01-05T14:03:50.500Z":
      backup: {keySecret: /shop/backup-key, schedule: "0 4 * * *", to: /var/lib/shared/backups}
      standby: {constraints: [[hostname, IS, voter1]]}
  /shop/moved:
    "2027-01-05T14:03:47.463Z":
      allowAll: true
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
    "2027-01-05T14:03:48.098Z": {constraints: removed}
  /shop/proxy:
    "2027-01-05T14:03:57.650Z":
      allowAll: true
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
    "2027-01-05T14:03:58.039Z":
      allowAll: true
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
    "2027-01-05T14:03:58.096Z":
      allowAll: true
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
    "2027-01-05T14:03:58.475Z":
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
    "2027-01-05T14:03:59.427Z":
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
  /wiki/db:
    "2027-01-05T14:04:05.903Z":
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
            - {key: label, value: muster.compose.edition=2}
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
        muster.compose.edition: "2"
        muster.compose.image: "{\"digest\":\"sha256:4bb59c710c8bb2f29d6f3c3e3aa05ecae77784ec210a7da00f2fbd577d3d889b\",\"defaults\":{}}"
        muster.compose.image-volumes: /image
        muster.compose.project: wiki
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
    allowAll: true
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
    version: "2027-01-05T14:03:56.931Z"
    volumes: [{name: data, persistent: {size: 16}}]

service groups:
  groups:
    /blog: {groups: {}}
    /kubernetes: {groups: {/kubernetes/kubernetes: {groups: {}}}}
    /shop: {groups: {}}
    /team: {groups: {}}
    /wiki: {groups: {}}

deployments:
  "665ed35e-cdfb-4932-9972-e5663edf3983":
    affectedApps: [/shop/unplaced]
    currentStep: 2
    steps:
      - {actions: [{action: StartApplication, app: /shop/unplaced}]}
      - {actions: [{action: ScaleApplication, app: /shop/unplaced}]}
    totalSteps: 2
    version: "2027-01-05T14:03:58.039Z"
  "67f41912-a014-49ca-920a-fe439c95f7c4":
    affectedApps: [/shop/api]
    currentStep: 1
    rollbackVersions: {/shop/api: 1}
    steps: [{actions: [{action: RestartApplication, app: /shop/api, canary: true}]}]
    totalSteps: 1
    version: "2027-01-05T14:03:59.263Z"

virtual IPs:
  api.kubernetes.kubernetes.muster: {id: /kubernetes/kubernetes/api, vip: "10.214.0.17"}
  api.shop.muster: {id: /shop/api, vip: "10.214.0.12"}
  archive.shop.muster: {id: /shop/archive, vip: "10.214.0.2"}
  controller-manager.kubernetes.kubernetes.muster: {id: /kubernetes/kubernetes/controller-manager, vip: "10.214.0.18"}
  db.blog.muster: {id: /blog/db, vip: "10.214.0.14"}
  db.shop.muster: {id: /shop/db, vip: "10.214.0.1"}
  db.wiki.muster: {id: /wiki/db, vip: "10.214.0.16"}
  etcd.kubernetes.kubernetes.muster: {id: /kubernetes/kubernetes/etcd, vip: "10.214.0.19"}
  ledger.shop.muster: {id: /shop/ledger, vip: "10.214.0.5"}
  moved.shop.muster: {id: /shop/moved, vip: "10.214.0.3"}
  pod.shop.muster: {id: /shop/pod, vip: "10.214.0.6"}
  proxy.shop.muster: {id: /shop/proxy, vip: "10.214.0.7"}
  report.team.muster: {id: /team/report, vip: "10.214.0.13"}
  scheduler.kubernetes.kubernetes.muster: {id: /kubernetes/kubernetes/scheduler, vip: "10.214.0.20"}
  shopweb-vip.marathon.l4lb.thisdcos.directory: {vip: "10.214.0.11"}
  unplaced.shop.muster: {id: /shop/unplaced, vip: "10.214.0.8"}
  vault.shop.muster: {id: /shop/vault, vip: "10.214.0.9"}
  web.blog.muster: {id: /blog/web, vip: "10.214.0.15"}
  web.shop.muster: {id: /shop/web, vip: "10.214.0.10"}

ingress certificate: "CN=shop.example.org, sha256:73dba2dac53ebc463c2978bd2ad8831c0fae2fefc9bae31066aed7470dbcb7df"

volumes:
  /blog/compose/shared: {host: voter1, state: in use}
  /shop/uploads: {host: voter1, state: in use}
  blog_db.instance-bfc512e8-73a4-4a7b-bedf-5cbd77bd5667:
    agentId: "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S0"
    host: voter1
    role: services
    serviceId: /blog/db
    state: in use
    volumes:
      -
        containerPath: volumes
        persistenceId: "blog_db#volumes#bfc512e8-73a4-4a7b-bedf-5cbd77bd5667"
        runSpecId: /blog/db
        size: 3072
        uuid: bfc512e8-73a4-4a7b-bedf-5cbd77bd5667
  shop_archive.instance-76b8bc46-8eb3-4514-963d-46b3c15e1fdb:
    agentId: "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S1"
    host: worker.example
    role: services
    serviceId: /shop/archive
    state: spare
    volumes:
      -
        containerPath: data
        persistenceId: "shop_archive#data#76b8bc46-8eb3-4514-963d-46b3c15e1fdb"
        runSpecId: /shop/archive
        size: 16
        uuid: "76b8bc46-8eb3-4514-963d-46b3c15e1fdb"
  shop_db.instance-0d012ccf-2fd7-4893-9a3c-037db4d6fdf4:
    agentId: "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S0"
    host: voter1
    index: 1
    role: services
    serviceId: /shop/db
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_db#data#0d012ccf-2fd7-4893-9a3c-037db4d6fdf4"
        runSpecId: /shop/db
        size: 16
        uuid: "0d012ccf-2fd7-4893-9a3c-037db4d6fdf4"
  shop_db.instance-3eea5ade-478a-4e70-85f8-a128ca0cec47:
    agentId: "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S0"
    host: voter1
    role: services
    serviceId: /shop/db
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_db#data#3eea5ade-478a-4e70-85f8-a128ca0cec47"
        runSpecId: /shop/db
        size: 16
        uuid: "3eea5ade-478a-4e70-85f8-a128ca0cec47"
  shop_ledger.instance-6d149581-6eda-41f0-8f5a-b0364dd56f8d:
    agentId: "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S0"
    host: voter1
    role: services
    serviceId: /shop/ledger
    state: standby
    volumes:
      -
        containerPath: data
        persistenceId: "shop_ledger#data#6d149581-6eda-41f0-8f5a-b0364dd56f8d"
        runSpecId: /shop/ledger
        size: 16
        uuid: "6d149581-6eda-41f0-8f5a-b0364dd56f8d"
  shop_ledger.instance-d0700f50-fcd5-42c7-a7d4-2ab51f4f1f16:
    agentId: "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S1"
    host: worker.example
    role: services
    serviceId: /shop/ledger
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_ledger#data#d0700f50-fcd5-42c7-a7d4-2ab51f4f1f16"
        runSpecId: /shop/ledger
        size: 16
        uuid: d0700f50-fcd5-42c7-a7d4-2ab51f4f1f16
  shop_moved.instance-0961bd5d-7e44-4dec-98b0-141a91fb5f26:
    agentId: "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S1"
    host: worker.example
    role: services
    serviceId: /shop/moved
    state: retained
    volumes:
      -
        containerPath: data
        persistenceId: "shop_moved#data#0961bd5d-7e44-4dec-98b0-141a91fb5f26"
        runSpecId: /shop/moved
        size: 16
        uuid: "0961bd5d-7e44-4dec-98b0-141a91fb5f26"
  shop_moved.instance-6d87037e-55fb-49d5-abc7-801eb1a78c38:
    agentId: "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S0"
    host: voter1
    role: services
    serviceId: /shop/moved
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_moved#data#6d87037e-55fb-49d5-abc7-801eb1a78c38"
        runSpecId: /shop/moved
        size: 16
        uuid: "6d87037e-55fb-49d5-abc7-801eb1a78c38"
  shop_pod.instance-a5cec992-1d1f-4c40-88d2-cabde3693f19:
    agentId: "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S1"
    host: worker.example
    role: services
    serviceId: /shop/pod
    state: in use
    volumes:
      -
        containerPath: volumes/data
        persistenceId: "shop_pod#volumes_data#a5cec992-1d1f-4c40-88d2-cabde3693f19"
        runSpecId: /shop/pod
        size: 16
        uuid: a5cec992-1d1f-4c40-88d2-cabde3693f19
  wiki_db.instance-9eddc199-efb4-4973-ac31-cd74bff8c4c3:
    agentId: "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S1"
    host: worker.example
    role: services
    serviceId: /wiki/db
    state: in use
    volumes:
      -
        containerPath: volumes
        persistenceId: "wiki_db#volumes#9eddc199-efb4-4973-ac31-cd74bff8c4c3"
        runSpecId: /wiki/db
        size: 2048
        uuid: "9eddc199-efb4-4973-ac31-cd74bff8c4c3"

volumes on nodes:
  voter1:
    trash: {}
    volumes:
      "blog_db#volumes#bfc512e8-73a4-4a7b-bedf-5cbd77bd5667":
        instance_id: blog_db.instance-bfc512e8-73a4-4a7b-bedf-5cbd77bd5667
        kind: service
        lineage: "1019e2b1ceab2b41"
        owner: /blog/db
        role: services
      compose/shared: {kind: group, owner: /blog}
      "shop_db#data#0d012ccf-2fd7-4893-9a3c-037db4d6fdf4":
        instance_id: shop_db.instance-0d012ccf-2fd7-4893-9a3c-037db4d6fdf4
        kind: service
        lineage: "128e5e3ed0bb7523"
        owner: /shop/db
        role: services
      "shop_db#data#3eea5ade-478a-4e70-85f8-a128ca0cec47":
        instance_id: shop_db.instance-3eea5ade-478a-4e70-85f8-a128ca0cec47
        kind: service
        lineage: "1347ae759e12b951"
        owner: /shop/db
        role: services
      "shop_ledger#data#6d149581-6eda-41f0-8f5a-b0364dd56f8d":
        instance_id: shop_ledger.instance-6d149581-6eda-41f0-8f5a-b0364dd56f8d
        kind: service
        lineage: "167024f8a27c7638"
        owner: /shop/ledger
        role: services
      "shop_moved#data#6d87037e-55fb-49d5-abc7-801eb1a78c38":
        instance_id: shop_moved.instance-6d87037e-55fb-49d5-abc7-801eb1a78c38
        kind: service
        lineage: "1aa92ea02b330195"
        owner: /shop/moved
        role: services
      uploads: {kind: group, owner: /shop}
  worker.example:
    trash:
      "shop_deleted#data#c3676f83-d302-41f2-873e-3f2d55bcd511":
        deleted: "2027-01-05T14:03:49.553279784Z"
        instance_id: shop_deleted.instance-c3676f83-d302-41f2-873e-3f2d55bcd511
        kind: service
        lineage: "10f8db588d19bc5e"
        owner: /shop/deleted
        role: services
    volumes:
      kept: {kind: framework, lineage: "133cc97ad198bcc9", owner: keeper, role: keeper}
      "shop_archive#data#76b8bc46-8eb3-4514-963d-46b3c15e1fdb":
        instance_id: shop_archive.instance-76b8bc46-8eb3-4514-963d-46b3c15e1fdb
        kind: service
        lineage: "1bac1a0108c01146"
        owner: /shop/archive
        role: services
      "shop_ledger#data#d0700f50-fcd5-42c7-a7d4-2ab51f4f1f16":
        instance_id: shop_ledger.instance-d0700f50-fcd5-42c7-a7d4-2ab51f4f1f16
        kind: service
        lineage: "167024f8a27c7638"
        owner: /shop/ledger
        role: services
      "shop_moved#data#0961bd5d-7e44-4dec-98b0-141a91fb5f26":
        instance_id: shop_moved.instance-0961bd5d-7e44-4dec-98b0-141a91fb5f26
        kind: service
        lineage: "1aa92ea02b330195"
        owner: /shop/moved
        role: services
      "shop_pod#volumes_data#a5cec992-1d1f-4c40-88d2-cabde3693f19":
        instance_id: shop_pod.instance-a5cec992-1d1f-4c40-88d2-cabde3693f19
        kind: service
        lineage: "18f36240393b6767"
        owner: /shop/pod
        role: services
      "wiki_db#volumes#9eddc199-efb4-4973-ac31-cd74bff8c4c3":
        instance_id: wiki_db.instance-9eddc199-efb4-4973-ac31-cd74bff8c4c3
        kind: service
        lineage: "1f2726a3ecdab279"
        owner: /wiki/db
        role: services

moves:
  e87d5411-547a-49de-b912-226064402b98:
    agentId: "345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S0"
    fromHost: worker.example
    host: voter1
    kind: move
    phase: switched
    retainedInstanceId: shop_moved.instance-0961bd5d-7e44-4dec-98b0-141a91fb5f26
    serviceId: /shop/moved
    startedAt: "2027-01-05T14:03:48.172923548Z"
    stoppedAt: "2027-01-05T14:03:48.317844956Z"
    switchedAt: "2027-01-05T14:03:48.421910165Z"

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
      lastSuccessAt: "2027-01-05T14:04:01.905+0000"
      successCount: 1
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:04:01.781+0000"
          finishedAt: "2027-01-05T14:04:01.905+0000"
          id: "20270105140401BMMbQ"
          items: {succeeded: 1, total: 1}
          tasks: [blog.seed_20270105140401BMMbQ.b44dc7d418e646198c3de3dc42cc5b48]
    labels:
      muster.compose.digest: "2405280644c6be7a"
      muster.compose.edition: "2"
      muster.compose.image: "{\"digest\":\"sha256:336e2bfa89785744768a8620332594cdb49c52f6c74e609a1fba66aeee7a5440\",\"defaults\":{}}"
      muster.compose.networks: blog_default
      muster.compose.node: voter1
      muster.compose.project: blog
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
          - {key: label, value: muster.compose.edition=2}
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
          createdAt: "2027-01-05T14:04:01.368+0000"
          exitCode: 3
          finishedAt: "2027-01-05T14:04:01.436+0000"
          id: "20270105140401ihWXF"
          items: {failed: [0], total: 1}
          message: "task failed on voter1: Command exited with status 3"
          tasks: [shop.broken_20270105140401ihWXF.4e9f574e03964d69bf73264d9b4d8d85]
      failureCount: 1
      lastFailureAt: "2027-01-05T14:04:01.436+0000"
    labels: {}
    run: {cmd: "echo no such table >&2; exit 3", cpus: 0.1, maxLaunchDelay: 3600, mem: 32, restart: {policy: NEVER}}
  shop.extract:
    activeRuns: {}
    history:
      lastSuccessAt: "2027-01-05T14:04:00.746+0000"
      successCount: 2
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:04:00.599+0000"
          finishedAt: "2027-01-05T14:04:00.746+0000"
          id: "20270105140400XJ4CI"
          items: {succeeded: 2, total: 2}
          parameters: {DAY: today}
          tasks:
            - shop.extract_20270105140400XJ4CI.a942687fb460491b8fdcaeb35b8467f9
            - shop.extract_20270105140400XJ4CI.6d51297750ce44a898641232e8263d10
        -
          createdAt: "2027-01-05T14:03:59.817+0000"
          finishedAt: "2027-01-05T14:03:59.947+0000"
          id: "20270105140359jXHMk"
          items: {succeeded: 2, total: 2}
          parameters: {DAY: today}
          tasks:
            - shop.extract_20270105140359jXHMk.13dc2c56e8514373bf62715028b45aaf
            - shop.extract_20270105140359jXHMk.3b3c19be89854569a3d3c0d2fc76a43a
    labels: {team: shop}
    run:
      cmd: "echo extracted >$MESOS_SANDBOX/part-1"
      count: 2
      cpus: 0.1
      maxLaunchDelay: 3600
      mem: 32
      parallelism: 1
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
      lastSuccessAt: "2027-01-05T14:04:00.800+0000"
      successCount: 2
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:04:00.746+0000"
          finishedAt: "2027-01-05T14:04:00.800+0000"
          id: "20270105140400Y594g"
          items: {succeeded: 1, total: 1}
          tasks: [shop.report_20270105140400Y594g.e30794d0866e4052b97b48a6d0c28aa9]
        -
          createdAt: "2027-01-05T14:03:59.947+0000"
          finishedAt: "2027-01-05T14:03:59.986+0000"
          id: "20270105140359LZQEN"
          items: {succeeded: 1, total: 1}
          tasks: [shop.report_20270105140359LZQEN.ddf281c28e974b1c88d7a52f0f5aa1bf]
    labels: {}
    run: {cmd: "true", cpus: 0.1, maxLaunchDelay: 3600, mem: 32, restart: {policy: NEVER}}
  shop.waiting:
    activeRuns:
      "20270105140400E8uAf": {createdAt: "2027-01-05T14:04:00.532+0000", status: INITIAL}
      "20270105140401HvhX2": {createdAt: "2027-01-05T14:04:01.329+0000", status: INITIAL}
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
  blog.seed: {history: [{createdAt: "2027-01-05T14:04:01.773+0000", number: 1, stable: true}]}
  shop.broken: {history: [{createdAt: "2027-01-05T14:03:59.703+0000", number: 1}]}
  shop.extract:
    history:
      -
        changed: [run.cmd, run.count, run.parallelism, run.parameters, run.restart, description, labels, schedules]
        createdAt: "2027-01-05T14:03:59.547+0000"
        number: 2
        stable: true
      - {createdAt: "2027-01-05T14:03:59.487+0000", number: 1}
  shop.report: {history: [{createdAt: "2027-01-05T14:03:59.599+0000", number: 1, stable: true}]}
  shop.waiting: {history: [{createdAt: "2027-01-05T14:03:59.770+0000", number: 1}]}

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
  jlh6zunf3w:
    author: alice
    comment: waits for its node
    created: "2027-01-05T14:04:10.183054738Z"
    service: /shop/unplaced
    until: "2027-03-29T22:04:10.183054738Z"

task failures:
  shop.broken_20270105140401ihWXF.4e9f574e03964d69bf73264d9b4d8d85:
    framework_id: c26a181e-53a0-4875-9a2a-371749eae1ce-0003
    message: Command exited with status 3
    node: voter1
    time: "2027-01-05T14:04:01.435383253Z"

snapshot schedule:
  interval_seconds: 21600
  keep: 28
  key: age1m2x7c5yzeguywhf7q47d0nxtrnggqh70wdr3vh4vau5nsf3jks0qhdd5x9
  secret: s3
  to: "s3://backups/cluster"

audit:
  "2027-01-05T14:03:23.22116856Z": alice POST /muster/v1/users 200 ann role=deployer
  "2027-01-05T14:03:23.411138969Z": alice POST /muster/v1/users 200 bob role=deployer group=/team
  "2027-01-05T14:03:23.565012212Z": alice POST /muster/v1/users 200 carol role=viewer
  "2027-01-05T14:03:23.620233502Z": alice POST /muster/v1/users 200 dave role=deployer
  "2027-01-05T14:03:23.672522171Z": alice DELETE /muster/v1/users/dave 200
  "2027-01-05T14:03:23.730623445Z": alice POST /muster/v1/users/alice/tokens 200
  "2027-01-05T14:03:23.802996174Z": alice POST /muster/v1/tokens 200 role=worker
  "2027-01-05T14:03:23.862099375Z": alice POST /muster/v1/tokens 200 role=any
  "2027-01-05T14:03:23.929793773Z": alice DELETE /muster/v1/tokens/06c1fd40 200
  "2027-01-05T14:03:24.007156497Z": alice POST /maintenance/schedule 200
  "2027-01-05T14:03:24.070924353Z": alice POST /machine/down 200
  "2027-01-05T14:03:24.181276354Z": "alice DELETE /muster/v1/members/12D3KooWRpXpEXWyWy7F1hDMP9BWgsNbLZ7dvF6v6bBYwK8MXhei?force=yes 200"
  "2027-01-05T14:03:24.225275089Z": alice POST /muster/v1/tokens 200 role=worker pool=shops label=city=oslo
  "2027-01-05T14:03:24.272038591Z": alice PATCH /muster/v1/members/worker.example 200 worker.example pool=default label=city=bergen
  "2027-01-05T14:03:24.317688007Z": "alice PATCH /muster/v1/settings/profiles/passwords 200 passwords (all nodes): executor_environment_variables,gc_delay"
  "2027-01-05T14:03:32.272976148Z": "alice PATCH /muster/v1/settings/profiles/shops 200 shops (pool shops): image_download_rate"
  "2027-01-05T14:03:32.327907807Z": alice UPDATE_QUOTA 200 keeper
  "2027-01-05T14:03:32.371806674Z": alice UPDATE_WEIGHTS 200 keeper
  "2027-01-05T14:03:32.398801937Z": alice PUT /muster/v1/groups/team 200 isolated=true allow=no-image egress=192.0.2.0/24
  "2027-01-05T14:03:32.456279754Z": alice SUBSCRIBE 200 finished@voter1
  "2027-01-05T14:03:32.631718661Z": alice TEARDOWN 202 c26a181e-53a0-4875-9a2a-371749eae1ce-0000
  "2027-01-05T14:03:32.755706668Z": alice RESERVE_RESOURCES 202 345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S1 keeper
  "2027-01-05T14:03:32.828133649Z": alice CREATE_VOLUMES 202 345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S1 keeper
  "2027-01-05T14:03:32.916964138Z": alice SUBSCRIBE 200 keeper
  "2027-01-05T14:03:44.411215782Z": alice PUT /muster/v1/users/ann 200 role=deployer group=/team
  "2027-01-05T14:03:44.64408126Z": alice PUT /muster/v1/secrets/shop/password 200
  "2027-01-05T14:03:44.684449015Z": alice PUT /muster/v1/secrets/shop/password 200
  "2027-01-05T14:03:44.732477586Z": alice PUT /muster/v1/secrets/spark-password 200
  "2027-01-05T14:03:44.771172087Z": alice PUT /muster/v1/secrets/s3 200
  "2027-01-05T14:03:44.861290098Z": alice PUT /muster/v1/secrets/shop/backup-key 200
  "2027-01-05T14:03:44.906844486Z": alice PUT /muster/v1/configs/shop/site 200
  "2027-01-05T14:03:44.949471722Z": alice PUT /muster/v1/configs/shop/site 200
  "2027-01-05T14:03:45.079217962Z": "alice POST /muster/v1/images/push?name=index.docker.io/library/box:1 200"
  "2027-01-05T14:03:45.247008016Z": "alice POST /muster/v1/images/push?name=index.docker.io/library/database:1 200"
  "2027-01-05T14:03:45.366757306Z": "alice POST /muster/v1/images/push?name=index.docker.io/team/tool:1 200"
  "2027-01-05T14:03:45.43379824Z": "alice PUT /v2/apps?force=true 200 /shop/db"
  "2027-01-05T14:03:46.229779943Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_db.instance-0d012ccf-2fd7-4893-9a3c-037db4d6fdf4._app.1 b2a39cba-b6e7-40bb-9302-ace80471c143 403097ed-f566-4892-b343-13ac01246fb7
  "2027-01-05T14:03:46.264963179Z": alice ATTACH_CONTAINER_INPUT 400 shop_db.instance-0d012ccf-2fd7-4893-9a3c-037db4d6fdf4._app.1 b2a39cba-b6e7-40bb-9302-ace80471c143 403097ed-f566-4892-b343-13ac01246fb7
  "2027-01-05T14:03:46.325438218Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_db.instance-3eea5ade-478a-4e70-85f8-a128ca0cec47._app.1 967be0a8-79da-429d-b8db-e133814358dd 9abc53ca-8cc2-433b-851d-063d47e1e447
  "2027-01-05T14:03:46.358063504Z": alice ATTACH_CONTAINER_INPUT 404 shop_db.instance-3eea5ade-478a-4e70-85f8-a128ca0cec47._app.1 967be0a8-79da-429d-b8db-e133814358dd 9abc53ca-8cc2-433b-851d-063d47e1e447
  "2027-01-05T14:03:46.420013475Z": "alice PUT /v2/apps?force=true 200 /shop/db"
  "2027-01-05T14:03:46.484205575Z": "alice PUT /v2/apps?force=true 200 /shop/archive"
  "2027-01-05T14:03:47.011956984Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_archive.instance-76b8bc46-8eb3-4514-963d-46b3c15e1fdb._app.1 33b31cda-b694-48fc-8505-c8502f555fc0 58e0ca6f-5459-49ef-86dd-1c0b149af88a
  "2027-01-05T14:03:47.043859005Z": alice ATTACH_CONTAINER_INPUT 404 via=voter1 shop_archive.instance-76b8bc46-8eb3-4514-963d-46b3c15e1fdb._app.1 33b31cda-b694-48fc-8505-c8502f555fc0 58e0ca6f-5459-49ef-86dd-1c0b149af88a
  "2027-01-05T14:03:47.094292169Z": "alice PUT /v2/apps/shop/archive?force=true 200"
  "2027-01-05T14:03:47.463647716Z": "alice PUT /v2/apps?force=true 200 /shop/moved"
  "2027-01-05T14:03:48.010508941Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_moved.instance-0961bd5d-7e44-4dec-98b0-141a91fb5f26._app.1 98d4fa17-6ea6-477d-9745-f0809475539c cc8bc725-6533-4e22-af05-a55a650b78ef
  "2027-01-05T14:03:48.031233851Z": alice ATTACH_CONTAINER_INPUT 404 via=voter1 shop_moved.instance-0961bd5d-7e44-4dec-98b0-141a91fb5f26._app.1 98d4fa17-6ea6-477d-9745-f0809475539c cc8bc725-6533-4e22-af05-a55a650b78ef
  "2027-01-05T14:03:48.097843208Z": "alice PUT /v2/apps?force=true 200 /shop/moved"
  "2027-01-05T14:03:48.172750213Z": alice POST /v2/moves 200 /shop/moved
  "2027-01-05T14:03:48.797439834Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_moved.instance-6d87037e-55fb-49d5-abc7-801eb1a78c38._app.1 c0e866ac-be63-45f4-abe3-33593bd553d9 f57b1bc8-8eb0-47c9-af96-f158964acf1a
  "2027-01-05T14:03:48.828716234Z": alice ATTACH_CONTAINER_INPUT 400 shop_moved.instance-6d87037e-55fb-49d5-abc7-801eb1a78c38._app.1 c0e866ac-be63-45f4-abe3-33593bd553d9 f57b1bc8-8eb0-47c9-af96-f158964acf1a
  "2027-01-05T14:03:48.881811724Z": "alice PUT /v2/apps?force=true 200 /shop/deleted"
  "2027-01-05T14:03:49.40209683Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_deleted.instance-c3676f83-d302-41f2-873e-3f2d55bcd511._app.1 02082638-56c1-4f6f-b728-65f68c3cbdca c601d510-86c1-4d4c-98d1-184ea27945a1
  "2027-01-05T14:03:49.432401711Z": alice ATTACH_CONTAINER_INPUT 404 via=voter1 shop_deleted.instance-c3676f83-d302-41f2-873e-3f2d55bcd511._app.1 02082638-56c1-4f6f-b728-65f68c3cbdca c601d510-86c1-4d4c-98d1-184ea27945a1
  "2027-01-05T14:03:49.484780408Z": "alice DELETE /v2/apps/shop/deleted?force=true 200"
  "2027-01-05T14:03:49.86900477Z": "alice PUT /v2/apps?force=true 200 /shop/ledger"
  "2027-01-05T14:03:50.409810825Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_ledger.instance-d0700f50-fcd5-42c7-a7d4-2ab51f4f1f16._app.1 f9deecfc-a456-4d9a-bc50-cf05f08e9659 3b5c20d6-d67f-4c91-9ee4-abda2cccbaaa
  "2027-01-05T14:03:50.438477458Z": alice ATTACH_CONTAINER_INPUT 404 via=voter1 shop_ledger.instance-d0700f50-fcd5-42c7-a7d4-2ab51f4f1f16._app.1 f9deecfc-a456-4d9a-bc50-cf05f08e9659 3b5c20d6-d67f-4c91-9ee4-abda2cccbaaa
  "2027-01-05T14:03:50.499498089Z": "alice PUT /v2/apps?force=true 200 /shop/ledger"
  "2027-01-05T14:03:56.931311252Z": "alice PUT /v2/apps?force=true 200 /shop/pod"
  "2027-01-05T14:03:57.466366227Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_pod.instance-a5cec992-1d1f-4c40-88d2-cabde3693f19.writer.1 e7b91bc9-07d3-4a20-9eb8-33bbed911306 56447607-9668-4270-bb17-8a10dc02b90c 765898c2-b198-49f3-aa34-19dc2e601ab2
  "2027-01-05T14:03:57.490227371Z": alice ATTACH_CONTAINER_INPUT 400 via=voter1 shop_pod.instance-a5cec992-1d1f-4c40-88d2-cabde3693f19.writer.1 e7b91bc9-07d3-4a20-9eb8-33bbed911306 56447607-9668-4270-bb17-8a10dc02b90c 765898c2-b198-49f3-aa34-19dc2e601ab2
  "2027-01-05T14:03:57.650502421Z": "alice PUT /v2/apps?force=true 200 /shop/proxy"
  "2027-01-05T14:03:58.039743006Z": alice POST /v2/apps 201 /shop/unplaced
  "2027-01-05T14:03:58.096107578Z": "alice PUT /v2/apps?force=true 200 /shop/vault"
  "2027-01-05T14:03:58.475730682Z": "alice PUT /v2/apps?force=true 200 /shop/web"
  "2027-01-05T14:03:59.023267442Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_web.instance-e96b369f-a98a-4d47-b2be-8ba7bad4abc7._app.1 5b46bf93-d7bd-424e-a668-e3a2c26b2cf4 8dda2b2a-32f2-411e-9b84-6584e7cba802
  "2027-01-05T14:03:59.050074773Z": alice ATTACH_CONTAINER_INPUT 400 shop_web.instance-e96b369f-a98a-4d47-b2be-8ba7bad4abc7._app.1 5b46bf93-d7bd-424e-a668-e3a2c26b2cf4 8dda2b2a-32f2-411e-9b84-6584e7cba802
  "2027-01-05T14:03:59.109290163Z": "alice PUT /v2/apps?force=true 200 /shop/api"
  "2027-01-05T14:03:59.257678364Z": "alice PUT /v2/apps?force=true 200 /shop/api"
  "2027-01-05T14:03:59.427144746Z": "ann PUT /v2/apps?force=true 200 /team/report"
  "2027-01-05T14:03:59.487037976Z": alice POST /v0/scheduled-jobs 201 shop.extract
  "2027-01-05T14:03:59.546235823Z": alice POST /v0/scheduled-jobs 409 shop.extract
  "2027-01-05T14:03:59.54723246Z": alice PUT /v0/scheduled-jobs/shop.extract 200 shop.extract
  "2027-01-05T14:03:59.599641344Z": alice POST /v0/scheduled-jobs 201 shop.report
  "2027-01-05T14:03:59.703165058Z": alice POST /v0/scheduled-jobs 201 shop.broken
  "2027-01-05T14:03:59.769907725Z": alice POST /v0/scheduled-jobs 201 shop.waiting
  "2027-01-05T14:03:59.817267894Z": alice POST /v1/jobs/shop.extract/runs 201
  "2027-01-05T14:04:00.532760778Z": alice POST /v1/jobs/shop.waiting/runs 201
  "2027-01-05T14:04:00.598932786Z": alice POST /v1/jobs/shop.extract/runs 201
  "2027-01-05T14:04:01.328970618Z": alice POST /v1/jobs/shop.waiting/runs 201
  "2027-01-05T14:04:01.368694758Z": alice POST /v1/jobs/shop.broken/runs 201
  "2027-01-05T14:04:01.503210289Z": alice POST /muster/v1/csi/volumes 200 disk vol-1
  "2027-01-05T14:04:01.711186548Z": alice PUT /muster/v1/configs/blog/compose/volumes 200
  "2027-01-05T14:04:01.715590906Z": alice PUT /muster/v1/configs/blog/bind.site.conf 200
  "2027-01-05T14:04:01.719497071Z": alice PUT /muster/v1/secrets/blog/password 200
  "2027-01-05T14:04:01.732717869Z": "alice PUT /v2/apps?force=true 200 /blog/db /blog/web"
  "2027-01-05T14:04:01.773107715Z": alice DELETE /v1/jobs/blog.seed 404
  "2027-01-05T14:04:01.773567055Z": alice POST /v0/scheduled-jobs 201 blog.seed
  "2027-01-05T14:04:01.781100904Z": alice POST /v1/jobs/blog.seed/runs 201
  "2027-01-05T14:04:01.960042901Z": "alice PUT /v2/apps?force=true 200 /blog/db"
  "2027-01-05T14:04:05.439898694Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-bfc512e8-73a4-4a7b-bedf-5cbd77bd5667._app.1 ed977f34-534f-4d9a-9e96-a0db29c277b0 eb0d90a0-ad1b-4b62-9d02-b325c81b292f
  "2027-01-05T14:04:05.470549623Z": alice ATTACH_CONTAINER_INPUT 400 blog_db.instance-bfc512e8-73a4-4a7b-bedf-5cbd77bd5667._app.1 ed977f34-534f-4d9a-9e96-a0db29c277b0 eb0d90a0-ad1b-4b62-9d02-b325c81b292f
  "2027-01-05T14:04:05.540420247Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-bfc512e8-73a4-4a7b-bedf-5cbd77bd5667._app.1 82550686-7a9a-4583-b7ec-a8e31273200a eb0d90a0-ad1b-4b62-9d02-b325c81b292f
  "2027-01-05T14:04:05.571886523Z": alice ATTACH_CONTAINER_INPUT 404 blog_db.instance-bfc512e8-73a4-4a7b-bedf-5cbd77bd5667._app.1 82550686-7a9a-4583-b7ec-a8e31273200a eb0d90a0-ad1b-4b62-9d02-b325c81b292f
  "2027-01-05T14:04:05.624396506Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-bfc512e8-73a4-4a7b-bedf-5cbd77bd5667._app.1 3b1900a9-7292-4d40-91af-dc390ca01247 eb0d90a0-ad1b-4b62-9d02-b325c81b292f
  "2027-01-05T14:04:05.65513607Z": alice ATTACH_CONTAINER_INPUT 404 blog_db.instance-bfc512e8-73a4-4a7b-bedf-5cbd77bd5667._app.1 3b1900a9-7292-4d40-91af-dc390ca01247 eb0d90a0-ad1b-4b62-9d02-b325c81b292f
  "2027-01-05T14:04:05.700839718Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-bfc512e8-73a4-4a7b-bedf-5cbd77bd5667._app.1 abdad9a6-7116-45b0-8d20-fdf9e53d8fd7 eb0d90a0-ad1b-4b62-9d02-b325c81b292f
  "2027-01-05T14:04:05.73962524Z": alice ATTACH_CONTAINER_INPUT 404 blog_db.instance-bfc512e8-73a4-4a7b-bedf-5cbd77bd5667._app.1 abdad9a6-7116-45b0-8d20-fdf9e53d8fd7 eb0d90a0-ad1b-4b62-9d02-b325c81b292f
  "2027-01-05T14:04:05.897841595Z": alice PUT /muster/v1/configs/wiki/compose/volumes 200
  "2027-01-05T14:04:05.90369147Z": "alice PUT /v2/apps?force=true 200 /wiki/db"
  "2027-01-05T14:04:09.667246084Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 wiki_db.instance-9eddc199-efb4-4973-ac31-cd74bff8c4c3._app.1 0a46d1f7-e509-4c6d-9538-801908da1c3f 42c014ab-a2b2-445a-887f-6fad271ad754
  "2027-01-05T14:04:09.696514795Z": alice ATTACH_CONTAINER_INPUT 400 via=voter1 wiki_db.instance-9eddc199-efb4-4973-ac31-cd74bff8c4c3._app.1 0a46d1f7-e509-4c6d-9538-801908da1c3f 42c014ab-a2b2-445a-887f-6fad271ad754
  "2027-01-05T14:04:09.759851092Z": alice PATCH /muster/v1/members/worker.example 200 worker.example pool=default label=control-plane=yes
  "2027-01-05T14:04:09.81419512Z": alice DEACTIVATE_AGENT 200 345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S1
  "2027-01-05T14:04:09.870967024Z": alice POST /muster/v1/kubernetes 200 kubernetes
  "2027-01-05T14:04:09.935408371Z": alice PATCH /muster/v1/members/worker.example 200 worker.example pool=default remove-label=control-plane
  "2027-01-05T14:04:10.035019779Z": alice REACTIVATE_AGENT 200 345dc83d-7b1c-4c69-9a5b-f7ae85211a55-S1
  "2027-01-05T14:04:10.115035411Z": alice PUT /muster/v1/webhooks/ops 200 ops
  "2027-01-05T14:04:10.182994285Z": "alice POST /muster/v1/silences 200 jlh6zunf3w /shop/unplaced until 2027-03-29T22:04:10Z"
  "2027-01-05T14:04:10.253225354Z": "alice PATCH /muster/v1/sso/corp 200 issuer=http://127.0.0.1:9000/sso client=muster ci=false ttl=8h0m0s name-claim=email"
  "2027-01-05T14:04:10.303051912Z": alice PUT /muster/v1/sso/corp/rules/team 200 role=deployer group=/team groups=team
  "2027-01-05T14:04:10.373378249Z": "alice PATCH /muster/v1/sso/ci 200 issuer=http://127.0.0.1:9000/sso client=muster-ci ci=true ttl=1h0m0s"
  "2027-01-05T14:04:10.429955088Z": alice PUT /muster/v1/sso/ci/rules/shop 200 role=deployer group=/shop repository=acme/shop
  "2027-01-05T14:04:10.506669718Z": alice POST /v2/backups 200 /shop/db
  "2027-01-05T14:04:10.625833682Z": alice POST /v2/backups 200 /shop/db
  "2027-01-05T14:04:10.716769213Z": alice POST /muster/v1/secrets-key/export 200
  "2027-01-05T14:04:10.767373478Z": alice POST /v2/backups 200 /shop/ledger
  "2027-01-05T14:04:10.836808306Z": alice PUT /muster/v1/token-policy 200 max-ttl=72000h0m0s
  "2027-01-05T14:04:10.955177461Z": alice PUT /muster/v1/snapshot-schedule 200
  "2027-01-05T14:04:11.030614629Z": alice GET /muster/v1/registry 200
  "2027-01-05T14:04:11.076425958Z": alice GET /muster/v1/registry 200

ports:
  voter1: {tcp 443: open, tcp 5055: open, tcp 80: open, tcp 8080: open, tcp 8081: open, udp 5055: open, udp 5353: open}
  worker.example: {tcp 5055: open, tcp 8081: open, udp 5055: open, udp 5353: open}
