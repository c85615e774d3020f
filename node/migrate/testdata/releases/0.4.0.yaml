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
    - PASSWORD=second-password PROFILE_PASSWORD=profile-password
    - "first:first-password"
    - "s3:AWS_ACCESS_KEY_ID=id"
    - "s3:AWS_ENDPOINT_URL=http://127.0.0.1:9000"
    - "s3:AWS_SECRET_ACCESS_KEY=key"
    - "site/css/site.css:body {}"
    - "site/index.html:second page"
  vault.shop on voter2:
    - PASSWORD=second-password PROFILE_PASSWORD=profile-password
    - "first:first-password"
    - "s3:AWS_ACCESS_KEY_ID=id"
    - "s3:AWS_ENDPOINT_URL=http://127.0.0.1:9000"
    - "s3:AWS_SECRET_ACCESS_KEY=key"
    - "site/css/site.css:body {}"
    - "site/index.html:second page"
  vault.shop on voter3:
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
    agent_id: "00881e09-0fe2-49c0-96a7-6d245726615d-S0"
    hostname: voter1
    peer: "12D3KooWPncShVRYpZmzPW2i9EoVqMBxsv5DJ5eY1XuHhiP5ZUEN"
    zone: north/
  voter2:
    agent_id: "00881e09-0fe2-49c0-96a7-6d245726615d-S1"
    hostname: voter2
    peer: "12D3KooWAHQokponpnQjpx8utnnLWbm3irFxXNcB2LxfKBqHcADY"
    zone: north/a
  voter3:
    agent_id: "00881e09-0fe2-49c0-96a7-6d245726615d-S2"
    hostname: voter3
    peer: "12D3KooWH9uU9StnUgfoToDzutz1qRvXA58LjSaSDsXK9Ykyk8B6"
    zone: north/a
  worker.example:
    agent_id: "00881e09-0fe2-49c0-96a7-6d245726615d-S3"
    confined: true
    hostname: worker.example
    peer: "12D3KooWCr9kq1ikCzP1baxBQUCv1atEumLzEq8g57r75R1ZhWyN"
    zone: north/b

assignments:
  voter1: {peer: "12D3KooWPncShVRYpZmzPW2i9EoVqMBxsv5DJ5eY1XuHhiP5ZUEN", pool: default}
  voter2: {peer: "12D3KooWAHQokponpnQjpx8utnnLWbm3irFxXNcB2LxfKBqHcADY", pool: default}
  voter3: {peer: "12D3KooWH9uU9StnUgfoToDzutz1qRvXA58LjSaSDsXK9Ykyk8B6", pool: default}
  worker.example: {labels: {city: bergen}, peer: "12D3KooWCr9kq1ikCzP1baxBQUCv1atEumLzEq8g57r75R1ZhWyN", pool: default}

agents:
  voter1:
    attributes: {muster.privileged_roles: kubernetes, rack: voter1}
    domain: {fault_domain: {region: {name: north}, zone: {}}}
    id: "00881e09-0fe2-49c0-96a7-6d245726615d-S0"
    reserved_resources: {services: {cpus: 0.35, disk: 3120, mem: 160}}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}
  voter2:
    attributes: {muster.privileged_roles: kubernetes, rack: voter2}
    domain: {fault_domain: {region: {name: north}, zone: {name: a}}}
    id: "00881e09-0fe2-49c0-96a7-6d245726615d-S1"
    reserved_resources: {}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}
  voter3:
    attributes: {muster.privileged_roles: kubernetes, rack: voter3}
    domain: {fault_domain: {region: {name: north}, zone: {name: a}}}
    id: "00881e09-0fe2-49c0-96a7-6d245726615d-S2"
    reserved_resources: {}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}
  worker.example:
    attributes:
      city: bergen
      muster.confined: "true"
      muster.node_role: worker
      muster.privileged_roles: kubernetes
      rack: worker.example
    domain: {fault_domain: {region: {name: north}, zone: {name: b}}}
    id: "00881e09-0fe2-49c0-96a7-6d245726615d-S3"
    reserved_resources: {keeper: {cpus: 0.5, disk: 16, mem: 64}, services: {cpus: 0.45, disk: 2106, mem: 192}}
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
  voter2:
    api: "127.0.0.1:5050"
    container_ipv6: "false"
    docker_user_rules: "false"
    executor_environment_variables: "<redacted>"
    gc_delay: "2d"
    port_forwarding: relay
    region: north
    zone: a
  voter3:
    api: "127.0.0.1:5050"
    container_ipv6: "false"
    docker_user_rules: "false"
    executor_environment_variables: "<redacted>"
    gc_delay: "2d"
    port_forwarding: relay
    region: north
    zone: a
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
  "00881e09-0fe2-49c0-96a7-6d245726615d-S0":
    agent_api: "127.0.0.1:5051"
    api: "127.0.0.1:5050"
    container_ipv6: "false"
    docker_user_rules: "false"
    hostname: voter1
    port_forwarding: relay
  "00881e09-0fe2-49c0-96a7-6d245726615d-S1":
    agent_api: "127.0.0.1:5051"
    api: "127.0.0.1:5050"
    container_ipv6: "false"
    docker_user_rules: "false"
    hostname: voter2
    port_forwarding: relay
  "00881e09-0fe2-49c0-96a7-6d245726615d-S2":
    agent_api: "127.0.0.1:5051"
    api: "127.0.0.1:5050"
    container_ipv6: "false"
    docker_user_rules: "false"
    hostname: voter3
    port_forwarding: relay
  "00881e09-0fe2-49c0-96a7-6d245726615d-S3":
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
  fingerprint: "46a2f5779e353b5b"

join tokens:
  "2988f85b": {created: "2027-01-05T14:02:28.67278584Z", labels: {city: oslo}, pool: shops, role: worker, uses: 1}
  "8fac87a8": {created: "2027-01-05T14:02:27.727591774Z", role: worker, uses: 3}

users:
  alice:
    created: "2027-01-05T14:02:24.446Z"
    role: admin
    tokens:
      - {created: "2027-01-05T14:02:24.446Z", id: jqd3pfkq}
      - {created: "2027-01-05T14:02:27.629Z", description: spare, id: ynqvf34i}
  ann:
    created: "2027-01-05T14:02:27.013Z"
    group: /team
    role: deployer
    tokens: [{created: "2027-01-05T14:02:27.013Z", description: laptop, id: mmw2yqfx}]
  bob:
    created: "2027-01-05T14:02:27.195Z"
    group: /team
    role: deployer
    tokens: [{created: "2027-01-05T14:02:27.195Z", expires: "2125-07-30T14:02:27.195Z", id: txcj4h2t}]
  carol:
    created: "2027-01-05T14:02:27.411Z"
    role: viewer
    tokens: [{created: "2027-01-05T14:02:27.411Z", id: kxt25ci7}]

logins:
  admin: {name: alice, role: admin}
  ann: {group: /team, name: ann, role: deployer}
  bob: {group: /team, name: bob, role: deployer}

credentials:
  alice: {holder: alice, kind: admin}
  jqd3pfkq: {holder: alice, kind: api-token}
  kxt25ci7: {holder: carol, kind: api-token}
  mmw2yqfx: {holder: ann, kind: api-token}
  ops: {holder: "127.0.0.1:9000", kind: webhook}
  txcj4h2t: {expires: "2125-07-30T14:02:27.195Z", holder: bob, kind: api-token}
  voter2: {holder: any, kind: node}
  voter3: {holder: any, kind: node}
  worker.example: {holder: worker, kind: node}
  ynqvf34i: {holder: alice, kind: api-token}

token policy:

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
  completed: {be64ccb6-1ef4-442e-8c07-e9a23f31d283-0000: {name: finished@voter1, principal: alice, roles: ["*"]}}
  current:
    be64ccb6-1ef4-442e-8c07-e9a23f31d283-0001: {name: keeper, principal: alice, roles: [keeper]}
    be64ccb6-1ef4-442e-8c07-e9a23f31d283-0002: {name: marathon, principal: "muster:services"}
    be64ccb6-1ef4-442e-8c07-e9a23f31d283-0003: {name: metronome, principal: "muster:services"}
    be64ccb6-1ef4-442e-8c07-e9a23f31d283-0004: {name: kubernetes-kubernetes, principal: "muster:services"}

variables:
  admin: {name: offset, size: 19, value: stored by the admin, version: d48e5a98-8fcd-4c31-94f6-efa6842b23d8}
  ann: {name: offset, size: 13, value: stored by ann, version: "4d35e202-cf6f-4808-b4a4-aa80ca5ccfc9"}
  bob: {name: offset}

secrets:
  /blog/password:
    kind: secret
    scope: {group: /blog}
    version: 1
    versions: [{created: "2027-01-05T14:03:09Z", version: 1}]
  /kubernetes/kubernetes/ca: {}
  /kubernetes/kubernetes/encryption-config: {}
  /kubernetes/kubernetes/etcd-ca: {}
  /kubernetes/kubernetes/front-proxy-ca: {}
  /kubernetes/kubernetes/service-account-key: {}
  /s3: {kind: secret, scope: {group: /}, version: 1, versions: [{created: "2027-01-05T14:02:57Z", version: 1}]}
  /shop/backup-key:
    kind: secret
    scope: {group: /shop}
    version: 1
    versions: [{created: "2027-01-05T14:02:57Z", version: 1}]
  /shop/password:
    kind: secret
    scope: {group: /shop}
    version: 2
    versions: [{created: "2027-01-05T14:02:57Z", version: 1}, {created: "2027-01-05T14:02:57Z", version: 2}]
  /spark-password:
    kind: secret
    scope: {role: spark}
    version: 1
    versions: [{created: "2027-01-05T14:02:57Z", version: 1}]

configs:
  /blog/bind.site.conf:
    files: [{data: "site = blog\n", mode: 420}]
    kind: config
    name: /blog/bind.site.conf
    scope: {group: /blog}
    version: 1
    versions: [{created: "2027-01-05T14:03:09Z", size: 12, version: 1}]
  /blog/compose/volumes:
    files:
      -
        data: "{\n  \"format\": 1,\n  \"volumes\": [\n    {\n      \"path\": \"compose/shared\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"volume\",\n          \"name\": \"blog_shared\"\n        }\n      ],\n      \"scope\": \"shared\",\n      \"node\": \"voter1\"\n    },\n    {\n      \"service\": \"/blog/db\",\n      \"path\": \"own\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"volume\",\n          \"name\": \"blog_own\"\n        }\n      ],\n      \"scope\": \"instance\"\n    },\n    {\n      \"service\": \"/blog/db\",\n      \"path\": \"bind.bind\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"bind mount\",\n          \"name\": \"bind\"\n        }\n      ],\n      \"scope\": \"instance\",\n      \"localPath\": \"/var/lib/shared/projects/blog/bind\"\n    },\n    {\n      \"service\": \"/blog/db\",\n      \"path\": \"anonymous.anonymous\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"anonymous volume\",\n          \"name\": \"db:/anonymous\"\n        }\n      ],\n      \"scope\": \"instance\"\n    }\n  ]\n}"
    kind: config
    name: /blog/compose/volumes
    scope: {group: /blog/compose}
    version: 1
    versions: [{created: "2027-01-05T14:03:09Z", size: 1013, version: 1}]
  /shop/site:
    files: [{data: "body {}\n", path: css/site.css}, {data: "second page\n", path: index.html}]
    kind: config
    name: /shop/site
    scope: {group: /shop}
    version: 2
    versions:
      - {created: "2027-01-05T14:02:57Z", size: 19, tree: true, version: 1}
      - {created: "2027-01-05T14:02:57Z", size: 20, tree: true, version: 2}
  /wiki/compose/volumes:
    files:
      -
        data: "{\n  \"format\": 1,\n  \"volumes\": [\n    {\n      \"service\": \"/wiki/db\",\n      \"path\": \"own\",\n      \"project\": \"wiki\",\n      \"sources\": [\n        {\n          \"kind\": \"volume\",\n          \"name\": \"wiki_own\"\n        }\n      ],\n      \"scope\": \"instance\"\n    },\n    {\n      \"service\": \"/wiki/db\",\n      \"path\": \"anonymous.image\",\n      \"project\": \"wiki\",\n      \"sources\": [\n        {\n          \"kind\": \"anonymous volume\",\n          \"name\": \"db:/image\"\n        }\n      ],\n      \"scope\": \"instance\"\n    }\n  ]\n}"
    kind: config
    name: /wiki/compose/volumes
    scope: {group: /wiki/compose}
    version: 1
    versions: [{created: "2027-01-05T14:03:13Z", size: 497, version: 1}]

first config:
  files: [{data: "body {}\n", path: css/site.css}, {data: "first page\n", path: index.html}]
  kind: config
  name: /shop/site
  scope: {group: /shop}
  version: 2
  versions:
    - {created: "2027-01-05T14:02:57Z", size: 19, tree: true, version: 1}
    - {created: "2027-01-05T14:02:57Z", size: 20, tree: true, version: 2}

images:
  "index.docker.io/library/box:1":
    blobs:
      - {digest: "sha256:618790ef1599f304c6d3779600a09c296920637c12c15dba4b932d614152ee74", scope: pushed, size: 423}
      - {digest: "sha256:35eaea9529d4c504ba44232608b602aeb7d7d483c3a67aff0710b0c579d5fa15", scope: pushed, size: 248}
      - {digest: "sha256:b159a1283584220d29b3ac539841d064d538eb367c83c0e14e6a222033a2a852", scope: pushed, size: 191}
    id: "sha256:35eaea9529d4c504ba44232608b602aeb7d7d483c3a67aff0710b0c579d5fa15"
    platform: linux/amd64
    pushed: "2027-01-05T14:02:57.774711112Z"
    size: 862
  "index.docker.io/library/database:1":
    blobs:
      - {digest: "sha256:a8e5473c5ef823f1f48293fd93295c5642ce1dbbd1181befe406880e7b495727", scope: pushed, size: 423}
      - {digest: "sha256:4f7dcca5a67e226fbbe8a99e51d91927923f8b17b6cf9b9d61664e4832f5aa79", scope: pushed, size: 291}
      - {digest: "sha256:64d6c42e64a35a6851cfe8b82b5f204397d0c5f9fff1cb11eebdb62761ac2cab", scope: pushed, size: 193}
    id: "sha256:4f7dcca5a67e226fbbe8a99e51d91927923f8b17b6cf9b9d61664e4832f5aa79"
    platform: linux/amd64
    pushed: "2027-01-05T14:02:58.071049092Z"
    size: 907
  "index.docker.io/team/tool:1":
    blobs:
      - {digest: "sha256:f04dd0f93ac749323c5be1e248f88201b329ce08a10027d04a2aff71ecd99c37", scope: pushed, size: 423}
      - {digest: "sha256:368f9b1fbc6a4dff9b29c821b110533d87bfcb35a816d55536cba48f13d7990b", scope: pushed, size: 248}
      - {digest: "sha256:821acde2f05904dd05960bab3a80585d8671a7389c59e4a4b215f122eb4cc8d6", scope: pushed, size: 193}
    id: "sha256:368f9b1fbc6a4dff9b29c821b110533d87bfcb35a816d55536cba48f13d7990b"
    platform: linux/amd64
    pushed: "2027-01-05T14:02:58.338967272Z"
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
    images: [{digest: "sha256:618790ef1599f304c6d3779600a09c296920637c12c15dba4b932d614152ee74", name: "box:1"}]
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.endpoint-mode: vip
      muster.compose.follows: present
      muster.compose.image: "{\"digest\":\"sha256:618790ef1599f304c6d3779600a09c296920637c12c15dba4b932d614152ee74\",\"defaults\":{}}"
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
    version: "2027-01-05T14:03:09.673Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:09.274Z", lastScalingAt: "2027-01-05T14:03:09.673Z"}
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
    images: [{digest: "sha256:618790ef1599f304c6d3779600a09c296920637c12c15dba4b932d614152ee74", name: "box:1"}]
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.endpoint-mode: vip
      muster.compose.follows: present
      muster.compose.image: "{\"digest\":\"sha256:618790ef1599f304c6d3779600a09c296920637c12c15dba4b932d614152ee74\",\"defaults\":{}}"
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
    version: "2027-01-05T14:03:09.274Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:09.274Z", lastScalingAt: "2027-01-05T14:03:09.274Z"}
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
    version: "2027-01-05T14:03:05.988Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:05.988Z", lastScalingAt: "2027-01-05T14:03:05.988Z"}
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
    version: "2027-01-05T14:03:00.055Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:02:59.446Z", lastScalingAt: "2027-01-05T14:03:00.055Z"}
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
    version: "2027-01-05T14:02:59.382Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:02:58.529Z", lastScalingAt: "2027-01-05T14:02:58.529Z"}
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
    version: "2027-01-05T14:03:01.103Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:00.449Z", lastScalingAt: "2027-01-05T14:03:00.449Z"}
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
    version: "2027-01-05T14:03:03.659Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:03.659Z", lastScalingAt: "2027-01-05T14:03:03.659Z"}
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
    version: "2027-01-05T14:03:04.108Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:04.108Z", lastScalingAt: "2027-01-05T14:03:04.108Z"}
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
    version: "2027-01-05T14:03:04.201Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:04.201Z", lastScalingAt: "2027-01-05T14:03:04.201Z"}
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
    images: [{digest: "sha256:618790ef1599f304c6d3779600a09c296920637c12c15dba4b932d614152ee74", name: "box:1"}]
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
    version: "2027-01-05T14:03:04.971Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:04.971Z", lastScalingAt: "2027-01-05T14:03:04.971Z"}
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
    version: "2027-01-05T14:03:06.236Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:06.236Z", lastScalingAt: "2027-01-05T14:03:06.236Z"}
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
    version: "2027-01-05T14:03:06.320Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:06.320Z", lastScalingAt: "2027-01-05T14:03:06.320Z"}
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
    images: [{digest: "sha256:a8e5473c5ef823f1f48293fd93295c5642ce1dbbd1181befe406880e7b495727", name: "database:1"}]
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.endpoint-mode: vip
      muster.compose.image: "{\"digest\":\"sha256:a8e5473c5ef823f1f48293fd93295c5642ce1dbbd1181befe406880e7b495727\",\"defaults\":{}}"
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
    version: "2027-01-05T14:03:13.671Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:03:13.671Z", lastScalingAt: "2027-01-05T14:03:13.671Z"}

service versions:
  /blog/db:
    "2027-01-05T14:03:09.274Z":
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
        muster.compose.image: "{\"digest\":\"sha256:618790ef1599f304c6d3779600a09c296920637c12c15dba4b932d614152ee74\",\"defaults\":{}}"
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
    "2027-01-05T14:03:09.673Z": {instances: 1}
  /blog/web:
    "2027-01-05T14:03:09.274Z":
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
        muster.compose.image: "{\"digest\":\"sha256:618790ef1599f304c6d3779600a09c296920637c12c15dba4b932d614152ee74\",\"defaults\":{}}"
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
    "2027-01-05T14:03:05.730Z":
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
    "2027-01-05T14:03:05.988Z": {env: {SHOW: echo canary}}
  /shop/archive:
    "2027-01-05T14:02:59.446Z":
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
    "2027-01-05T14:03:00.055Z": {}
  /shop/db:
    "2027-01-05T14:02:58.529Z":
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
    "2027-01-05T14:02:59.382Z":
      backup: {keep: 7, schedule: "0 3 * * *", to: /var/lib/shared/backups}
      labels: {revision: "2"}
  /shop/moved:
    "2027-01-05T14:03:00.449Z":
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
    "2027-01-05T14:03:01.103Z": {constraints: removed}
  /shop/proxy:
    "2027-01-05T14:03:03.659Z":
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
    "2027-01-05T14:03:04.108Z":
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
    "2027-01-05T14:03:04.201Z":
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
    "2027-01-05T14:03:04.971Z":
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
    "2027-01-05T14:03:06.236Z":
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
    "2027-01-05T14:03:06.320Z":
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
    "2027-01-05T14:03:13.671Z":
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
        muster.compose.image: "{\"digest\":\"sha256:a8e5473c5ef823f1f48293fd93295c5642ce1dbbd1181befe406880e7b495727\",\"defaults\":{}}"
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
    version: "2027-01-05T14:03:02.897Z"
    volumes: [{name: data, persistent: {size: 16}}]

service groups:
  groups:
    /blog: {groups: {}}
    /kubernetes: {groups: {/kubernetes/kubernetes: {groups: {}}}}
    /shop: {groups: {}}
    /team: {groups: {}}
    /wiki: {groups: {}}

deployments:
  "45bba740-5679-46ed-8003-2aa2048a650d":
    affectedApps: [/shop/unplaced]
    currentStep: 2
    steps:
      - {actions: [{action: StartApplication, app: /shop/unplaced}]}
      - {actions: [{action: ScaleApplication, app: /shop/unplaced}]}
    totalSteps: 2
    version: "2027-01-05T14:03:04.108Z"
  "680b3bcd-cff0-4ec6-bbbd-2a3df9e16ac1":
    affectedApps: [/shop/api]
    currentStep: 1
    rollbackVersions: {/shop/api: 1}
    steps: [{actions: [{action: RestartApplication, app: /shop/api, canary: true}]}]
    totalSteps: 1
    version: "2027-01-05T14:03:05.988Z"

virtual IPs:
  api.kubernetes.kubernetes.muster: {id: /kubernetes/kubernetes/api, vip: "10.214.0.20"}
  api.shop.muster: {id: /shop/api, vip: "10.214.0.11"}
  archive.shop.muster: {id: /shop/archive, vip: "10.214.0.2"}
  controller-manager.kubernetes.kubernetes.muster: {id: /kubernetes/kubernetes/controller-manager, vip: "10.214.0.18"}
  db.blog.muster: {id: /blog/db, vip: "10.214.0.15"}
  db.shop.muster: {id: /shop/db, vip: "10.214.0.1"}
  db.wiki.muster: {id: /wiki/db, vip: "10.214.0.16"}
  etcd.kubernetes.kubernetes.muster: {id: /kubernetes/kubernetes/etcd, vip: "10.214.0.19"}
  moved.shop.muster: {id: /shop/moved, vip: "10.214.0.3"}
  pod.shop.muster: {id: /shop/pod, vip: "10.214.0.5"}
  proxy.shop.muster: {id: /shop/proxy, vip: "10.214.0.6"}
  report.team.muster: {id: /team/report, vip: "10.214.0.12"}
  scheduler.kubernetes.kubernetes.muster: {id: /kubernetes/kubernetes/scheduler, vip: "10.214.0.17"}
  shopweb-vip.marathon.l4lb.thisdcos.directory: {vip: "10.214.0.10"}
  tool.muster: {id: /tool, vip: "10.214.0.13"}
  unplaced.shop.muster: {id: /shop/unplaced, vip: "10.214.0.7"}
  vault.shop.muster: {id: /shop/vault, vip: "10.214.0.8"}
  web.blog.muster: {id: /blog/web, vip: "10.214.0.14"}
  web.shop.muster: {id: /shop/web, vip: "10.214.0.9"}

ingress certificate: "CN=shop.example.org, sha256:d05e94724d7259ee60233532b143d8338110c7755c211c2a0f0e963bbc40847e"

volumes:
  /blog/compose/shared: {host: voter1, state: in use}
  /shop/uploads: {host: voter1, state: in use}
  blog_db.instance-23f03b1e-0853-48b4-b8dd-92b64e5f1cb2:
    agentId: "00881e09-0fe2-49c0-96a7-6d245726615d-S0"
    host: voter1
    role: services
    serviceId: /blog/db
    state: in use
    volumes:
      -
        containerPath: volumes
        persistenceId: "blog_db#volumes#23f03b1e-0853-48b4-b8dd-92b64e5f1cb2"
        runSpecId: /blog/db
        size: 3072
        uuid: "23f03b1e-0853-48b4-b8dd-92b64e5f1cb2"
  shop_archive.instance-e12052d7-f948-4685-8006-08646cbda316:
    agentId: "00881e09-0fe2-49c0-96a7-6d245726615d-S3"
    host: worker.example
    role: services
    serviceId: /shop/archive
    state: spare
    volumes:
      -
        containerPath: data
        persistenceId: "shop_archive#data#e12052d7-f948-4685-8006-08646cbda316"
        runSpecId: /shop/archive
        size: 16
        uuid: e12052d7-f948-4685-8006-08646cbda316
  shop_db.instance-c7dcbc98-88f6-4a89-bb98-ac08f6c8e586:
    agentId: "00881e09-0fe2-49c0-96a7-6d245726615d-S0"
    host: voter1
    role: services
    serviceId: /shop/db
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_db#data#c7dcbc98-88f6-4a89-bb98-ac08f6c8e586"
        runSpecId: /shop/db
        size: 16
        uuid: c7dcbc98-88f6-4a89-bb98-ac08f6c8e586
  shop_db.instance-df8b5cbf-2d56-438c-8bf4-5098fda1fa3b:
    agentId: "00881e09-0fe2-49c0-96a7-6d245726615d-S0"
    host: voter1
    index: 1
    role: services
    serviceId: /shop/db
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_db#data#df8b5cbf-2d56-438c-8bf4-5098fda1fa3b"
        runSpecId: /shop/db
        size: 16
        uuid: df8b5cbf-2d56-438c-8bf4-5098fda1fa3b
  shop_moved.instance-04d895de-4a12-4991-8b10-80640cefb75a:
    agentId: "00881e09-0fe2-49c0-96a7-6d245726615d-S3"
    host: worker.example
    role: services
    serviceId: /shop/moved
    state: retained
    volumes:
      -
        containerPath: data
        persistenceId: "shop_moved#data#04d895de-4a12-4991-8b10-80640cefb75a"
        runSpecId: /shop/moved
        size: 16
        uuid: "04d895de-4a12-4991-8b10-80640cefb75a"
  shop_moved.instance-a58a05e2-7960-408a-a6e7-3ff82fe33bb6:
    agentId: "00881e09-0fe2-49c0-96a7-6d245726615d-S0"
    host: voter1
    role: services
    serviceId: /shop/moved
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_moved#data#a58a05e2-7960-408a-a6e7-3ff82fe33bb6"
        runSpecId: /shop/moved
        size: 16
        uuid: a58a05e2-7960-408a-a6e7-3ff82fe33bb6
  shop_pod.instance-54f90706-776d-4163-a09c-d9b9c2c0ed7c:
    agentId: "00881e09-0fe2-49c0-96a7-6d245726615d-S3"
    host: worker.example
    role: services
    serviceId: /shop/pod
    state: in use
    volumes:
      -
        containerPath: volumes/data
        persistenceId: "shop_pod#volumes_data#54f90706-776d-4163-a09c-d9b9c2c0ed7c"
        runSpecId: /shop/pod
        size: 16
        uuid: "54f90706-776d-4163-a09c-d9b9c2c0ed7c"
  wiki_db.instance-1c820167-1c1a-4c7a-9be9-1136dcdfee41:
    agentId: "00881e09-0fe2-49c0-96a7-6d245726615d-S3"
    host: worker.example
    role: services
    serviceId: /wiki/db
    state: in use
    volumes:
      -
        containerPath: volumes
        persistenceId: "wiki_db#volumes#1c820167-1c1a-4c7a-9be9-1136dcdfee41"
        runSpecId: /wiki/db
        size: 2048
        uuid: "1c820167-1c1a-4c7a-9be9-1136dcdfee41"

volumes on nodes:
  voter1:
    trash: {}
    volumes:
      "blog_db#volumes#23f03b1e-0853-48b4-b8dd-92b64e5f1cb2":
        instance_id: blog_db.instance-23f03b1e-0853-48b4-b8dd-92b64e5f1cb2
        kind: service
        lineage: "19449321e2c889d6"
        owner: /blog/db
        role: services
      compose/shared: {kind: group, owner: /blog}
      "shop_db#data#c7dcbc98-88f6-4a89-bb98-ac08f6c8e586":
        instance_id: shop_db.instance-c7dcbc98-88f6-4a89-bb98-ac08f6c8e586
        kind: service
        lineage: "17cca483fe3b415a"
        owner: /shop/db
        role: services
      "shop_db#data#df8b5cbf-2d56-438c-8bf4-5098fda1fa3b":
        instance_id: shop_db.instance-df8b5cbf-2d56-438c-8bf4-5098fda1fa3b
        kind: service
        lineage: "114296b16465ae14"
        owner: /shop/db
        role: services
      "shop_moved#data#a58a05e2-7960-408a-a6e7-3ff82fe33bb6":
        instance_id: shop_moved.instance-a58a05e2-7960-408a-a6e7-3ff82fe33bb6
        kind: service
        lineage: "17ac17a30f647416"
        owner: /shop/moved
        role: services
      uploads: {kind: group, owner: /shop}
  voter2: {trash: {}, volumes: {}}
  voter3: {trash: {}, volumes: {}}
  worker.example:
    trash:
      "shop_deleted#data#ea98115d-58dd-4c89-9aef-7f9a7efa9f66":
        deleted: "2027-01-05T14:03:02.563094842Z"
        instance_id: shop_deleted.instance-ea98115d-58dd-4c89-9aef-7f9a7efa9f66
        kind: service
        lineage: "109c6a779a66bd31"
        owner: /shop/deleted
        role: services
    volumes:
      kept: {kind: framework, lineage: "1e3c5b141c369474", owner: keeper, role: keeper}
      "shop_archive#data#e12052d7-f948-4685-8006-08646cbda316":
        instance_id: shop_archive.instance-e12052d7-f948-4685-8006-08646cbda316
        kind: service
        lineage: "12522d1109b98055"
        owner: /shop/archive
        role: services
      "shop_moved#data#04d895de-4a12-4991-8b10-80640cefb75a":
        instance_id: shop_moved.instance-04d895de-4a12-4991-8b10-80640cefb75a
        kind: service
        lineage: "17ac17a30f647416"
        owner: /shop/moved
        role: services
      "shop_pod#volumes_data#54f90706-776d-4163-a09c-d9b9c2c0ed7c":
        instance_id: shop_pod.instance-54f90706-776d-4163-a09c-d9b9c2c0ed7c
        kind: service
        lineage: "178ee39870e90836"
        owner: /shop/pod
        role: services
      "wiki_db#volumes#1c820167-1c1a-4c7a-9be9-1136dcdfee41":
        instance_id: wiki_db.instance-1c820167-1c1a-4c7a-9be9-1136dcdfee41
        kind: service
        lineage: "1f435ebffcb48f03"
        owner: /wiki/db
        role: services

moves:
  "10bf88f3-2f60-4a54-a892-1b1c1ce2098d":
    agentId: "00881e09-0fe2-49c0-96a7-6d245726615d-S0"
    fromHost: worker.example
    host: voter1
    kind: move
    phase: switched
    retainedInstanceId: shop_moved.instance-04d895de-4a12-4991-8b10-80640cefb75a
    serviceId: /shop/moved
    startedAt: "2027-01-05T14:03:01.176181907Z"
    stoppedAt: "2027-01-05T14:03:01.285838506Z"
    switchedAt: "2027-01-05T14:03:01.376717081Z"

backups:
  - {serviceId: /shop/db}
  - {index: 1, serviceId: /shop/db}

csi:
  disk: {capability: {accessMode: SINGLE_NODE_WRITER}, id: vol-1, plugin: ebs}

jobs:
  blog.seed:
    activeRuns: {}
    history:
      lastSuccessAt: "2027-01-05T14:03:09.569+0000"
      successCount: 1
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:03:09.392+0000"
          finishedAt: "2027-01-05T14:03:09.569+0000"
          id: "20270105140309x3Lcu"
          items: {succeeded: 1, total: 1}
          tasks: [blog.seed_20270105140309x3Lcu.624a7e1422b6410ba2e20ad0e8796fe6]
    labels:
      muster.compose.digest: ac0c553623be6169
      muster.compose.image: "{\"digest\":\"sha256:618790ef1599f304c6d3779600a09c296920637c12c15dba4b932d614152ee74\",\"defaults\":{}}"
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
          createdAt: "2027-01-05T14:03:08.632+0000"
          exitCode: 3
          finishedAt: "2027-01-05T14:03:08.717+0000"
          id: "20270105140308hjhIN"
          items: {failed: [0], total: 1}
          message: "task failed on voter2: Command exited with status 3"
          tasks: [shop.broken_20270105140308hjhIN.8067620996c549a096cb872113cbd853]
      failureCount: 1
      lastFailureAt: "2027-01-05T14:03:08.717+0000"
    labels: {}
    run: {cmd: "echo no such table >&2; exit 3", cpus: 0.1, maxLaunchDelay: 3600, mem: 32, restart: {policy: NEVER}}
  shop.extract:
    activeRuns: {}
    history:
      lastSuccessAt: "2027-01-05T14:03:07.811+0000"
      successCount: 2
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:03:07.667+0000"
          finishedAt: "2027-01-05T14:03:07.811+0000"
          id: "20270105140307Sw0V5"
          items: {succeeded: 2, total: 2}
          parameters: {DAY: today}
          tasks:
            - shop.extract_20270105140307Sw0V5.4058e92284ff4a949554ad2ebd2bc326
            - shop.extract_20270105140307Sw0V5.6a85aee2e30845fab096954d4e8ed56a
        -
          createdAt: "2027-01-05T14:03:06.767+0000"
          finishedAt: "2027-01-05T14:03:06.901+0000"
          id: "20270105140306qrZZL"
          items: {succeeded: 2, total: 2}
          parameters: {DAY: today}
          tasks:
            - shop.extract_20270105140306qrZZL.ed6fbd4321b0495b99eba0d8967f1f49
            - shop.extract_20270105140306qrZZL.52f1df2aa13649199a715daf53c83593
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
      lastSuccessAt: "2027-01-05T14:03:07.894+0000"
      successCount: 2
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:03:07.811+0000"
          finishedAt: "2027-01-05T14:03:07.894+0000"
          id: "202701051403077vp9T"
          items: {succeeded: 1, total: 1}
          tasks: [shop.report_202701051403077vp9T.ce404c7151c3425bbad64e21379d80b4]
        -
          createdAt: "2027-01-05T14:03:06.901+0000"
          finishedAt: "2027-01-05T14:03:06.989+0000"
          id: "20270105140306DUSmG"
          items: {succeeded: 1, total: 1}
          tasks: [shop.report_20270105140306DUSmG.1338a38a313f41b59bda23cbe1dfc4b6]
    labels: {}
    run: {cmd: "true", cpus: 0.1, maxLaunchDelay: 3600, mem: 32, restart: {policy: NEVER}}
  shop.waiting:
    activeRuns:
      "20270105140307GuTZR": {createdAt: "2027-01-05T14:03:07.582+0000", status: INITIAL}
      "20270105140308mGrEj": {createdAt: "2027-01-05T14:03:08.555+0000", status: INITIAL}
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
  blog.seed: {history: [{createdAt: "2027-01-05T14:03:09.379+0000", number: 1, stable: true}]}
  shop.broken: {history: [{createdAt: "2027-01-05T14:03:06.633+0000", number: 1}]}
  shop.extract:
    history:
      -
        changed: [run.cmd, run.count, run.parameters, run.restart, description, labels, schedules]
        createdAt: "2027-01-05T14:03:06.503+0000"
        number: 2
        stable: true
      - {createdAt: "2027-01-05T14:03:06.423+0000", number: 1}
  shop.report: {history: [{createdAt: "2027-01-05T14:03:06.574+0000", number: 1, stable: true}]}
  shop.waiting: {history: [{createdAt: "2027-01-05T14:03:06.695+0000", number: 1}]}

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
  shop.broken_20270105140308hjhIN.8067620996c549a096cb872113cbd853:
    framework_id: be64ccb6-1ef4-442e-8c07-e9a23f31d283-0003
    message: Command exited with status 3
    node: voter2
    time: "2027-01-05T14:03:08.707280437Z"

snapshot schedule:

audit:
  "2027-01-05T14:02:25.347792021Z": "muster:root POST /muster/v1/tokens 200 role=any"
  "2027-01-05T14:02:27.013018822Z": alice POST /muster/v1/users 200 ann role=deployer
  "2027-01-05T14:02:27.195146986Z": alice POST /muster/v1/users 200 bob role=deployer group=/team
  "2027-01-05T14:02:27.411146039Z": alice POST /muster/v1/users 200 carol role=viewer
  "2027-01-05T14:02:27.472346877Z": alice POST /muster/v1/users 200 dave role=deployer
  "2027-01-05T14:02:27.559509012Z": alice DELETE /muster/v1/users/dave 200
  "2027-01-05T14:02:27.629241728Z": alice POST /muster/v1/users/alice/tokens 200
  "2027-01-05T14:02:27.727394996Z": alice POST /muster/v1/tokens 200 role=worker
  "2027-01-05T14:02:27.803900645Z": alice POST /muster/v1/tokens 200 role=any
  "2027-01-05T14:02:27.885095795Z": alice DELETE /muster/v1/tokens/7891b204 200
  "2027-01-05T14:02:27.972486178Z": alice POST /maintenance/schedule 200
  "2027-01-05T14:02:28.303215501Z": alice POST /machine/down 200
  "2027-01-05T14:02:28.607613374Z": "alice DELETE /muster/v1/members/12D3KooWNdszk3Z8B52rCay2P6WWorGSDuETMTxR24XBJRGiA6oB?force=yes 200"
  "2027-01-05T14:02:28.672556951Z": alice POST /muster/v1/tokens 200 role=worker
  "2027-01-05T14:02:28.735609848Z": alice PATCH /muster/v1/members/worker.example 200 worker.example pool=default
  "2027-01-05T14:02:28.811004907Z": "alice PATCH /muster/v1/settings/profiles/passwords 200 passwords (all nodes): executor_environment_variables,gc_delay"
  "2027-01-05T14:02:45.178979823Z": "alice PATCH /muster/v1/settings/profiles/shops 200 shops (pool shops): image_download_rate"
  "2027-01-05T14:02:45.234102288Z": alice UPDATE_QUOTA 200 keeper
  "2027-01-05T14:02:45.281585558Z": alice UPDATE_WEIGHTS 200 keeper
  "2027-01-05T14:02:45.326797204Z": alice PUT /muster/v1/groups/team 200 /team
  "2027-01-05T14:02:45.376353927Z": alice SUBSCRIBE 200 finished@voter1
  "2027-01-05T14:02:45.527857191Z": alice TEARDOWN 202 be64ccb6-1ef4-442e-8c07-e9a23f31d283-0000
  "2027-01-05T14:02:45.631651232Z": alice RESERVE_RESOURCES 202 00881e09-0fe2-49c0-96a7-6d245726615d-S3 keeper
  "2027-01-05T14:02:45.685080447Z": alice CREATE_VOLUMES 202 00881e09-0fe2-49c0-96a7-6d245726615d-S3 keeper
  "2027-01-05T14:02:45.763426292Z": alice SUBSCRIBE 200 keeper
  "2027-01-05T14:02:57.242429009Z": alice PUT /muster/v1/users/ann 200 role=deployer group=/team
  "2027-01-05T14:02:57.31468469Z": alice PUT /muster/v1/secrets/shop/password 200
  "2027-01-05T14:02:57.363232092Z": alice PUT /muster/v1/secrets/shop/password 200
  "2027-01-05T14:02:57.398203872Z": alice PUT /muster/v1/secrets/spark-password 200
  "2027-01-05T14:02:57.436279655Z": alice PUT /muster/v1/secrets/s3 200
  "2027-01-05T14:02:57.531384314Z": alice PUT /muster/v1/secrets/shop/backup-key 200
  "2027-01-05T14:02:57.588839418Z": alice PUT /muster/v1/configs/shop/site 200
  "2027-01-05T14:02:57.644847752Z": alice PUT /muster/v1/configs/shop/site 200
  "2027-01-05T14:02:57.760258908Z": "alice POST /muster/v1/images/push?name=index.docker.io/library/box:1 200"
  "2027-01-05T14:02:58.055254895Z": "alice POST /muster/v1/images/push?name=index.docker.io/library/database:1 200"
  "2027-01-05T14:02:58.323175589Z": "alice POST /muster/v1/images/push?name=index.docker.io/team/tool:1 200"
  "2027-01-05T14:02:58.529627954Z": "alice PUT /v2/apps?force=true 200 /shop/db"
  "2027-01-05T14:02:59.223625204Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_db.instance-df8b5cbf-2d56-438c-8bf4-5098fda1fa3b._app.1 2a6ecb44-90fa-4f60-a9c8-97a55350a8aa addfb781-1170-4533-9681-b9b62b286111
  "2027-01-05T14:02:59.243162661Z": alice ATTACH_CONTAINER_INPUT 404 shop_db.instance-df8b5cbf-2d56-438c-8bf4-5098fda1fa3b._app.1 2a6ecb44-90fa-4f60-a9c8-97a55350a8aa addfb781-1170-4533-9681-b9b62b286111
  "2027-01-05T14:02:59.295480775Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_db.instance-c7dcbc98-88f6-4a89-bb98-ac08f6c8e586._app.1 2d587c85-c025-49c2-bcf3-c9c1cdc8edf9 d25ee840-b037-455c-a72d-8a43461ef610
  "2027-01-05T14:02:59.319077384Z": alice ATTACH_CONTAINER_INPUT 400 shop_db.instance-c7dcbc98-88f6-4a89-bb98-ac08f6c8e586._app.1 2d587c85-c025-49c2-bcf3-c9c1cdc8edf9 d25ee840-b037-455c-a72d-8a43461ef610
  "2027-01-05T14:02:59.381787518Z": "alice PUT /v2/apps?force=true 200 /shop/db"
  "2027-01-05T14:02:59.446204279Z": "alice PUT /v2/apps?force=true 200 /shop/archive"
  "2027-01-05T14:02:59.975832672Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_archive.instance-e12052d7-f948-4685-8006-08646cbda316._app.1 a29326e5-e5d7-4c88-9f03-2c749a4880f6 ac26f9ea-e4b3-4c18-9668-aa37f1678f38
  "2027-01-05T14:03:00.003234647Z": alice ATTACH_CONTAINER_INPUT 404 via=voter1 shop_archive.instance-e12052d7-f948-4685-8006-08646cbda316._app.1 a29326e5-e5d7-4c88-9f03-2c749a4880f6 ac26f9ea-e4b3-4c18-9668-aa37f1678f38
  "2027-01-05T14:03:00.051111133Z": "alice PUT /v2/apps/shop/archive?force=true 200"
  "2027-01-05T14:03:00.447741747Z": "alice PUT /v2/apps?force=true 200 /shop/moved"
  "2027-01-05T14:03:01.008952493Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_moved.instance-04d895de-4a12-4991-8b10-80640cefb75a._app.1 a6044bc3-cf19-4d5f-ab83-7a2d11c763be de36198a-2d99-477d-8b0a-fdf6ccb30edd
  "2027-01-05T14:03:01.034987558Z": alice ATTACH_CONTAINER_INPUT 404 via=voter1 shop_moved.instance-04d895de-4a12-4991-8b10-80640cefb75a._app.1 a6044bc3-cf19-4d5f-ab83-7a2d11c763be de36198a-2d99-477d-8b0a-fdf6ccb30edd
  "2027-01-05T14:03:01.100878009Z": "alice PUT /v2/apps?force=true 200 /shop/moved"
  "2027-01-05T14:03:01.175639622Z": alice POST /v2/moves 200 /shop/moved
  "2027-01-05T14:03:01.809090419Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_moved.instance-a58a05e2-7960-408a-a6e7-3ff82fe33bb6._app.1 71263154-f5e1-4e5a-bfdd-fd04416efff0 e99c7d73-0c34-42e9-ba97-c0af6dab72a7
  "2027-01-05T14:03:01.834819571Z": alice ATTACH_CONTAINER_INPUT 404 shop_moved.instance-a58a05e2-7960-408a-a6e7-3ff82fe33bb6._app.1 71263154-f5e1-4e5a-bfdd-fd04416efff0 e99c7d73-0c34-42e9-ba97-c0af6dab72a7
  "2027-01-05T14:03:01.89026955Z": "alice PUT /v2/apps?force=true 200 /shop/deleted"
  "2027-01-05T14:03:02.42765527Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_deleted.instance-ea98115d-58dd-4c89-9aef-7f9a7efa9f66._app.1 cf223c80-3372-4169-a6c8-e3cfb980183d 3aa3bdf9-d805-45eb-81b8-87f2cbe7d6da
  "2027-01-05T14:03:02.468512992Z": alice ATTACH_CONTAINER_INPUT 404 via=voter1 shop_deleted.instance-ea98115d-58dd-4c89-9aef-7f9a7efa9f66._app.1 cf223c80-3372-4169-a6c8-e3cfb980183d 3aa3bdf9-d805-45eb-81b8-87f2cbe7d6da
  "2027-01-05T14:03:02.526933855Z": "alice DELETE /v2/apps/shop/deleted?force=true 200"
  "2027-01-05T14:03:02.896963364Z": "alice PUT /v2/apps?force=true 200 /shop/pod"
  "2027-01-05T14:03:03.575135599Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_pod.instance-54f90706-776d-4163-a09c-d9b9c2c0ed7c.writer.1 1968eb41-8024-48a6-add2-fb9ec9fd92c5 8eb51696-6a86-42d4-a469-0a0aa88c701b 02cdbda7-c8c9-4171-ae71-da3ad2fa3c18
  "2027-01-05T14:03:03.609166638Z": alice ATTACH_CONTAINER_INPUT 404 via=voter1 shop_pod.instance-54f90706-776d-4163-a09c-d9b9c2c0ed7c.writer.1 1968eb41-8024-48a6-add2-fb9ec9fd92c5 8eb51696-6a86-42d4-a469-0a0aa88c701b 02cdbda7-c8c9-4171-ae71-da3ad2fa3c18
  "2027-01-05T14:03:03.658842373Z": "alice PUT /v2/apps?force=true 200 /shop/proxy"
  "2027-01-05T14:03:04.107964877Z": alice POST /v2/apps 201 /shop/unplaced
  "2027-01-05T14:03:04.201488294Z": "alice PUT /v2/apps?force=true 200 /shop/vault"
  "2027-01-05T14:03:04.970416044Z": "alice PUT /v2/apps?force=true 200 /shop/web"
  "2027-01-05T14:03:05.627973905Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_web.instance-b5b095f4-9ab1-43c2-821b-cd813e42f1df._app.1 d7dea00e-270c-40ea-bc7a-9ae8ed416f7e c5ae67f6-7e22-4c86-ae8a-d61510662cc8
  "2027-01-05T14:03:05.679278261Z": alice ATTACH_CONTAINER_INPUT 404 shop_web.instance-b5b095f4-9ab1-43c2-821b-cd813e42f1df._app.1 d7dea00e-270c-40ea-bc7a-9ae8ed416f7e c5ae67f6-7e22-4c86-ae8a-d61510662cc8
  "2027-01-05T14:03:05.729654909Z": "alice PUT /v2/apps?force=true 200 /shop/api"
  "2027-01-05T14:03:05.987843469Z": "alice PUT /v2/apps?force=true 200 /shop/api"
  "2027-01-05T14:03:06.235015878Z": "ann PUT /v2/apps?force=true 200 /team/report"
  "2027-01-05T14:03:06.320335393Z": "alice PUT /v2/apps?force=true 200 /tool"
  "2027-01-05T14:03:06.421044647Z": alice POST /v0/scheduled-jobs 201 shop.extract
  "2027-01-05T14:03:06.498958392Z": alice POST /v0/scheduled-jobs 409 shop.extract
  "2027-01-05T14:03:06.503062819Z": alice PUT /v0/scheduled-jobs/shop.extract 200 shop.extract
  "2027-01-05T14:03:06.573797591Z": alice POST /v0/scheduled-jobs 201 shop.report
  "2027-01-05T14:03:06.63271898Z": alice POST /v0/scheduled-jobs 201 shop.broken
  "2027-01-05T14:03:06.695119305Z": alice POST /v0/scheduled-jobs 201 shop.waiting
  "2027-01-05T14:03:06.763781866Z": alice POST /v1/jobs/shop.extract/runs 201
  "2027-01-05T14:03:07.581982377Z": alice POST /v1/jobs/shop.waiting/runs 201
  "2027-01-05T14:03:07.667017028Z": alice POST /v1/jobs/shop.extract/runs 201
  "2027-01-05T14:03:08.555248012Z": alice POST /v1/jobs/shop.waiting/runs 201
  "2027-01-05T14:03:08.631024024Z": alice POST /v1/jobs/shop.broken/runs 201
  "2027-01-05T14:03:08.807154757Z": alice POST /muster/v1/csi/volumes 200 disk vol-1
  "2027-01-05T14:03:09.213567029Z": alice PUT /muster/v1/configs/blog/compose/volumes 200
  "2027-01-05T14:03:09.248011972Z": alice PUT /muster/v1/configs/blog/bind.site.conf 200
  "2027-01-05T14:03:09.254929156Z": alice PUT /muster/v1/secrets/blog/password 200
  "2027-01-05T14:03:09.273095575Z": "alice PUT /v2/apps?force=true 200 /blog/db /blog/web"
  "2027-01-05T14:03:09.374549795Z": alice DELETE /v1/jobs/blog.seed 404
  "2027-01-05T14:03:09.378895953Z": alice POST /v0/scheduled-jobs 201 blog.seed
  "2027-01-05T14:03:09.39182222Z": alice POST /v1/jobs/blog.seed/runs 201
  "2027-01-05T14:03:09.672964544Z": "alice PUT /v2/apps?force=true 200 /blog/db"
  "2027-01-05T14:03:13.193282338Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-23f03b1e-0853-48b4-b8dd-92b64e5f1cb2._app.1 0990ffd9-6bb2-4df9-b823-83b2614567b4 37d4ee1d-918f-421f-ab2b-0c78d9bf8af0
  "2027-01-05T14:03:13.215526263Z": alice ATTACH_CONTAINER_INPUT 404 blog_db.instance-23f03b1e-0853-48b4-b8dd-92b64e5f1cb2._app.1 0990ffd9-6bb2-4df9-b823-83b2614567b4 37d4ee1d-918f-421f-ab2b-0c78d9bf8af0
  "2027-01-05T14:03:13.268650647Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-23f03b1e-0853-48b4-b8dd-92b64e5f1cb2._app.1 e69cb0c6-ea43-481e-b98f-375ec8afab8d 37d4ee1d-918f-421f-ab2b-0c78d9bf8af0
  "2027-01-05T14:03:13.29670863Z": alice ATTACH_CONTAINER_INPUT 404 blog_db.instance-23f03b1e-0853-48b4-b8dd-92b64e5f1cb2._app.1 e69cb0c6-ea43-481e-b98f-375ec8afab8d 37d4ee1d-918f-421f-ab2b-0c78d9bf8af0
  "2027-01-05T14:03:13.356106863Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-23f03b1e-0853-48b4-b8dd-92b64e5f1cb2._app.1 259e6f07-cb18-4b05-a4a4-a10ec12166e7 37d4ee1d-918f-421f-ab2b-0c78d9bf8af0
  "2027-01-05T14:03:13.384040153Z": alice ATTACH_CONTAINER_INPUT 400 blog_db.instance-23f03b1e-0853-48b4-b8dd-92b64e5f1cb2._app.1 259e6f07-cb18-4b05-a4a4-a10ec12166e7 37d4ee1d-918f-421f-ab2b-0c78d9bf8af0
  "2027-01-05T14:03:13.446472707Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-23f03b1e-0853-48b4-b8dd-92b64e5f1cb2._app.1 1a2cbb89-f6b0-44c5-bf40-921fae136b19 37d4ee1d-918f-421f-ab2b-0c78d9bf8af0
  "2027-01-05T14:03:13.4679835Z": alice ATTACH_CONTAINER_INPUT 404 blog_db.instance-23f03b1e-0853-48b4-b8dd-92b64e5f1cb2._app.1 1a2cbb89-f6b0-44c5-bf40-921fae136b19 37d4ee1d-918f-421f-ab2b-0c78d9bf8af0
  "2027-01-05T14:03:13.655505645Z": alice PUT /muster/v1/configs/wiki/compose/volumes 200
  "2027-01-05T14:03:13.670982157Z": "alice PUT /v2/apps?force=true 200 /wiki/db"
  "2027-01-05T14:03:17.581466571Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 wiki_db.instance-1c820167-1c1a-4c7a-9be9-1136dcdfee41._app.1 d4a31e12-dd76-4a6b-858a-6c2999018d5b e770032c-94c7-49c7-a0db-143f9f53b0cc
  "2027-01-05T14:03:17.601291707Z": alice ATTACH_CONTAINER_INPUT 404 via=voter1 wiki_db.instance-1c820167-1c1a-4c7a-9be9-1136dcdfee41._app.1 d4a31e12-dd76-4a6b-858a-6c2999018d5b e770032c-94c7-49c7-a0db-143f9f53b0cc
  "2027-01-05T14:03:17.632075665Z": alice PATCH /muster/v1/members/worker.example 200 worker.example pool=default
  "2027-01-05T14:03:17.680785672Z": alice DEACTIVATE_AGENT 200 00881e09-0fe2-49c0-96a7-6d245726615d-S3
  "2027-01-05T14:03:17.726010412Z": alice POST /muster/v1/kubernetes 200 kubernetes
  "2027-01-05T14:03:17.766734996Z": alice PATCH /muster/v1/members/worker.example 200 worker.example pool=default
  "2027-01-05T14:03:17.813893267Z": alice REACTIVATE_AGENT 200 00881e09-0fe2-49c0-96a7-6d245726615d-S3
  "2027-01-05T14:03:17.901851002Z": alice PUT /muster/v1/webhooks/ops 200 ops
  "2027-01-05T14:03:17.970480431Z": alice POST /v2/backups 200 /shop/db
  "2027-01-05T14:03:18.018570227Z": alice POST /v2/backups 200 /shop/db
  "2027-01-05T14:03:18.070405797Z": alice POST /muster/v1/secrets-key/export 200
  "2027-01-05T14:03:18.131798355Z": alice GET /muster/v1/registry 200
  "2027-01-05T14:03:18.186249473Z": alice GET /muster/v1/registry 200

ports:
  voter1: {tcp 443: open, tcp 5055: open, tcp 80: open, tcp 8080: open, tcp 8081: open, udp 5055: open, udp 5353: open}
  voter2: {tcp 5055: open, tcp 8081: open, udp 5055: open, udp 5353: open}
  voter3: {tcp 5055: open, tcp 8081: open, udp 5055: open, udp 5353: open}
  worker.example: {tcp 5055: open, tcp 8081: open, udp 5055: open, udp 5353: open}
