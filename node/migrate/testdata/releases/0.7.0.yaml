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
    agent_id: "057e4199-0587-4916-b80b-5d8522a2caea-S0"
    hostname: voter1
    peer: "12D3KooWSR7XUWCRvLRmq3TccJC3FzfYLQp6BiaZJcjVLppVWp36"
    zone: north/
  worker.example:
    agent_id: "057e4199-0587-4916-b80b-5d8522a2caea-S1"
    confined: true
    hostname: worker.example
    peer: "12D3KooWDp4dnpXvUFnAoRLy2NFEwaf793ZUhLUfqmByumN1Esmz"
    zone: north/b

assignments:
  voter1: {peer: "12D3KooWSR7XUWCRvLRmq3TccJC3FzfYLQp6BiaZJcjVLppVWp36", pool: default}
  worker.example: {labels: {city: bergen}, peer: "12D3KooWDp4dnpXvUFnAoRLy2NFEwaf793ZUhLUfqmByumN1Esmz", pool: default}

agents:
  voter1:
    attributes: {muster.privileged_roles: kubernetes, rack: voter1}
    domain: {fault_domain: {region: {name: north}, zone: {}}}
    id: "057e4199-0587-4916-b80b-5d8522a2caea-S0"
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
    id: "057e4199-0587-4916-b80b-5d8522a2caea-S1"
    reserved_resources: {keeper: {cpus: 0.5, disk: 16, mem: 64}, services: {cpus: 0.55, disk: 2122, mem: 224}}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}

settings:
  voter1: {executor_environment_variables: "<redacted>", gc_delay: "2d", region: north}
  worker.example: {executor_environment_variables: "<redacted>", gc_delay: "2d", region: north, role: worker, zone: b}

flags:
  "057e4199-0587-4916-b80b-5d8522a2caea-S0":
    agent_api: "127.0.0.1:5051"
    api: "[::]:5050"
    container_ipv6: "true"
    docker_user_rules: "true"
    hostname: voter1
    port_forwarding: auto
  "057e4199-0587-4916-b80b-5d8522a2caea-S1":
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
  fingerprint: c6251e74df978e92

join tokens:
  "8cc3a945": {created: "2027-01-05T14:07:50.291553808Z", issuer: alice, role: worker, uses: 3}
  a4122347:
    created: "2027-01-05T14:07:50.628967859Z"
    issuer: alice
    labels: {city: oslo}
    pool: shops
    role: worker
    uses: 1

users:
  alice:
    addedBy: "muster:root"
    created: "2027-01-05T14:07:49.196Z"
    role: admin
    tokens:
      - {created: "2027-01-05T14:07:49.196Z", id: qe7vriti, issuer: "muster:root"}
      - {created: "2027-01-05T14:07:50.263Z", description: spare, id: wh7p6jv5, issuer: alice}
  ann:
    addedBy: alice
    created: "2027-01-05T14:07:50.033Z"
    group: /team
    role: deployer
    tokens: [{created: "2027-01-05T14:07:50.033Z", description: laptop, id: oydaksq2, issuer: alice}]
  bob:
    addedBy: alice
    created: "2027-01-05T14:07:50.109Z"
    group: /team
    role: deployer
    tokens: [{created: "2027-01-05T14:07:50.109Z", expires: "2125-07-30T14:07:50.109Z", id: mwfkev4c, issuer: alice}]
  carol:
    addedBy: alice
    created: "2027-01-05T14:07:50.181Z"
    role: viewer
    tokens: [{created: "2027-01-05T14:07:50.181Z", id: "3h76l5t6", issuer: alice}]

logins:
  admin: {name: alice, role: admin}
  ann: {group: /team, name: ann, role: deployer}
  bob: {group: /team, name: bob, role: deployer}

credentials:
  "3h76l5t6": {holder: carol, issuer: alice, kind: api-token}
  alice: {holder: alice, issuer: "muster:root", kind: admin}
  ci: {holder: "http://127.0.0.1:9000/sso", issuer: alice, kind: sso-provider}
  ci/shop: {holder: deployer, issuer: alice, kind: sso-rule}
  corp: {holder: "http://127.0.0.1:9000/sso", issuer: alice, kind: sso-provider}
  corp/team: {holder: deployer, issuer: alice, kind: sso-rule}
  mwfkev4c: {expires: "2125-07-30T14:07:50.109Z", holder: bob, issuer: alice, kind: api-token}
  ops: {holder: "127.0.0.1:9000", issuer: alice, kind: webhook}
  oydaksq2: {holder: ann, issuer: alice, kind: api-token}
  qe7vriti: {holder: alice, issuer: "muster:root", kind: api-token}
  wh7p6jv5: {holder: alice, issuer: alice, kind: api-token}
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
  /team: {allow: [no-image], egress: ["192.0.2.0/24"], isolated: true, quota: {cpus: 2, mem: 1024}, weight: 2}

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
  completed: {"3af0996b-0686-4c71-965e-e8b2362709f9-0000": {name: finished@voter1, principal: alice, roles: ["*"]}}
  current:
    "3af0996b-0686-4c71-965e-e8b2362709f9-0001": {name: keeper, principal: alice, roles: [keeper]}
    "3af0996b-0686-4c71-965e-e8b2362709f9-0002": {name: marathon, principal: "muster:services"}
    "3af0996b-0686-4c71-965e-e8b2362709f9-0003": {name: metronome, principal: "muster:services"}
    "3af0996b-0686-4c71-965e-e8b2362709f9-0004": {name: kubernetes-kubernetes, principal: "muster:services"}

variables:
  admin: {name: offset, size: 19, value: stored by the admin, version: "9957081a-d718-4955-b17f-d151a3515bc5"}
  ann: {name: offset, size: 13, value: stored by bob, version: b2e95dd3-84b2-4ed2-9992-09e6c73d73b4}
  bob: {name: offset, size: 13, value: stored by bob, version: b2e95dd3-84b2-4ed2-9992-09e6c73d73b4}

secrets:
  /blog/password:
    kind: secret
    scope: {group: /blog}
    version: 1
    versions: [{created: "2027-01-05T14:08:46Z", version: 1}]
  /kubernetes/kubernetes/ca: {}
  /kubernetes/kubernetes/encryption-config: {}
  /kubernetes/kubernetes/etcd-ca: {}
  /kubernetes/kubernetes/front-proxy-ca: {}
  /kubernetes/kubernetes/service-account-key: {}
  /s3: {kind: secret, scope: {group: /}, version: 1, versions: [{created: "2027-01-05T14:08:10Z", version: 1}]}
  /shop/backup-key:
    kind: secret
    scope: {group: /shop}
    version: 1
    versions: [{created: "2027-01-05T14:08:10Z", version: 1}]
  /shop/password:
    kind: secret
    scope: {group: /shop}
    version: 2
    versions: [{created: "2027-01-05T14:08:10Z", version: 1}, {created: "2027-01-05T14:08:10Z", version: 2}]
  /spark-password:
    kind: secret
    scope: {role: spark}
    version: 1
    versions: [{created: "2027-01-05T14:08:10Z", version: 1}]

configs:
  /blog/bind.site.conf:
    files: [{data: "site = blog\n", mode: 420}]
    kind: config
    name: /blog/bind.site.conf
    scope: {group: /blog}
    version: 1
    versions: [{created: "2027-01-05T14:08:46Z", size: 12, version: 1}]
  /blog/compose/volumes:
    files:
      -
        data: "{\n  \"format\": 1,\n  \"volumes\": [\n    {\n      \"path\": \"compose/shared\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"volume\",\n          \"name\": \"blog_shared\"\n        }\n      ],\n      \"scope\": \"shared\",\n      \"node\": \"voter1\"\n    },\n    {\n      \"service\": \"/blog/db\",\n      \"path\": \"own\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"volume\",\n          \"name\": \"blog_own\"\n        }\n      ],\n      \"scope\": \"instance\"\n    },\n    {\n      \"service\": \"/blog/db\",\n      \"path\": \"bind.bind\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"bind mount\",\n          \"name\": \"bind\"\n        }\n      ],\n      \"scope\": \"instance\",\n      \"localPath\": \"/var/lib/shared/projects/blog/bind\"\n    },\n    {\n      \"service\": \"/blog/db\",\n      \"path\": \"anonymous.anonymous\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"anonymous volume\",\n          \"name\": \"db:/anonymous\"\n        }\n      ],\n      \"scope\": \"instance\"\n    }\n  ]\n}"
    kind: config
    name: /blog/compose/volumes
    scope: {group: /blog/compose}
    version: 1
    versions: [{created: "2027-01-05T14:08:46Z", size: 1013, version: 1}]
  /shop/site:
    files: [{data: "body {}\n", path: css/site.css}, {data: "second page\n", path: index.html}]
    kind: config
    name: /shop/site
    scope: {group: /shop}
    version: 2
    versions:
      - {created: "2027-01-05T14:08:10Z", size: 19, tree: true, version: 1}
      - {created: "2027-01-05T14:08:10Z", size: 20, tree: true, version: 2}
  /wiki/compose/volumes:
    files:
      -
        data: "{\n  \"format\": 1,\n  \"volumes\": [\n    {\n      \"service\": \"/wiki/db\",\n      \"path\": \"own\",\n      \"project\": \"wiki\",\n      \"sources\": [\n        {\n          \"kind\": \"volume\",\n          \"name\": \"wiki_own\"\n        }\n      ],\n      \"scope\": \"instance\"\n    },\n    {\n      \"service\": \"/wiki/db\",\n      \"path\": \"anonymous.image\",\n      \"project\": \"wiki\",\n      \"sources\": [\n        {\n          \"kind\": \"anonymous volume\",\n          \"name\": \"db:/image\"\n        }\n      ],\n      \"scope\": \"instance\"\n    }\n  ]\n}"
    kind: config
    name: /wiki/compose/volumes
    scope: {group: /wiki/compose}
    version: 1
    versions: [{created: "2027-01-05T14:08:50Z", size: 497, version: 1}]

first config:
  files: [{data: "body {}\n", path: css/site.css}, {data: "first page\n", path: index.html}]
  kind: config
  name: /shop/site
  scope: {group: /shop}
  version: 2
  versions:
    - {created: "2027-01-05T14:08:10Z", size: 19, tree: true, version: 1}
    - {created: "2027-01-05T14:08:10Z", size: 20, tree: true, version: 2}

images:
  "index.docker.io/library/box:1":
    blobs:
      - {digest: "sha256:50bcaf1f3b176b95267c00b4d00dfc5aee3a910bd23512cdf1f8dc7b45e08833", scope: pushed, size: 423}
      - {digest: "sha256:c41bc958265bd3791ffe8fd2713ceb1ae76bfe432cb4f7b1f55a2f11f6f0dc10", scope: pushed, size: 248}
      - {digest: "sha256:dc8ebb157552cd9f06cef0de5c416949af7743fba8c88a9dcd375498b9601471", scope: pushed, size: 192}
    id: "sha256:c41bc958265bd3791ffe8fd2713ceb1ae76bfe432cb4f7b1f55a2f11f6f0dc10"
    platform: linux/amd64
    pushed: "2027-01-05T14:08:10.90182647Z"
    size: 863
  "index.docker.io/library/database:1":
    blobs:
      - {digest: "sha256:151fa30f2de001ad522d1d810ed8649947ea80f159d906b52b439942aeb573a2", scope: pushed, size: 423}
      - {digest: "sha256:1700d4eeb48d1465d65f8639981a445f4f19e4e14dfaad44f80b2a0e56756366", scope: pushed, size: 291}
      - {digest: "sha256:526351575e2ac878cdf1da035853ec6dd4c75f14186916c61045effaadd5d100", scope: pushed, size: 193}
    id: "sha256:1700d4eeb48d1465d65f8639981a445f4f19e4e14dfaad44f80b2a0e56756366"
    platform: linux/amd64
    pushed: "2027-01-05T14:08:10.968466024Z"
    size: 907
  "index.docker.io/team/tool:1":
    blobs:
      - {digest: "sha256:5e87e40b393fbf4393363958d27d8b11cb486ca13dd76e68c5be2d16c994f0f0", scope: pushed, size: 423}
      - {digest: "sha256:52b30a6ac91ce8ca4787fca963948d48a02b7dcf8aca1755d6284e4bf2948687", scope: pushed, size: 248}
      - {digest: "sha256:990a9e60867398895808acd71faae25c6412c61dff4748b0b2e003a73c62b02c", scope: pushed, size: 194}
    id: "sha256:52b30a6ac91ce8ca4787fca963948d48a02b7dcf8aca1755d6284e4bf2948687"
    platform: linux/amd64
    pushed: "2027-01-05T14:08:11.037817395Z"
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
    images: [{digest: "sha256:50bcaf1f3b176b95267c00b4d00dfc5aee3a910bd23512cdf1f8dc7b45e08833", name: "box:1"}]
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.edition: "2"
      muster.compose.follows: present
      muster.compose.image: "{\"digest\":\"sha256:50bcaf1f3b176b95267c00b4d00dfc5aee3a910bd23512cdf1f8dc7b45e08833\",\"defaults\":{}}"
      muster.compose.image-volumes: none
      muster.compose.items: "secret:/blog/password"
      muster.compose.networks: blog_back
      muster.compose.node: voter1
      muster.compose.project: blog
      muster.compose.revision: "3"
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
    version: "2027-01-05T14:08:46.926Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:08:46.847Z", lastScalingAt: "2027-01-05T14:08:46.926Z"}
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
    images: [{digest: "sha256:50bcaf1f3b176b95267c00b4d00dfc5aee3a910bd23512cdf1f8dc7b45e08833", name: "box:1"}]
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.edition: "2"
      muster.compose.follows: present
      muster.compose.image: "{\"digest\":\"sha256:50bcaf1f3b176b95267c00b4d00dfc5aee3a910bd23512cdf1f8dc7b45e08833\",\"defaults\":{}}"
      muster.compose.image-volumes: none
      muster.compose.items: "config:/blog/bind.site.conf"
      muster.compose.networks: "blog_back,blog_default"
      muster.compose.node: voter1
      muster.compose.project: blog
      muster.compose.retries: "3"
      muster.compose.revision: "3"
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
    version: "2027-01-05T14:08:46.847Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:08:46.847Z", lastScalingAt: "2027-01-05T14:08:46.847Z"}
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
    version: "2027-01-05T14:08:44.064Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:08:44.064Z", lastScalingAt: "2027-01-05T14:08:44.064Z"}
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
    version: "2027-01-05T14:08:18.498Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:08:14.889Z", lastScalingAt: "2027-01-05T14:08:18.498Z"}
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
    version: "2027-01-05T14:08:14.847Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:08:11.070Z", lastScalingAt: "2027-01-05T14:08:11.070Z"}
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
    version: "2027-01-05T14:08:30.280Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:08:26.715Z", lastScalingAt: "2027-01-05T14:08:26.715Z"}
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
    version: "2027-01-05T14:08:22.457Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:08:18.877Z", lastScalingAt: "2027-01-05T14:08:18.877Z"}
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
    version: "2027-01-05T14:08:39.977Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:08:39.977Z", lastScalingAt: "2027-01-05T14:08:39.977Z"}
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
    version: "2027-01-05T14:08:40.358Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:08:40.358Z", lastScalingAt: "2027-01-05T14:08:40.358Z"}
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
    labels: {muster.locality: cluster}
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
    version: "2027-01-05T14:08:40.389Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:08:40.389Z", lastScalingAt: "2027-01-05T14:08:40.389Z"}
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
    cpuClass: batch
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
    images: [{digest: "sha256:50bcaf1f3b176b95267c00b4d00dfc5aee3a910bd23512cdf1f8dc7b45e08833", name: "box:1"}]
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
    version: "2027-01-05T14:08:43.497Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:08:43.497Z", lastScalingAt: "2027-01-05T14:08:43.497Z"}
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
    version: "2027-01-05T14:08:44.668Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:08:44.668Z", lastScalingAt: "2027-01-05T14:08:44.668Z"}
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
    images: [{digest: "sha256:151fa30f2de001ad522d1d810ed8649947ea80f159d906b52b439942aeb573a2", name: "database:1"}]
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.edition: "2"
      muster.compose.image: "{\"digest\":\"sha256:151fa30f2de001ad522d1d810ed8649947ea80f159d906b52b439942aeb573a2\",\"defaults\":{}}"
      muster.compose.image-volumes: /image
      muster.compose.project: wiki
      muster.compose.revision: "3"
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
    version: "2027-01-05T14:08:50.447Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:08:50.447Z", lastScalingAt: "2027-01-05T14:08:50.447Z"}

service versions:
  /blog/db:
    "2027-01-05T14:08:46.847Z":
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
      killSelection: YOUNGEST_FIRST
      labels:
        muster.compose.edition: "2"
        muster.compose.follows: present
        muster.compose.image: "{\"digest\":\"sha256:50bcaf1f3b176b95267c00b4d00dfc5aee3a910bd23512cdf1f8dc7b45e08833\",\"defaults\":{}}"
        muster.compose.image-volumes: none
        muster.compose.items: "secret:/blog/password"
        muster.compose.networks: blog_back
        muster.compose.node: voter1
        muster.compose.project: blog
        muster.compose.revision: "3"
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
    "2027-01-05T14:08:46.926Z": {instances: 1}
  /blog/web:
    "2027-01-05T14:08:46.847Z":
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
      instances: 1
      killSelection: YOUNGEST_FIRST
      labels:
        muster.compose.edition: "2"
        muster.compose.follows: present
        muster.compose.image: "{\"digest\":\"sha256:50bcaf1f3b176b95267c00b4d00dfc5aee3a910bd23512cdf1f8dc7b45e08833\",\"defaults\":{}}"
        muster.compose.image-volumes: none
        muster.compose.items: "config:/blog/bind.site.conf"
        muster.compose.networks: "blog_back,blog_default"
        muster.compose.node: voter1
        muster.compose.project: blog
        muster.compose.retries: "3"
        muster.compose.revision: "3"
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
    "2027-01-05T14:08:43.987Z":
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
    "2027-01-05T14:08:44.064Z": {env: {SHOW: echo canary}}
  /shop/archive:
    "2027-01-05T14:08:14.889Z":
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
    "2027-01-05T14:08:18.498Z": {}
  /shop/db:
    "2027-01-05T14:08:11.070Z":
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
    "2027-01-05T14:08:14.847Z":
      backup: {keep: 7, schedule: "0 3 * * *", to: /var/lib/shared/backups}
      labels: {revision: "2"}
  /shop/ledger:
    "2027-01-05T14:08:26.715Z":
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
    "2027-01-05T14:08:30.280Z":
      backup: {keySecret: /shop/backup-key, schedule: "0 4 * * *", to: /var/lib/shared/backups}
      standby: {constraints: [[hostname, IS, voter1]]}
  /shop/moved:
    "2027-01-05T14:08:18.877Z":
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
    "2027-01-05T14:08:22.457Z": {constraints: removed}
  /shop/proxy:
    "2027-01-05T14:08:39.977Z":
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
    "2027-01-05T14:08:40.358Z":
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
    "2027-01-05T14:08:40.389Z":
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
      labels: {muster.locality: cluster}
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
    "2027-01-05T14:08:43.497Z":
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
      cpuClass: batch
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
    "2027-01-05T14:08:44.668Z":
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
    "2027-01-05T14:08:50.447Z":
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
        muster.compose.image: "{\"digest\":\"sha256:151fa30f2de001ad522d1d810ed8649947ea80f159d906b52b439942aeb573a2\",\"defaults\":{}}"
        muster.compose.image-volumes: /image
        muster.compose.project: wiki
        muster.compose.revision: "3"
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
    version: "2027-01-05T14:08:36.760Z"
    volumes: [{name: data, persistent: {size: 16}}]

service groups:
  groups:
    /blog: {groups: {}}
    /kubernetes: {groups: {/kubernetes/kubernetes: {groups: {}}}}
    /shop: {groups: {}}
    /team: {groups: {}}
    /wiki: {groups: {}}

deployments:
  "3cb32ec5-2e25-4e73-89d3-d8943554de8e":
    affectedApps: [/shop/unplaced]
    currentStep: 2
    steps:
      - {actions: [{action: StartApplication, app: /shop/unplaced}]}
      - {actions: [{action: ScaleApplication, app: /shop/unplaced}]}
    totalSteps: 2
    version: "2027-01-05T14:08:40.358Z"
  b862574a-35fa-4dc7-989f-2ecc79e887d0:
    affectedApps: [/shop/api]
    currentStep: 1
    rollbackVersions: {/shop/api: 1}
    steps: [{actions: [{action: RestartApplication, app: /shop/api, canary: true}]}]
    totalSteps: 1
    version: "2027-01-05T14:08:44.064Z"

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

ingress certificate: "CN=shop.example.org, sha256:d7951c3fd68496bea33b1571828f34a0af22fb5afa1144d2c81ef916d54df775"

volumes:
  /blog/compose/shared: {host: voter1, state: in use}
  /shop/uploads: {host: voter1, state: in use}
  blog_db.instance-07fb1b38-403f-4ec1-b23c-e286a36403d8:
    agentId: "057e4199-0587-4916-b80b-5d8522a2caea-S0"
    host: voter1
    role: services
    serviceId: /blog/db
    state: in use
    volumes:
      -
        containerPath: volumes
        persistenceId: "blog_db#volumes#07fb1b38-403f-4ec1-b23c-e286a36403d8"
        runSpecId: /blog/db
        size: 3072
        uuid: "07fb1b38-403f-4ec1-b23c-e286a36403d8"
  shop_archive.instance-d226c77b-8ff4-483a-9263-4f2555890838:
    agentId: "057e4199-0587-4916-b80b-5d8522a2caea-S1"
    host: worker.example
    role: services
    serviceId: /shop/archive
    state: spare
    volumes:
      -
        containerPath: data
        persistenceId: "shop_archive#data#d226c77b-8ff4-483a-9263-4f2555890838"
        runSpecId: /shop/archive
        size: 16
        uuid: d226c77b-8ff4-483a-9263-4f2555890838
  shop_db.instance-2b14fc34-1f36-4bbb-871e-ca0ed5c46a1f:
    agentId: "057e4199-0587-4916-b80b-5d8522a2caea-S0"
    host: voter1
    role: services
    serviceId: /shop/db
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_db#data#2b14fc34-1f36-4bbb-871e-ca0ed5c46a1f"
        runSpecId: /shop/db
        size: 16
        uuid: "2b14fc34-1f36-4bbb-871e-ca0ed5c46a1f"
  shop_db.instance-c7ddd270-4619-457d-a862-0a53616956f3:
    agentId: "057e4199-0587-4916-b80b-5d8522a2caea-S0"
    host: voter1
    index: 1
    role: services
    serviceId: /shop/db
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_db#data#c7ddd270-4619-457d-a862-0a53616956f3"
        runSpecId: /shop/db
        size: 16
        uuid: c7ddd270-4619-457d-a862-0a53616956f3
  shop_ledger.instance-af0d9c8a-71bf-4440-8368-b1b1be4d3123:
    agentId: "057e4199-0587-4916-b80b-5d8522a2caea-S1"
    host: worker.example
    role: services
    serviceId: /shop/ledger
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_ledger#data#af0d9c8a-71bf-4440-8368-b1b1be4d3123"
        runSpecId: /shop/ledger
        size: 16
        uuid: af0d9c8a-71bf-4440-8368-b1b1be4d3123
  shop_ledger.instance-df362392-1e67-43ca-b128-a8d6f2c72a5f:
    agentId: "057e4199-0587-4916-b80b-5d8522a2caea-S0"
    host: voter1
    role: services
    serviceId: /shop/ledger
    state: standby
    volumes:
      -
        containerPath: data
        persistenceId: "shop_ledger#data#df362392-1e67-43ca-b128-a8d6f2c72a5f"
        runSpecId: /shop/ledger
        size: 16
        uuid: df362392-1e67-43ca-b128-a8d6f2c72a5f
  shop_moved.instance-160310ec-6969-40aa-97ce-b2dec75b2f59:
    agentId: "057e4199-0587-4916-b80b-5d8522a2caea-S0"
    host: voter1
    role: services
    serviceId: /shop/moved
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_moved#data#160310ec-6969-40aa-97ce-b2dec75b2f59"
        runSpecId: /shop/moved
        size: 16
        uuid: "160310ec-6969-40aa-97ce-b2dec75b2f59"
  shop_moved.instance-e3620dae-4150-4ba5-83e5-10babf62baae:
    agentId: "057e4199-0587-4916-b80b-5d8522a2caea-S1"
    host: worker.example
    role: services
    serviceId: /shop/moved
    state: retained
    volumes:
      -
        containerPath: data
        persistenceId: "shop_moved#data#e3620dae-4150-4ba5-83e5-10babf62baae"
        runSpecId: /shop/moved
        size: 16
        uuid: e3620dae-4150-4ba5-83e5-10babf62baae
  shop_pod.instance-672a99f0-267e-4112-87b6-084d84858cdf:
    agentId: "057e4199-0587-4916-b80b-5d8522a2caea-S1"
    host: worker.example
    role: services
    serviceId: /shop/pod
    state: in use
    volumes:
      -
        containerPath: volumes/data
        persistenceId: "shop_pod#volumes_data#672a99f0-267e-4112-87b6-084d84858cdf"
        runSpecId: /shop/pod
        size: 16
        uuid: "672a99f0-267e-4112-87b6-084d84858cdf"
  wiki_db.instance-98526bdf-e240-4902-ab4e-0845f1b2d543:
    agentId: "057e4199-0587-4916-b80b-5d8522a2caea-S1"
    host: worker.example
    role: services
    serviceId: /wiki/db
    state: in use
    volumes:
      -
        containerPath: volumes
        persistenceId: "wiki_db#volumes#98526bdf-e240-4902-ab4e-0845f1b2d543"
        runSpecId: /wiki/db
        size: 2048
        uuid: "98526bdf-e240-4902-ab4e-0845f1b2d543"

volumes on nodes:
  voter1:
    trash: {}
    volumes:
      "blog_db#volumes#07fb1b38-403f-4ec1-b23c-e286a36403d8":
        instance_id: blog_db.instance-07fb1b38-403f-4ec1-b23c-e286a36403d8
        kind: service
        lineage: "1d61d08c06d6aa9a"
        owner: /blog/db
        role: services
      compose/shared: {kind: group, owner: /blog}
      "shop_db#data#2b14fc34-1f36-4bbb-871e-ca0ed5c46a1f":
        instance_id: shop_db.instance-2b14fc34-1f36-4bbb-871e-ca0ed5c46a1f
        kind: service
        lineage: "1d2d55bd69e5c2f2"
        owner: /shop/db
        role: services
      "shop_db#data#c7ddd270-4619-457d-a862-0a53616956f3":
        instance_id: shop_db.instance-c7ddd270-4619-457d-a862-0a53616956f3
        kind: service
        lineage: "1f4f1c27d97fc500"
        owner: /shop/db
        role: services
      "shop_ledger#data#df362392-1e67-43ca-b128-a8d6f2c72a5f":
        instance_id: shop_ledger.instance-df362392-1e67-43ca-b128-a8d6f2c72a5f
        kind: service
        lineage: "1e2d578eb74232c0"
        owner: /shop/ledger
        role: services
      "shop_moved#data#160310ec-6969-40aa-97ce-b2dec75b2f59":
        instance_id: shop_moved.instance-160310ec-6969-40aa-97ce-b2dec75b2f59
        kind: service
        lineage: "1e264594463cca99"
        owner: /shop/moved
        role: services
      uploads: {kind: group, owner: /shop}
  worker.example:
    trash:
      "shop_deleted#data#d85d38c8-99bf-422e-b291-d6ca6cab39f1":
        deleted: "2027-01-05T14:08:26.354587603Z"
        instance_id: shop_deleted.instance-d85d38c8-99bf-422e-b291-d6ca6cab39f1
        kind: service
        lineage: "19527f1ec245212f"
        owner: /shop/deleted
        role: services
    volumes:
      kept: {kind: framework, lineage: "11b56ce5fdde2586", owner: keeper, role: keeper}
      "shop_archive#data#d226c77b-8ff4-483a-9263-4f2555890838":
        instance_id: shop_archive.instance-d226c77b-8ff4-483a-9263-4f2555890838
        kind: service
        lineage: "1e862e4f2cb07688"
        owner: /shop/archive
        role: services
      "shop_ledger#data#af0d9c8a-71bf-4440-8368-b1b1be4d3123":
        instance_id: shop_ledger.instance-af0d9c8a-71bf-4440-8368-b1b1be4d3123
        kind: service
        lineage: "1e2d578eb74232c0"
        owner: /shop/ledger
        role: services
      "shop_moved#data#e3620dae-4150-4ba5-83e5-10babf62baae":
        instance_id: shop_moved.instance-e3620dae-4150-4ba5-83e5-10babf62baae
        kind: service
        lineage: "1e264594463cca99"
        owner: /shop/moved
        role: services
      "shop_pod#volumes_data#672a99f0-267e-4112-87b6-084d84858cdf":
        instance_id: shop_pod.instance-672a99f0-267e-4112-87b6-084d84858cdf
        kind: service
        lineage: "10676f334030d230"
        owner: /shop/pod
        role: services
      "wiki_db#volumes#98526bdf-e240-4902-ab4e-0845f1b2d543":
        instance_id: wiki_db.instance-98526bdf-e240-4902-ab4e-0845f1b2d543
        kind: service
        lineage: "1a1f18e1068f521f"
        owner: /wiki/db
        role: services

moves:
  fbcc8f22-1cb7-4aa7-bdcd-206c4ab80943:
    agentId: "057e4199-0587-4916-b80b-5d8522a2caea-S0"
    fromHost: worker.example
    host: voter1
    kind: move
    phase: switched
    retainedInstanceId: shop_moved.instance-e3620dae-4150-4ba5-83e5-10babf62baae
    serviceId: /shop/moved
    startedAt: "2027-01-05T14:08:22.49461508Z"
    stoppedAt: "2027-01-05T14:08:22.563727875Z"
    switchedAt: "2027-01-05T14:08:22.57931791Z"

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
      lastSuccessAt: "2027-01-05T14:08:46.922+0000"
      successCount: 1
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:08:46.863+0000"
          finishedAt: "2027-01-05T14:08:46.922+0000"
          id: "20270105140846CP6vI"
          items: {succeeded: 1, total: 1}
          tasks: [blog.seed_20270105140846CP6vI.ca1b643dedf94046b6e156de6f4e2ef9]
    labels:
      muster.compose.digest: "2a79065b14ae7d6d"
      muster.compose.edition: "2"
      muster.compose.follows: node
      muster.compose.image: "{\"digest\":\"sha256:50bcaf1f3b176b95267c00b4d00dfc5aee3a910bd23512cdf1f8dc7b45e08833\",\"defaults\":{}}"
      muster.compose.networks: blog_default
      muster.compose.node: voter1
      muster.compose.project: blog
      muster.compose.revision: "3"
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
      placement: {constraints: [{attribute: hostname, operator: IS, value: voter1}]}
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
          createdAt: "2027-01-05T14:08:46.121+0000"
          exitCode: 3
          finishedAt: "2027-01-05T14:08:46.180+0000"
          id: "202701051408468vrYX"
          items: {failed: [0], total: 1}
          message: "task failed on voter1: Command exited with status 3"
          tasks: [shop.broken_202701051408468vrYX.f0a368ad2b0b40bbbe52c26a5ba4d760]
      failureCount: 1
      lastFailureAt: "2027-01-05T14:08:46.180+0000"
    labels: {}
    run: {cmd: "echo no such table >&2; exit 3", cpus: 0.1, maxLaunchDelay: 3600, mem: 32, restart: {policy: NEVER}}
  shop.extract:
    activeRuns: {}
    history:
      lastSuccessAt: "2027-01-05T14:08:45.562+0000"
      successCount: 2
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:08:45.491+0000"
          finishedAt: "2027-01-05T14:08:45.562+0000"
          id: "202701051408454Hj1h"
          items: {succeeded: 2, total: 2}
          parameters: {DAY: today}
          tasks:
            - shop.extract_202701051408454Hj1h.e967c1600b24414bb0ee34dcd8049eda
            - shop.extract_202701051408454Hj1h.aa6e897cf78349818486e85fc56ffbb6
        -
          createdAt: "2027-01-05T14:08:44.863+0000"
          finishedAt: "2027-01-05T14:08:44.937+0000"
          id: "20270105140844EJ3k2"
          items: {succeeded: 2, total: 2}
          parameters: {DAY: today}
          tasks:
            - shop.extract_20270105140844EJ3k2.c5801b0258294eaf8ba5256e81a14278
            - shop.extract_20270105140844EJ3k2.66abe62e01c249d794286e351d66356b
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
    dependencies: [{id: shop.extract, results: "part-*"}]
    history:
      lastSuccessAt: "2027-01-05T14:08:45.584+0000"
      successCount: 2
      successfulFinishedRuns:
        -
          after: [{job: shop.extract, run: "202701051408454Hj1h"}]
          createdAt: "2027-01-05T14:08:45.562+0000"
          finishedAt: "2027-01-05T14:08:45.584+0000"
          id: "20270105140845gp51J"
          items: {succeeded: 1, total: 1}
          tasks: [shop.report_20270105140845gp51J.5f458c3880c74b44b65a5520123ef5c0]
        -
          after: [{job: shop.extract, run: "20270105140844EJ3k2"}]
          createdAt: "2027-01-05T14:08:44.937+0000"
          finishedAt: "2027-01-05T14:08:44.960+0000"
          id: "20270105140844BCWpI"
          items: {succeeded: 1, total: 1}
          tasks: [shop.report_20270105140844BCWpI.03a02f98849b494a9381ad7eafa14bd6]
    labels: {}
    run: {cmd: "true", cpus: 0.1, maxLaunchDelay: 3600, mem: 32, restart: {policy: NEVER}}
  shop.waiting:
    activeRuns:
      "20270105140845H3RJc": {createdAt: "2027-01-05T14:08:45.465+0000", status: INITIAL}
      "20270105140846xP9gE": {createdAt: "2027-01-05T14:08:46.094+0000", status: INITIAL}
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
  blog.seed: {history: [{createdAt: "2027-01-05T14:08:46.860+0000", number: 1, stable: true}]}
  shop.broken: {history: [{createdAt: "2027-01-05T14:08:44.788+0000", number: 1}]}
  shop.extract:
    history:
      -
        changed: [run.cmd, run.count, run.parallelism, run.parameters, run.restart, description, labels, schedules]
        createdAt: "2027-01-05T14:08:44.730+0000"
        number: 2
        stable: true
      - {createdAt: "2027-01-05T14:08:44.699+0000", number: 1}
  shop.report: {history: [{createdAt: "2027-01-05T14:08:44.759+0000", number: 1, stable: true}]}
  shop.waiting: {history: [{createdAt: "2027-01-05T14:08:44.828+0000", number: 1}]}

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
  ymwxu52uf3:
    author: alice
    comment: waits for its node
    created: "2027-01-05T14:08:53.995622936Z"
    service: /shop/unplaced
    until: "2027-03-29T22:08:53.995622936Z"

task failures:
  shop.broken_202701051408468vrYX.f0a368ad2b0b40bbbe52c26a5ba4d760:
    framework_id: "3af0996b-0686-4c71-965e-e8b2362709f9-0003"
    message: Command exited with status 3
    node: voter1
    time: "2027-01-05T14:08:46.177930223Z"

snapshot schedule:
  interval_seconds: 21600
  keep: 28
  key: age1a6s60urzdpunwtc6l9kdxqt496cv7ajx44drgn4cn5sjrj8xusvqk4n8am
  secret: s3
  to: "s3://backups/cluster"

audit:
  "2027-01-05T14:07:50.033144005Z": alice POST /muster/v1/users 200 ann role=deployer
  "2027-01-05T14:07:50.109603948Z": alice POST /muster/v1/users 200 bob role=deployer group=/team
  "2027-01-05T14:07:50.181878043Z": alice POST /muster/v1/users 200 carol role=viewer
  "2027-01-05T14:07:50.207484415Z": alice POST /muster/v1/users 200 dave role=deployer
  "2027-01-05T14:07:50.235593213Z": alice DELETE /muster/v1/users/dave 200
  "2027-01-05T14:07:50.263333892Z": alice POST /muster/v1/users/alice/tokens 200
  "2027-01-05T14:07:50.291272321Z": alice POST /muster/v1/tokens 200 role=worker
  "2027-01-05T14:07:50.323928244Z": alice POST /muster/v1/tokens 200 role=any
  "2027-01-05T14:07:50.349931309Z": alice DELETE /muster/v1/tokens/cd8b9e2e 200
  "2027-01-05T14:07:50.382685256Z": alice POST /maintenance/schedule 200
  "2027-01-05T14:07:50.414001521Z": alice POST /machine/down 200
  "2027-01-05T14:07:50.601153092Z": "alice DELETE /muster/v1/members/12D3KooWH6PM2CLCXSeyxuVSEcpUCBDCuqttyc7fy99sNDUH6T1Y?force=yes 200"
  "2027-01-05T14:07:50.628637631Z": alice POST /muster/v1/tokens 200 role=worker pool=shops label=city=oslo
  "2027-01-05T14:07:50.656027713Z": alice PATCH /muster/v1/members/worker.example 200 worker.example pool=default label=city=bergen
  "2027-01-05T14:07:50.687092928Z": "alice PATCH /muster/v1/settings/profiles/passwords 200 passwords (all nodes): executor_environment_variables,gc_delay"
  "2027-01-05T14:07:59.047082468Z": "alice PATCH /muster/v1/settings/profiles/shops 200 shops (pool shops): image_download_rate"
  "2027-01-05T14:07:59.076722944Z": alice UPDATE_QUOTA 200 keeper
  "2027-01-05T14:07:59.102820005Z": alice UPDATE_WEIGHTS 200 keeper
  "2027-01-05T14:07:59.128933116Z": alice PUT /muster/v1/groups/team 200 isolated=true weight=2 allow=no-image egress=192.0.2.0/24
  "2027-01-05T14:07:59.153583828Z": alice SUBSCRIBE 200 finished@voter1
  "2027-01-05T14:07:59.244151501Z": alice TEARDOWN 202 3af0996b-0686-4c71-965e-e8b2362709f9-0000
  "2027-01-05T14:07:59.307635715Z": alice RESERVE_RESOURCES 202 057e4199-0587-4916-b80b-5d8522a2caea-S1 keeper
  "2027-01-05T14:07:59.339855722Z": alice CREATE_VOLUMES 202 057e4199-0587-4916-b80b-5d8522a2caea-S1 keeper
  "2027-01-05T14:07:59.381545162Z": alice SUBSCRIBE 200 keeper
  "2027-01-05T14:08:10.533986271Z": alice PUT /muster/v1/users/ann 200 role=deployer group=/team
  "2027-01-05T14:08:10.638062991Z": alice PUT /muster/v1/secrets/shop/password 200
  "2027-01-05T14:08:10.664065946Z": alice PUT /muster/v1/secrets/shop/password 200
  "2027-01-05T14:08:10.694279316Z": alice PUT /muster/v1/secrets/spark-password 200
  "2027-01-05T14:08:10.71996705Z": alice PUT /muster/v1/secrets/s3 200
  "2027-01-05T14:08:10.768766004Z": alice PUT /muster/v1/secrets/shop/backup-key 200
  "2027-01-05T14:08:10.801155418Z": alice PUT /muster/v1/configs/shop/site 200
  "2027-01-05T14:08:10.829513403Z": alice PUT /muster/v1/configs/shop/site 200
  "2027-01-05T14:08:10.899708154Z": "alice POST /muster/v1/images/push?name=index.docker.io/library/box:1 200"
  "2027-01-05T14:08:10.966366592Z": "alice POST /muster/v1/images/push?name=index.docker.io/library/database:1 200"
  "2027-01-05T14:08:11.035578272Z": "alice POST /muster/v1/images/push?name=index.docker.io/team/tool:1 200"
  "2027-01-05T14:08:11.07019125Z": "alice PUT /v2/apps?force=true 200 /shop/db"
  "2027-01-05T14:08:14.747314809Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_db.instance-c7ddd270-4619-457d-a862-0a53616956f3._app.1 79d38962-e8e1-4a60-9684-a6946917d6a1 3b920e93-70bf-49b5-90e3-c45391e3fee5
  "2027-01-05T14:08:14.759746599Z": alice ATTACH_CONTAINER_INPUT 400 shop_db.instance-c7ddd270-4619-457d-a862-0a53616956f3._app.1 79d38962-e8e1-4a60-9684-a6946917d6a1 3b920e93-70bf-49b5-90e3-c45391e3fee5
  "2027-01-05T14:08:14.794663106Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_db.instance-2b14fc34-1f36-4bbb-871e-ca0ed5c46a1f._app.1 c95ee66e-2576-441b-a535-6140df583c67 49a4f8b8-a029-4d60-85a8-51edfeaa9831
  "2027-01-05T14:08:14.805821362Z": alice ATTACH_CONTAINER_INPUT 400 shop_db.instance-2b14fc34-1f36-4bbb-871e-ca0ed5c46a1f._app.1 c95ee66e-2576-441b-a535-6140df583c67 49a4f8b8-a029-4d60-85a8-51edfeaa9831
  "2027-01-05T14:08:14.84642587Z": "alice PUT /v2/apps?force=true 200 /shop/db"
  "2027-01-05T14:08:14.889734192Z": "alice PUT /v2/apps?force=true 200 /shop/archive"
  "2027-01-05T14:08:18.452068178Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_archive.instance-d226c77b-8ff4-483a-9263-4f2555890838._app.1 d0a75dc8-c61e-453f-944d-e0d6e079212c 9861a3f6-f072-4b5e-87fa-80e6e004297b
  "2027-01-05T14:08:18.463377607Z": alice ATTACH_CONTAINER_INPUT 400 via=voter1 shop_archive.instance-d226c77b-8ff4-483a-9263-4f2555890838._app.1 d0a75dc8-c61e-453f-944d-e0d6e079212c 9861a3f6-f072-4b5e-87fa-80e6e004297b
  "2027-01-05T14:08:18.497606466Z": "alice PUT /v2/apps/shop/archive?force=true 200"
  "2027-01-05T14:08:18.877678922Z": "alice PUT /v2/apps?force=true 200 /shop/moved"
  "2027-01-05T14:08:22.404300011Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_moved.instance-e3620dae-4150-4ba5-83e5-10babf62baae._app.1 2198b1f7-7053-42a3-a345-2e672c85f9fc 2cef1e31-c6bb-4420-8a47-bc922c314931
  "2027-01-05T14:08:22.418566477Z": alice ATTACH_CONTAINER_INPUT 400 via=voter1 shop_moved.instance-e3620dae-4150-4ba5-83e5-10babf62baae._app.1 2198b1f7-7053-42a3-a345-2e672c85f9fc 2cef1e31-c6bb-4420-8a47-bc922c314931
  "2027-01-05T14:08:22.456445211Z": "alice PUT /v2/apps?force=true 200 /shop/moved"
  "2027-01-05T14:08:22.494405668Z": alice POST /v2/moves 200 /shop/moved
  "2027-01-05T14:08:22.739099186Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_moved.instance-160310ec-6969-40aa-97ce-b2dec75b2f59._app.1 1fc0b9cc-c706-4f7f-b956-e231ee738b21 cdadcb41-cae9-457a-a6cc-14cc1d948bd0
  "2027-01-05T14:08:22.747597871Z": alice ATTACH_CONTAINER_INPUT 400 shop_moved.instance-160310ec-6969-40aa-97ce-b2dec75b2f59._app.1 1fc0b9cc-c706-4f7f-b956-e231ee738b21 cdadcb41-cae9-457a-a6cc-14cc1d948bd0
  "2027-01-05T14:08:22.778219445Z": "alice PUT /v2/apps?force=true 200 /shop/deleted"
  "2027-01-05T14:08:26.303134609Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_deleted.instance-d85d38c8-99bf-422e-b291-d6ca6cab39f1._app.1 a5e80482-79cb-4d5b-b47f-d1657de7dca1 c950877d-d6d7-4876-b8b2-a720a5aa08aa
  "2027-01-05T14:08:26.313500561Z": alice ATTACH_CONTAINER_INPUT 404 via=voter1 shop_deleted.instance-d85d38c8-99bf-422e-b291-d6ca6cab39f1._app.1 a5e80482-79cb-4d5b-b47f-d1657de7dca1 c950877d-d6d7-4876-b8b2-a720a5aa08aa
  "2027-01-05T14:08:26.341793313Z": "alice DELETE /v2/apps/shop/deleted?force=true 200"
  "2027-01-05T14:08:26.714953976Z": "alice PUT /v2/apps?force=true 200 /shop/ledger"
  "2027-01-05T14:08:30.240304886Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_ledger.instance-af0d9c8a-71bf-4440-8368-b1b1be4d3123._app.1 6c2993fa-8f9f-4436-aefa-829152f00041 d0a9a60d-700c-41e0-85c0-06862dc1a8fc
  "2027-01-05T14:08:30.249290203Z": alice ATTACH_CONTAINER_INPUT 400 via=voter1 shop_ledger.instance-af0d9c8a-71bf-4440-8368-b1b1be4d3123._app.1 6c2993fa-8f9f-4436-aefa-829152f00041 d0a9a60d-700c-41e0-85c0-06862dc1a8fc
  "2027-01-05T14:08:30.279994341Z": "alice PUT /v2/apps?force=true 200 /shop/ledger"
  "2027-01-05T14:08:36.759915063Z": "alice PUT /v2/apps?force=true 200 /shop/pod"
  "2027-01-05T14:08:39.939261645Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_pod.instance-672a99f0-267e-4112-87b6-084d84858cdf.writer.1 46bc2e30-2839-4819-a42a-9a0c41dc02cd 715d7697-394f-415f-b938-92de1c0d4524 70472983-eaed-4768-b684-cb4b9f2dda50
  "2027-01-05T14:08:39.948602597Z": alice ATTACH_CONTAINER_INPUT 400 via=voter1 shop_pod.instance-672a99f0-267e-4112-87b6-084d84858cdf.writer.1 46bc2e30-2839-4819-a42a-9a0c41dc02cd 715d7697-394f-415f-b938-92de1c0d4524 70472983-eaed-4768-b684-cb4b9f2dda50
  "2027-01-05T14:08:39.977470126Z": "alice PUT /v2/apps?force=true 200 /shop/proxy"
  "2027-01-05T14:08:40.358464318Z": alice POST /v2/apps 201 /shop/unplaced
  "2027-01-05T14:08:40.389527589Z": "alice PUT /v2/apps?force=true 200 /shop/vault"
  "2027-01-05T14:08:43.49732308Z": "alice PUT /v2/apps?force=true 200 /shop/web"
  "2027-01-05T14:08:43.948897676Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_web.instance-6942b569-4007-4328-a533-e42ab6956eb1._app.1 29b38b09-e133-435d-8857-2a9445e86b47 7d03d130-67da-4981-a77f-09939301e954
  "2027-01-05T14:08:43.957409355Z": alice ATTACH_CONTAINER_INPUT 400 shop_web.instance-6942b569-4007-4328-a533-e42ab6956eb1._app.1 29b38b09-e133-435d-8857-2a9445e86b47 7d03d130-67da-4981-a77f-09939301e954
  "2027-01-05T14:08:43.987368789Z": "alice PUT /v2/apps?force=true 200 /shop/api"
  "2027-01-05T14:08:44.063884436Z": "alice PUT /v2/apps?force=true 200 /shop/api"
  "2027-01-05T14:08:44.668835915Z": "ann PUT /v2/apps?force=true 200 /team/report"
  "2027-01-05T14:08:44.699164029Z": alice POST /v0/scheduled-jobs 201 shop.extract
  "2027-01-05T14:08:44.729413395Z": alice POST /v0/scheduled-jobs 409 shop.extract
  "2027-01-05T14:08:44.730248319Z": alice PUT /v0/scheduled-jobs/shop.extract 200 shop.extract
  "2027-01-05T14:08:44.759532118Z": alice POST /v0/scheduled-jobs 201 shop.report
  "2027-01-05T14:08:44.788080359Z": alice POST /v0/scheduled-jobs 201 shop.broken
  "2027-01-05T14:08:44.828415412Z": alice POST /v0/scheduled-jobs 201 shop.waiting
  "2027-01-05T14:08:44.863207727Z": alice POST /v1/jobs/shop.extract/runs 201
  "2027-01-05T14:08:45.465319807Z": alice POST /v1/jobs/shop.waiting/runs 201
  "2027-01-05T14:08:45.490925157Z": alice POST /v1/jobs/shop.extract/runs 201
  "2027-01-05T14:08:46.093946611Z": alice POST /v1/jobs/shop.waiting/runs 201
  "2027-01-05T14:08:46.120944549Z": alice POST /v1/jobs/shop.broken/runs 201
  "2027-01-05T14:08:46.72576457Z": alice POST /muster/v1/csi/volumes 200 disk vol-1
  "2027-01-05T14:08:46.83399002Z": alice PUT /muster/v1/configs/blog/compose/volumes 200
  "2027-01-05T14:08:46.835098355Z": alice PUT /muster/v1/configs/blog/bind.site.conf 200
  "2027-01-05T14:08:46.836109529Z": alice PUT /muster/v1/secrets/blog/password 200
  "2027-01-05T14:08:46.847050818Z": "alice PUT /v2/apps?force=true 200 /blog/db /blog/web"
  "2027-01-05T14:08:46.859709684Z": alice DELETE /v1/jobs/blog.seed 404
  "2027-01-05T14:08:46.860424533Z": alice POST /v0/scheduled-jobs 201 blog.seed
  "2027-01-05T14:08:46.862784572Z": alice POST /v1/jobs/blog.seed/runs 201
  "2027-01-05T14:08:46.926164862Z": "alice PUT /v2/apps?force=true 200 /blog/db"
  "2027-01-05T14:08:50.203832215Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-07fb1b38-403f-4ec1-b23c-e286a36403d8._app.1 d8633f5a-8024-4af8-a9ef-d1358ca65685 ee968366-945f-4b84-b57c-144970cc1928
  "2027-01-05T14:08:50.212794799Z": alice ATTACH_CONTAINER_INPUT 400 blog_db.instance-07fb1b38-403f-4ec1-b23c-e286a36403d8._app.1 d8633f5a-8024-4af8-a9ef-d1358ca65685 ee968366-945f-4b84-b57c-144970cc1928
  "2027-01-05T14:08:50.247228802Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-07fb1b38-403f-4ec1-b23c-e286a36403d8._app.1 b66f28ab-049e-4b77-b454-73c52ea4ec7b ee968366-945f-4b84-b57c-144970cc1928
  "2027-01-05T14:08:50.256534408Z": alice ATTACH_CONTAINER_INPUT 400 blog_db.instance-07fb1b38-403f-4ec1-b23c-e286a36403d8._app.1 b66f28ab-049e-4b77-b454-73c52ea4ec7b ee968366-945f-4b84-b57c-144970cc1928
  "2027-01-05T14:08:50.292476215Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-07fb1b38-403f-4ec1-b23c-e286a36403d8._app.1 96b03d11-bf79-49e3-8bc7-ea3d600975e3 ee968366-945f-4b84-b57c-144970cc1928
  "2027-01-05T14:08:50.301298556Z": alice ATTACH_CONTAINER_INPUT 400 blog_db.instance-07fb1b38-403f-4ec1-b23c-e286a36403d8._app.1 96b03d11-bf79-49e3-8bc7-ea3d600975e3 ee968366-945f-4b84-b57c-144970cc1928
  "2027-01-05T14:08:50.336412302Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-07fb1b38-403f-4ec1-b23c-e286a36403d8._app.1 2b825362-aeef-4336-b024-df503cd7d185 ee968366-945f-4b84-b57c-144970cc1928
  "2027-01-05T14:08:50.345509368Z": alice ATTACH_CONTAINER_INPUT 400 blog_db.instance-07fb1b38-403f-4ec1-b23c-e286a36403d8._app.1 2b825362-aeef-4336-b024-df503cd7d185 ee968366-945f-4b84-b57c-144970cc1928
  "2027-01-05T14:08:50.443528424Z": alice PUT /muster/v1/configs/wiki/compose/volumes 200
  "2027-01-05T14:08:50.447393111Z": "alice PUT /v2/apps?force=true 200 /wiki/db"
  "2027-01-05T14:08:53.778972223Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 wiki_db.instance-98526bdf-e240-4902-ab4e-0845f1b2d543._app.1 fbf5b6ae-15e1-472f-b59c-07bdd42727d3 f2b27d14-be50-4a60-89d4-057370aecfad
  "2027-01-05T14:08:53.787812317Z": alice ATTACH_CONTAINER_INPUT 400 via=voter1 wiki_db.instance-98526bdf-e240-4902-ab4e-0845f1b2d543._app.1 fbf5b6ae-15e1-472f-b59c-07bdd42727d3 f2b27d14-be50-4a60-89d4-057370aecfad
  "2027-01-05T14:08:53.815897101Z": alice PATCH /muster/v1/members/worker.example 200 worker.example pool=default label=control-plane=yes
  "2027-01-05T14:08:53.844789556Z": alice DEACTIVATE_AGENT 200 057e4199-0587-4916-b80b-5d8522a2caea-S1
  "2027-01-05T14:08:53.878489215Z": alice POST /muster/v1/kubernetes 200 kubernetes
  "2027-01-05T14:08:53.912950579Z": alice PATCH /muster/v1/members/worker.example 200 worker.example pool=default remove-label=control-plane
  "2027-01-05T14:08:53.94520478Z": alice REACTIVATE_AGENT 200 057e4199-0587-4916-b80b-5d8522a2caea-S1
  "2027-01-05T14:08:53.972499323Z": alice PUT /muster/v1/webhooks/ops 200 ops
  "2027-01-05T14:08:53.995563004Z": "alice POST /muster/v1/silences 200 ymwxu52uf3 /shop/unplaced until 2027-03-29T22:08:53Z"
  "2027-01-05T14:08:54.018117871Z": "alice PATCH /muster/v1/sso/corp 200 issuer=http://127.0.0.1:9000/sso client=muster ci=false ttl=8h0m0s name-claim=email"
  "2027-01-05T14:08:54.042578708Z": alice PUT /muster/v1/sso/corp/rules/team 200 role=deployer group=/team groups=team
  "2027-01-05T14:08:54.068497716Z": "alice PATCH /muster/v1/sso/ci 200 issuer=http://127.0.0.1:9000/sso client=muster-ci ci=true ttl=1h0m0s"
  "2027-01-05T14:08:54.091915088Z": alice PUT /muster/v1/sso/ci/rules/shop 200 role=deployer group=/shop repository=acme/shop
  "2027-01-05T14:08:54.125222762Z": alice POST /v2/backups 200 /shop/db
  "2027-01-05T14:08:54.157891349Z": alice POST /v2/backups 200 /shop/db
  "2027-01-05T14:08:54.190272147Z": alice POST /muster/v1/secrets-key/export 200
  "2027-01-05T14:08:54.215650042Z": alice POST /v2/backups 200 /shop/ledger
  "2027-01-05T14:08:54.252428565Z": alice PUT /muster/v1/token-policy 200 max-ttl=72000h0m0s
  "2027-01-05T14:08:54.296029124Z": alice PUT /muster/v1/snapshot-schedule 200
  "2027-01-05T14:08:54.335528533Z": alice GET /muster/v1/registry 200
  "2027-01-05T14:08:54.363461392Z": alice GET /muster/v1/registry 200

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
