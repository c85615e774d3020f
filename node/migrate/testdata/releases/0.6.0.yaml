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
    agent_id: f7bf7166-d09b-438b-b050-f5057c4c4a18-S0
    hostname: voter1
    peer: "12D3KooWQVabXhnRhjh9NKuCHm3Vg8ToNFGdGkNQFCvZnjRrDYtf"
    zone: north/
  voter2:
    agent_id: f7bf7166-d09b-438b-b050-f5057c4c4a18-S1
    hostname: voter2
    peer: "12D3KooWHgkaJQXrFkunJ2JGPSk3d3Cr1ZZXVB8AFNxomYsC8gSJ"
    zone: north/a
  voter3:
    agent_id: f7bf7166-d09b-438b-b050-f5057c4c4a18-S2
    hostname: voter3
    peer: "12D3KooWEPku7xPd87zz2Rvw1zffaPAsGKcTmHHwjhpHtZfX614K"
    zone: north/a
  worker.example:
    agent_id: f7bf7166-d09b-438b-b050-f5057c4c4a18-S3
    confined: true
    hostname: worker.example
    peer: "12D3KooWEeTdnKTKhmzuwNqobBgzWVqiVTJAAYr1dyJDwLn2hT9b"
    zone: north/b

assignments:
  voter1: {peer: "12D3KooWQVabXhnRhjh9NKuCHm3Vg8ToNFGdGkNQFCvZnjRrDYtf", pool: default}
  voter2: {peer: "12D3KooWHgkaJQXrFkunJ2JGPSk3d3Cr1ZZXVB8AFNxomYsC8gSJ", pool: default}
  voter3: {peer: "12D3KooWEPku7xPd87zz2Rvw1zffaPAsGKcTmHHwjhpHtZfX614K", pool: default}
  worker.example: {labels: {city: bergen}, peer: "12D3KooWEeTdnKTKhmzuwNqobBgzWVqiVTJAAYr1dyJDwLn2hT9b", pool: default}

agents:
  voter1:
    attributes: {muster.privileged_roles: kubernetes, rack: voter1}
    domain: {fault_domain: {region: {name: north}, zone: {}}}
    id: f7bf7166-d09b-438b-b050-f5057c4c4a18-S0
    reserved_resources: {services: {cpus: 0.35, disk: 3136, mem: 160}}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}
  voter2:
    attributes: {muster.privileged_roles: kubernetes, rack: voter2}
    domain: {fault_domain: {region: {name: north}, zone: {name: a}}}
    id: f7bf7166-d09b-438b-b050-f5057c4c4a18-S1
    reserved_resources: {}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}
  voter3:
    attributes: {muster.privileged_roles: kubernetes, rack: voter3}
    domain: {fault_domain: {region: {name: north}, zone: {name: a}}}
    id: f7bf7166-d09b-438b-b050-f5057c4c4a18-S2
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
    id: f7bf7166-d09b-438b-b050-f5057c4c4a18-S3
    reserved_resources: {keeper: {cpus: 0.5, disk: 16, mem: 64}, services: {cpus: 0.55, disk: 2122, mem: 224}}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}

settings:
  voter1: {docker_user_rules: "false", executor_environment_variables: "<redacted>", gc_delay: "2d", region: north}
  voter2:
    api: "127.0.0.1:5050"
    docker_user_rules: "false"
    executor_environment_variables: "<redacted>"
    gc_delay: "2d"
    region: north
    zone: a
  voter3:
    api: "127.0.0.1:5050"
    docker_user_rules: "false"
    executor_environment_variables: "<redacted>"
    gc_delay: "2d"
    region: north
    zone: a
  worker.example:
    docker_user_rules: "false"
    executor_environment_variables: "<redacted>"
    gc_delay: "2d"
    region: north
    role: worker
    zone: b

flags:
  f7bf7166-d09b-438b-b050-f5057c4c4a18-S0:
    agent_api: "127.0.0.1:5051"
    api: "0.0.0.0:5050"
    container_ipv6: "true"
    docker_user_rules: "false"
    hostname: voter1
    port_forwarding: auto
  f7bf7166-d09b-438b-b050-f5057c4c4a18-S1:
    agent_api: "127.0.0.1:5051"
    api: "127.0.0.1:5050"
    container_ipv6: "true"
    docker_user_rules: "false"
    hostname: voter2
    port_forwarding: auto
  f7bf7166-d09b-438b-b050-f5057c4c4a18-S2:
    agent_api: "127.0.0.1:5051"
    api: "127.0.0.1:5050"
    container_ipv6: "true"
    docker_user_rules: "false"
    hostname: voter3
    port_forwarding: auto
  f7bf7166-d09b-438b-b050-f5057c4c4a18-S3:
    agent_api: "127.0.0.1:5051"
    api: "127.0.0.1:5050"
    container_ipv6: "true"
    docker_user_rules: "false"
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
  fingerprint: cd0cc2d8261ea9d6

join tokens:
  "167fe5a5":
    created: "2027-01-05T14:04:18.605187992Z"
    issuer: alice
    labels: {city: oslo}
    pool: shops
    role: worker
    uses: 1
  c470044e: {created: "2027-01-05T14:04:18.155749737Z", issuer: alice, role: worker, uses: 3}

users:
  alice:
    addedBy: "muster:root"
    created: "2027-01-05T14:04:14.574Z"
    role: admin
    tokens:
      - {created: "2027-01-05T14:04:14.574Z", id: zki6bfxc, issuer: "muster:root"}
      - {created: "2027-01-05T14:04:18.102Z", description: spare, id: mdyhp3cm, issuer: alice}
  ann:
    addedBy: alice
    created: "2027-01-05T14:04:17.507Z"
    group: /team
    role: deployer
    tokens: [{created: "2027-01-05T14:04:17.507Z", description: laptop, id: "7b7fn7h5", issuer: alice}]
  bob:
    addedBy: alice
    created: "2027-01-05T14:04:17.712Z"
    group: /team
    role: deployer
    tokens: [{created: "2027-01-05T14:04:17.712Z", expires: "2125-07-30T14:04:17.712Z", id: "7c4xoqas", issuer: alice}]
  carol:
    addedBy: alice
    created: "2027-01-05T14:04:17.899Z"
    role: viewer
    tokens: [{created: "2027-01-05T14:04:17.899Z", id: "6ikcmenw", issuer: alice}]

logins:
  admin: {name: alice, role: admin}
  ann: {group: /team, name: ann, role: deployer}
  bob: {group: /team, name: bob, role: deployer}

credentials:
  "6ikcmenw": {holder: carol, issuer: alice, kind: api-token}
  "7b7fn7h5": {holder: ann, issuer: alice, kind: api-token}
  "7c4xoqas": {expires: "2125-07-30T14:04:17.712Z", holder: bob, issuer: alice, kind: api-token}
  alice: {holder: alice, issuer: "muster:root", kind: admin}
  ci: {holder: "http://127.0.0.1:9000/sso", issuer: alice, kind: sso-provider}
  ci/shop: {holder: deployer, issuer: alice, kind: sso-rule}
  corp: {holder: "http://127.0.0.1:9000/sso", issuer: alice, kind: sso-provider}
  corp/team: {holder: deployer, issuer: alice, kind: sso-rule}
  mdyhp3cm: {holder: alice, issuer: alice, kind: api-token}
  ops: {holder: "127.0.0.1:9000", issuer: alice, kind: webhook}
  voter2: {holder: any, issuer: "muster:root", kind: node}
  voter3: {holder: any, issuer: "muster:root", kind: node}
  worker.example: {holder: worker, issuer: "muster:root", kind: node}
  zki6bfxc: {holder: alice, issuer: "muster:root", kind: api-token}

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
  completed: {"39cf2647-1b78-4b1d-85cc-2b91dde62933-0000": {name: finished@voter1, principal: alice, roles: ["*"]}}
  current:
    "39cf2647-1b78-4b1d-85cc-2b91dde62933-0001": {name: keeper, principal: alice, roles: [keeper]}
    "39cf2647-1b78-4b1d-85cc-2b91dde62933-0002": {name: marathon, principal: "muster:services"}
    "39cf2647-1b78-4b1d-85cc-2b91dde62933-0003": {name: metronome, principal: "muster:services"}
    "39cf2647-1b78-4b1d-85cc-2b91dde62933-0004": {name: kubernetes-kubernetes, principal: "muster:services"}

variables:
  admin: {name: offset, size: 19, value: stored by the admin, version: bce9c723-6ec3-4eba-be89-e9dfba7527b1}
  ann: {name: offset, size: 13, value: stored by bob, version: "4ea3ab3f-8df1-4010-994a-a0b428a7342c"}
  bob: {name: offset, size: 13, value: stored by bob, version: "4ea3ab3f-8df1-4010-994a-a0b428a7342c"}

secrets:
  /blog/password:
    kind: secret
    scope: {group: /blog}
    version: 1
    versions: [{created: "2027-01-05T14:05:15Z", version: 1}]
  /kubernetes/kubernetes/ca: {}
  /kubernetes/kubernetes/encryption-config: {}
  /kubernetes/kubernetes/etcd-ca: {}
  /kubernetes/kubernetes/front-proxy-ca: {}
  /kubernetes/kubernetes/service-account-key: {}
  /s3: {kind: secret, scope: {group: /}, version: 1, versions: [{created: "2027-01-05T14:04:48Z", version: 1}]}
  /shop/backup-key:
    kind: secret
    scope: {group: /shop}
    version: 1
    versions: [{created: "2027-01-05T14:04:48Z", version: 1}]
  /shop/password:
    kind: secret
    scope: {group: /shop}
    version: 2
    versions: [{created: "2027-01-05T14:04:48Z", version: 1}, {created: "2027-01-05T14:04:48Z", version: 2}]
  /spark-password:
    kind: secret
    scope: {role: spark}
    version: 1
    versions: [{created: "2027-01-05T14:04:48Z", version: 1}]

configs:
  /blog/bind.site.conf:
    files: [{data: "site = blog\n", mode: 420}]
    kind: config
    name: /blog/bind.site.conf
    scope: {group: /blog}
    version: 1
    versions: [{created: "2027-01-05T14:05:15Z", size: 12, version: 1}]
  /blog/compose/volumes:
    files:
      -
        data: "{\n  \"format\": 1,\n  \"volumes\": [\n    {\n      \"path\": \"compose/shared\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"volume\",\n          \"name\": \"blog_shared\"\n        }\n      ],\n      \"scope\": \"shared\",\n      \"node\": \"voter1\"\n    },\n    {\n      \"service\": \"/blog/db\",\n      \"path\": \"own\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"volume\",\n          \"name\": \"blog_own\"\n        }\n      ],\n      \"scope\": \"instance\"\n    },\n    {\n      \"service\": \"/blog/db\",\n      \"path\": \"bind.bind\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"bind mount\",\n          \"name\": \"bind\"\n        }\n      ],\n      \"scope\": \"instance\",\n      \"localPath\": \"/var/lib/shared/projects/blog/bind\"\n    },\n    {\n      \"service\": \"/blog/db\",\n      \"path\": \"anonymous.anonymous\",\n      \"project\": \"blog\",\n      \"sources\": [\n        {\n          \"kind\": \"anonymous volume\",\n          \"name\": \"db:/anonymous\"\n        }\n      ],\n      \"scope\": \"instance\"\n    }\n  ]\n}"
    kind: config
    name: /blog/compose/volumes
    scope: {group: /blog/compose}
    version: 1
    versions: [{created: "2027-01-05T14:05:15Z", size: 1013, version: 1}]
  /shop/site:
    files: [{data: "body {}\n", path: css/site.css}, {data: "second page\n", path: index.html}]
    kind: config
    name: /shop/site
    scope: {group: /shop}
    version: 2
    versions:
      - {created: "2027-01-05T14:04:48Z", size: 19, tree: true, version: 1}
      - {created: "2027-01-05T14:04:48Z", size: 20, tree: true, version: 2}
  /wiki/compose/volumes:
    files:
      -
        data: "{\n  \"format\": 1,\n  \"volumes\": [\n    {\n      \"service\": \"/wiki/db\",\n      \"path\": \"own\",\n      \"project\": \"wiki\",\n      \"sources\": [\n        {\n          \"kind\": \"volume\",\n          \"name\": \"wiki_own\"\n        }\n      ],\n      \"scope\": \"instance\"\n    },\n    {\n      \"service\": \"/wiki/db\",\n      \"path\": \"anonymous.image\",\n      \"project\": \"wiki\",\n      \"sources\": [\n        {\n          \"kind\": \"anonymous volume\",\n          \"name\": \"db:/image\"\n        }\n      ],\n      \"scope\": \"instance\"\n    }\n  ]\n}"
    kind: config
    name: /wiki/compose/volumes
    scope: {group: /wiki/compose}
    version: 1
    versions: [{created: "2027-01-05T14:05:20Z", size: 497, version: 1}]

first config:
  files: [{data: "body {}\n", path: css/site.css}, {data: "first page\n", path: index.html}]
  kind: config
  name: /shop/site
  scope: {group: /shop}
  version: 2
  versions:
    - {created: "2027-01-05T14:04:48Z", size: 19, tree: true, version: 1}
    - {created: "2027-01-05T14:04:48Z", size: 20, tree: true, version: 2}

images:
  "index.docker.io/library/box:1":
    blobs:
      - {digest: "sha256:47722daab1931aa3a76d3c22bbc291426cfd37092ecabc8d5abc71f71b49cd7e", scope: pushed, size: 423}
      - {digest: "sha256:972f87ce61965a4075f7185a0419ed700aac152a4fa4706f3fc6ad85d2ef0be3", scope: pushed, size: 248}
      - {digest: "sha256:37b1de3993f3e4e3b7f10f14ddb1aceb5957f481ef2dd065e531b4077161db80", scope: pushed, size: 191}
    id: "sha256:972f87ce61965a4075f7185a0419ed700aac152a4fa4706f3fc6ad85d2ef0be3"
    platform: linux/amd64
    pushed: "2027-01-05T14:04:48.90991954Z"
    size: 862
  "index.docker.io/library/database:1":
    blobs:
      - {digest: "sha256:830f02fc9d937cb577b7ce7c2bd14f5cad1f133968fec689474f12dbbaa5cb12", scope: pushed, size: 423}
      - {digest: "sha256:fa689595eed732fa982c0e36d611256047ada92e62a39f33e68e03bd463bce97", scope: pushed, size: 291}
      - {digest: "sha256:9f9f06a8694eeb69de2c7ee513ef79d2176b9a722850de0831fa94079ecf83f8", scope: pushed, size: 193}
    id: "sha256:fa689595eed732fa982c0e36d611256047ada92e62a39f33e68e03bd463bce97"
    platform: linux/amd64
    pushed: "2027-01-05T14:04:49.191384457Z"
    size: 907
  "index.docker.io/team/tool:1":
    blobs:
      - {digest: "sha256:694e89aed76eb7f16547bc62488260dd43f688b3d3ea61a005439543ad37a558", scope: pushed, size: 423}
      - {digest: "sha256:7a7b51836e923424e36ad0a11e27ae371aca95bebf48e642bff53fd3380a8ad4", scope: pushed, size: 248}
      - {digest: "sha256:626d486c40768a85a0143b69881766fa15e6ed7b82b47de3768f2cb7961e0078", scope: pushed, size: 193}
    id: "sha256:7a7b51836e923424e36ad0a11e27ae371aca95bebf48e642bff53fd3380a8ad4"
    platform: linux/amd64
    pushed: "2027-01-05T14:04:49.441726533Z"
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
    images: [{digest: "sha256:47722daab1931aa3a76d3c22bbc291426cfd37092ecabc8d5abc71f71b49cd7e", name: "box:1"}]
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.edition: "2"
      muster.compose.follows: present
      muster.compose.image: "{\"digest\":\"sha256:47722daab1931aa3a76d3c22bbc291426cfd37092ecabc8d5abc71f71b49cd7e\",\"defaults\":{}}"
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
    version: "2027-01-05T14:05:16.476Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:05:15.847Z", lastScalingAt: "2027-01-05T14:05:16.476Z"}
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
    images: [{digest: "sha256:47722daab1931aa3a76d3c22bbc291426cfd37092ecabc8d5abc71f71b49cd7e", name: "box:1"}]
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.edition: "2"
      muster.compose.follows: present
      muster.compose.image: "{\"digest\":\"sha256:47722daab1931aa3a76d3c22bbc291426cfd37092ecabc8d5abc71f71b49cd7e\",\"defaults\":{}}"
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
    version: "2027-01-05T14:05:15.847Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:05:15.847Z", lastScalingAt: "2027-01-05T14:05:15.847Z"}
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
    version: "2027-01-05T14:05:12.997Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:05:12.997Z", lastScalingAt: "2027-01-05T14:05:12.997Z"}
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
    version: "2027-01-05T14:04:51.555Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:04:50.743Z", lastScalingAt: "2027-01-05T14:04:51.555Z"}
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
    version: "2027-01-05T14:04:50.630Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:04:49.727Z", lastScalingAt: "2027-01-05T14:04:49.727Z"}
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
    version: "2027-01-05T14:04:55.816Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:04:55.067Z", lastScalingAt: "2027-01-05T14:04:55.067Z"}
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
    version: "2027-01-05T14:04:52.843Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:04:52.009Z", lastScalingAt: "2027-01-05T14:04:52.009Z"}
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
    version: "2027-01-05T14:05:11.078Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:05:11.078Z", lastScalingAt: "2027-01-05T14:05:11.078Z"}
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
    version: "2027-01-05T14:05:11.528Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:05:11.528Z", lastScalingAt: "2027-01-05T14:05:11.528Z"}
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
    version: "2027-01-05T14:05:11.615Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:05:11.615Z", lastScalingAt: "2027-01-05T14:05:11.615Z"}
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
    images: [{digest: "sha256:47722daab1931aa3a76d3c22bbc291426cfd37092ecabc8d5abc71f71b49cd7e", name: "box:1"}]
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
    version: "2027-01-05T14:05:12.095Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:05:12.095Z", lastScalingAt: "2027-01-05T14:05:12.095Z"}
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
    version: "2027-01-05T14:05:13.182Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:05:13.182Z", lastScalingAt: "2027-01-05T14:05:13.182Z"}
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
    images: [{digest: "sha256:830f02fc9d937cb577b7ce7c2bd14f5cad1f133968fec689474f12dbbaa5cb12", name: "database:1"}]
    instances: 1
    killSelection: YOUNGEST_FIRST
    labels:
      muster.compose.edition: "2"
      muster.compose.image: "{\"digest\":\"sha256:830f02fc9d937cb577b7ce7c2bd14f5cad1f133968fec689474f12dbbaa5cb12\",\"defaults\":{}}"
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
    version: "2027-01-05T14:05:20.586Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:05:20.586Z", lastScalingAt: "2027-01-05T14:05:20.586Z"}

service versions:
  /blog/db:
    "2027-01-05T14:05:15.847Z":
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
        muster.compose.image: "{\"digest\":\"sha256:47722daab1931aa3a76d3c22bbc291426cfd37092ecabc8d5abc71f71b49cd7e\",\"defaults\":{}}"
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
    "2027-01-05T14:05:16.476Z": {instances: 1}
  /blog/web:
    "2027-01-05T14:05:15.847Z":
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
        muster.compose.image: "{\"digest\":\"sha256:47722daab1931aa3a76d3c22bbc291426cfd37092ecabc8d5abc71f71b49cd7e\",\"defaults\":{}}"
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
    "2027-01-05T14:05:12.827Z":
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
    "2027-01-05T14:05:12.997Z": {env: {SHOW: echo canary}}
  /shop/archive:
    "2027-01-05T14:04:50.743Z":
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
    "2027-01-05T14:04:51.555Z": {}
  /shop/db:
    "2027-01-05T14:04:49.727Z":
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
    "2027-01-05T14:04:50.630Z":
      backup: {keep: 7, schedule: "0 3 * * *", to: /var/lib/shared/backups}
      labels: {revision: "2"}
  /shop/ledger:
    "2027-01-05T14:04:55.067Z":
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
    "2027-01-05T14:04:55.816Z":
      backup: {keySecret: /shop/backup-key, schedule: "0 4 * * *", to: /var/lib/shared/backups}
      standby: {constraints: [[hostname, IS, voter1]]}
  /shop/moved:
    "2027-01-05T14:04:52.009Z":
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
    "2027-01-05T14:04:52.843Z": {constraints: removed}
  /shop/proxy:
    "2027-01-05T14:05:11.078Z":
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
    "2027-01-05T14:05:11.528Z":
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
    "2027-01-05T14:05:11.615Z":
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
    "2027-01-05T14:05:12.095Z":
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
    "2027-01-05T14:05:13.182Z":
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
    "2027-01-05T14:05:20.586Z":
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
        muster.compose.image: "{\"digest\":\"sha256:830f02fc9d937cb577b7ce7c2bd14f5cad1f133968fec689474f12dbbaa5cb12\",\"defaults\":{}}"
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
    version: "2027-01-05T14:05:10.393Z"
    volumes: [{name: data, persistent: {size: 16}}]

service groups:
  groups:
    /blog: {groups: {}}
    /kubernetes: {groups: {/kubernetes/kubernetes: {groups: {}}}}
    /shop: {groups: {}}
    /team: {groups: {}}
    /wiki: {groups: {}}

deployments:
  be5d7236-1a8c-41af-88ef-820508be5bb1:
    affectedApps: [/shop/api]
    currentStep: 1
    rollbackVersions: {/shop/api: 1}
    steps: [{actions: [{action: RestartApplication, app: /shop/api, canary: true}]}]
    totalSteps: 1
    version: "2027-01-05T14:05:12.997Z"
  f4ef239a-124c-4115-84e7-d7ec22a8b5eb:
    affectedApps: [/shop/unplaced]
    currentStep: 2
    steps:
      - {actions: [{action: StartApplication, app: /shop/unplaced}]}
      - {actions: [{action: ScaleApplication, app: /shop/unplaced}]}
    totalSteps: 2
    version: "2027-01-05T14:05:11.528Z"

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

ingress certificate: "CN=shop.example.org, sha256:d4fd92a9c9c9b08de52a1a67a1447faa13a7a9b98aebbcee0278ddaca3bb8127"

volumes:
  /blog/compose/shared: {host: voter1, state: in use}
  /shop/uploads: {host: voter1, state: in use}
  blog_db.instance-88e87159-356e-481d-abb8-dbdcfa1c30f6:
    agentId: f7bf7166-d09b-438b-b050-f5057c4c4a18-S0
    host: voter1
    role: services
    serviceId: /blog/db
    state: in use
    volumes:
      -
        containerPath: volumes
        persistenceId: "blog_db#volumes#88e87159-356e-481d-abb8-dbdcfa1c30f6"
        runSpecId: /blog/db
        size: 3072
        uuid: "88e87159-356e-481d-abb8-dbdcfa1c30f6"
  shop_archive.instance-0ead2084-7a62-4251-aadc-d6892be263ab:
    agentId: f7bf7166-d09b-438b-b050-f5057c4c4a18-S3
    host: worker.example
    role: services
    serviceId: /shop/archive
    state: spare
    volumes:
      -
        containerPath: data
        persistenceId: "shop_archive#data#0ead2084-7a62-4251-aadc-d6892be263ab"
        runSpecId: /shop/archive
        size: 16
        uuid: "0ead2084-7a62-4251-aadc-d6892be263ab"
  shop_db.instance-44fb4586-4f40-4059-b86a-4aa8e2a4f4dd:
    agentId: f7bf7166-d09b-438b-b050-f5057c4c4a18-S0
    host: voter1
    role: services
    serviceId: /shop/db
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_db#data#44fb4586-4f40-4059-b86a-4aa8e2a4f4dd"
        runSpecId: /shop/db
        size: 16
        uuid: "44fb4586-4f40-4059-b86a-4aa8e2a4f4dd"
  shop_db.instance-8ef35094-19e7-4f5c-a30a-1c65f3129abe:
    agentId: f7bf7166-d09b-438b-b050-f5057c4c4a18-S0
    host: voter1
    index: 1
    role: services
    serviceId: /shop/db
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_db#data#8ef35094-19e7-4f5c-a30a-1c65f3129abe"
        runSpecId: /shop/db
        size: 16
        uuid: "8ef35094-19e7-4f5c-a30a-1c65f3129abe"
  shop_ledger.instance-60591ac3-9a43-4fe0-8591-cc2cb6ba260a:
    agentId: f7bf7166-d09b-438b-b050-f5057c4c4a18-S3
    host: worker.example
    role: services
    serviceId: /shop/ledger
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_ledger#data#60591ac3-9a43-4fe0-8591-cc2cb6ba260a"
        runSpecId: /shop/ledger
        size: 16
        uuid: "60591ac3-9a43-4fe0-8591-cc2cb6ba260a"
  shop_ledger.instance-e3aeae1f-2b23-4f01-82ea-69352177539a:
    agentId: f7bf7166-d09b-438b-b050-f5057c4c4a18-S0
    host: voter1
    role: services
    serviceId: /shop/ledger
    state: standby
    volumes:
      -
        containerPath: data
        persistenceId: "shop_ledger#data#e3aeae1f-2b23-4f01-82ea-69352177539a"
        runSpecId: /shop/ledger
        size: 16
        uuid: e3aeae1f-2b23-4f01-82ea-69352177539a
  shop_moved.instance-e12bf5d0-bab2-4f16-85a2-85cc262ccd42:
    agentId: f7bf7166-d09b-438b-b050-f5057c4c4a18-S3
    host: worker.example
    role: services
    serviceId: /shop/moved
    state: retained
    volumes:
      -
        containerPath: data
        persistenceId: "shop_moved#data#e12bf5d0-bab2-4f16-85a2-85cc262ccd42"
        runSpecId: /shop/moved
        size: 16
        uuid: e12bf5d0-bab2-4f16-85a2-85cc262ccd42
  shop_moved.instance-eea58439-b068-4024-abcd-e234e13855dd:
    agentId: f7bf7166-d09b-438b-b050-f5057c4c4a18-S0
    host: voter1
    role: services
    serviceId: /shop/moved
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_moved#data#eea58439-b068-4024-abcd-e234e13855dd"
        runSpecId: /shop/moved
        size: 16
        uuid: eea58439-b068-4024-abcd-e234e13855dd
  shop_pod.instance-8a2bd5ea-ab83-4a68-acf1-b090b1a8f624:
    agentId: f7bf7166-d09b-438b-b050-f5057c4c4a18-S3
    host: worker.example
    role: services
    serviceId: /shop/pod
    state: in use
    volumes:
      -
        containerPath: volumes/data
        persistenceId: "shop_pod#volumes_data#8a2bd5ea-ab83-4a68-acf1-b090b1a8f624"
        runSpecId: /shop/pod
        size: 16
        uuid: "8a2bd5ea-ab83-4a68-acf1-b090b1a8f624"
  wiki_db.instance-55be54da-6bb9-43c2-83f3-1c5cdbe0783c:
    agentId: f7bf7166-d09b-438b-b050-f5057c4c4a18-S3
    host: worker.example
    role: services
    serviceId: /wiki/db
    state: in use
    volumes:
      -
        containerPath: volumes
        persistenceId: "wiki_db#volumes#55be54da-6bb9-43c2-83f3-1c5cdbe0783c"
        runSpecId: /wiki/db
        size: 2048
        uuid: "55be54da-6bb9-43c2-83f3-1c5cdbe0783c"

volumes on nodes:
  voter1:
    trash: {}
    volumes:
      "blog_db#volumes#88e87159-356e-481d-abb8-dbdcfa1c30f6":
        instance_id: blog_db.instance-88e87159-356e-481d-abb8-dbdcfa1c30f6
        kind: service
        lineage: "1c6ace612c3c2b1b"
        owner: /blog/db
        role: services
      compose/shared: {kind: group, owner: /blog}
      "shop_db#data#44fb4586-4f40-4059-b86a-4aa8e2a4f4dd":
        instance_id: shop_db.instance-44fb4586-4f40-4059-b86a-4aa8e2a4f4dd
        kind: service
        lineage: "1180757949ad4a72"
        owner: /shop/db
        role: services
      "shop_db#data#8ef35094-19e7-4f5c-a30a-1c65f3129abe":
        instance_id: shop_db.instance-8ef35094-19e7-4f5c-a30a-1c65f3129abe
        kind: service
        lineage: "1076862b9b331da8"
        owner: /shop/db
        role: services
      "shop_ledger#data#e3aeae1f-2b23-4f01-82ea-69352177539a":
        instance_id: shop_ledger.instance-e3aeae1f-2b23-4f01-82ea-69352177539a
        kind: service
        lineage: "1f8eb9ee9035a501"
        owner: /shop/ledger
        role: services
      "shop_moved#data#eea58439-b068-4024-abcd-e234e13855dd":
        instance_id: shop_moved.instance-eea58439-b068-4024-abcd-e234e13855dd
        kind: service
        lineage: "1df6ef6a16bfe2e2"
        owner: /shop/moved
        role: services
      uploads: {kind: group, owner: /shop}
  voter2: {trash: {}, volumes: {}}
  voter3: {trash: {}, volumes: {}}
  worker.example:
    trash:
      "shop_deleted#data#e2f28b25-e368-4bcd-9037-fb7e237f82e7":
        deleted: "2027-01-05T14:04:54.7776298Z"
        instance_id: shop_deleted.instance-e2f28b25-e368-4bcd-9037-fb7e237f82e7
        kind: service
        lineage: "18852ce5fc826448"
        owner: /shop/deleted
        role: services
    volumes:
      kept: {kind: framework, lineage: "1128ea0ec4a9004a", owner: keeper, role: keeper}
      "shop_archive#data#0ead2084-7a62-4251-aadc-d6892be263ab":
        instance_id: shop_archive.instance-0ead2084-7a62-4251-aadc-d6892be263ab
        kind: service
        lineage: "10d7bbc24905d1a9"
        owner: /shop/archive
        role: services
      "shop_ledger#data#60591ac3-9a43-4fe0-8591-cc2cb6ba260a":
        instance_id: shop_ledger.instance-60591ac3-9a43-4fe0-8591-cc2cb6ba260a
        kind: service
        lineage: "1f8eb9ee9035a501"
        owner: /shop/ledger
        role: services
      "shop_moved#data#e12bf5d0-bab2-4f16-85a2-85cc262ccd42":
        instance_id: shop_moved.instance-e12bf5d0-bab2-4f16-85a2-85cc262ccd42
        kind: service
        lineage: "1df6ef6a16bfe2e2"
        owner: /shop/moved
        role: services
      "shop_pod#volumes_data#8a2bd5ea-ab83-4a68-acf1-b090b1a8f624":
        instance_id: shop_pod.instance-8a2bd5ea-ab83-4a68-acf1-b090b1a8f624
        kind: service
        lineage: "1cb7c8db6dbce524"
        owner: /shop/pod
        role: services
      "wiki_db#volumes#55be54da-6bb9-43c2-83f3-1c5cdbe0783c":
        instance_id: wiki_db.instance-55be54da-6bb9-43c2-83f3-1c5cdbe0783c
        kind: service
        lineage: "1b177b7eb9f55871"
        owner: /wiki/db
        role: services

moves:
  d13070ee-6ad5-4464-a99a-9640b8789ab6:
    agentId: f7bf7166-d09b-438b-b050-f5057c4c4a18-S0
    fromHost: worker.example
    host: voter1
    kind: move
    phase: switched
    retainedInstanceId: shop_moved.instance-e12bf5d0-bab2-4f16-85a2-85cc262ccd42
    serviceId: /shop/moved
    startedAt: "2027-01-05T14:04:52.971485047Z"
    stoppedAt: "2027-01-05T14:04:53.155645016Z"
    switchedAt: "2027-01-05T14:04:53.315126781Z"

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
      lastSuccessAt: "2027-01-05T14:05:16.291+0000"
      successCount: 1
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:05:15.978+0000"
          finishedAt: "2027-01-05T14:05:16.291+0000"
          id: "20270105140515pdAtx"
          items: {succeeded: 1, total: 1}
          tasks: [blog.seed_20270105140515pdAtx.91e5f856d4bb432bb403651c17f83acf]
    labels:
      muster.compose.digest: c66a34192dd19e07
      muster.compose.edition: "2"
      muster.compose.follows: node
      muster.compose.image: "{\"digest\":\"sha256:47722daab1931aa3a76d3c22bbc291426cfd37092ecabc8d5abc71f71b49cd7e\",\"defaults\":{}}"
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
          createdAt: "2027-01-05T14:05:15.352+0000"
          exitCode: 3
          finishedAt: "2027-01-05T14:05:15.424+0000"
          id: "20270105140515YrJb7"
          items: {failed: [0], total: 1}
          message: "task failed on voter2: Command exited with status 3"
          tasks: [shop.broken_20270105140515YrJb7.34af8675e19f422f996cd43b9d30f7e3]
      failureCount: 1
      lastFailureAt: "2027-01-05T14:05:15.424+0000"
    labels: {}
    run: {cmd: "echo no such table >&2; exit 3", cpus: 0.1, maxLaunchDelay: 3600, mem: 32, restart: {policy: NEVER}}
  shop.extract:
    activeRuns: {}
    history:
      lastSuccessAt: "2027-01-05T14:05:14.618+0000"
      successCount: 2
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:05:14.441+0000"
          finishedAt: "2027-01-05T14:05:14.618+0000"
          id: "20270105140514abIN4"
          items: {succeeded: 2, total: 2}
          parameters: {DAY: today}
          tasks:
            - shop.extract_20270105140514abIN4.e024809a2e54445da59571f78018c075
            - shop.extract_20270105140514abIN4.42ec7cad4aba4a3b845d555cb2ff22c6
        -
          createdAt: "2027-01-05T14:05:13.613+0000"
          finishedAt: "2027-01-05T14:05:13.816+0000"
          id: "20270105140513ZaVq9"
          items: {succeeded: 2, total: 2}
          parameters: {DAY: today}
          tasks:
            - shop.extract_20270105140513ZaVq9.8bc29b6eeddb420880bc16dd5312dabd
            - shop.extract_20270105140513ZaVq9.a77814d5ceff4fb08d2126e2ba23f58b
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
      lastSuccessAt: "2027-01-05T14:05:14.708+0000"
      successCount: 2
      successfulFinishedRuns:
        -
          after: [{job: shop.extract, run: "20270105140514abIN4"}]
          createdAt: "2027-01-05T14:05:14.618+0000"
          finishedAt: "2027-01-05T14:05:14.708+0000"
          id: "20270105140514JZIZE"
          items: {succeeded: 1, total: 1}
          tasks: [shop.report_20270105140514JZIZE.f31fb98d3da14b0aaa2d988462383b45]
        -
          after: [{job: shop.extract, run: "20270105140513ZaVq9"}]
          createdAt: "2027-01-05T14:05:13.816+0000"
          finishedAt: "2027-01-05T14:05:13.927+0000"
          id: "202701051405134Ylzr"
          items: {succeeded: 1, total: 1}
          tasks: [shop.report_202701051405134Ylzr.92b6c6d0d703468683da20689d1d5cb1]
    labels: {}
    run: {cmd: "true", cpus: 0.1, maxLaunchDelay: 3600, mem: 32, restart: {policy: NEVER}}
  shop.waiting:
    activeRuns:
      "20270105140514OUEnU": {createdAt: "2027-01-05T14:05:14.390+0000", status: INITIAL}
      "202701051405159lk96": {createdAt: "2027-01-05T14:05:15.280+0000", status: INITIAL}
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
  blog.seed: {history: [{createdAt: "2027-01-05T14:05:15.959+0000", number: 1, stable: true}]}
  shop.broken: {history: [{createdAt: "2027-01-05T14:05:13.489+0000", number: 1}]}
  shop.extract:
    history:
      -
        changed: [run.cmd, run.count, run.parallelism, run.parameters, run.restart, description, labels, schedules]
        createdAt: "2027-01-05T14:05:13.363+0000"
        number: 2
        stable: true
      - {createdAt: "2027-01-05T14:05:13.277+0000", number: 1}
  shop.report: {history: [{createdAt: "2027-01-05T14:05:13.426+0000", number: 1, stable: true}]}
  shop.waiting: {history: [{createdAt: "2027-01-05T14:05:13.544+0000", number: 1}]}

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
  wyakqmuhsw:
    author: alice
    comment: waits for its node
    created: "2027-01-05T14:05:24.753294578Z"
    service: /shop/unplaced
    until: "2027-03-29T22:05:24.753294578Z"

task failures:
  shop.broken_20270105140515YrJb7.34af8675e19f422f996cd43b9d30f7e3:
    framework_id: "39cf2647-1b78-4b1d-85cc-2b91dde62933-0003"
    message: Command exited with status 3
    node: voter2
    time: "2027-01-05T14:05:15.413715612Z"

snapshot schedule:
  interval_seconds: 21600
  keep: 28
  key: age17jzvuqrqqmcamsd7wc4qngxmcjhn4fpl2m8d0ru5xssz3l5rm46q2ddkes
  secret: s3
  to: "s3://backups/cluster"

audit:
  "2027-01-05T14:04:15.481203804Z": "muster:root POST /muster/v1/tokens 200 role=any"
  "2027-01-05T14:04:17.507159428Z": alice POST /muster/v1/users 200 ann role=deployer
  "2027-01-05T14:04:17.712032356Z": alice POST /muster/v1/users 200 bob role=deployer group=/team
  "2027-01-05T14:04:17.89919645Z": alice POST /muster/v1/users 200 carol role=viewer
  "2027-01-05T14:04:17.972117737Z": alice POST /muster/v1/users 200 dave role=deployer
  "2027-01-05T14:04:18.039395004Z": alice DELETE /muster/v1/users/dave 200
  "2027-01-05T14:04:18.100603657Z": alice POST /muster/v1/users/alice/tokens 200
  "2027-01-05T14:04:18.155414359Z": alice POST /muster/v1/tokens 200 role=worker
  "2027-01-05T14:04:18.230567736Z": alice POST /muster/v1/tokens 200 role=any
  "2027-01-05T14:04:18.300602657Z": alice DELETE /muster/v1/tokens/079682f5 200
  "2027-01-05T14:04:18.360304699Z": alice POST /maintenance/schedule 200
  "2027-01-05T14:04:18.401057194Z": alice POST /machine/down 200
  "2027-01-05T14:04:18.539292061Z": "alice DELETE /muster/v1/members/12D3KooWRJ2T4j1NAy1w9wbEEvs2FG1553vdYK5xpbYqrnmmpE8Y?force=yes 200"
  "2027-01-05T14:04:18.604880837Z": alice POST /muster/v1/tokens 200 role=worker pool=shops label=city=oslo
  "2027-01-05T14:04:18.659519656Z": alice PATCH /muster/v1/members/worker.example 200 worker.example pool=default label=city=bergen
  "2027-01-05T14:04:18.718741268Z": "alice PATCH /muster/v1/settings/profiles/passwords 200 passwords (all nodes): executor_environment_variables,gc_delay"
  "2027-01-05T14:04:35.329006431Z": "alice PATCH /muster/v1/settings/profiles/shops 200 shops (pool shops): image_download_rate"
  "2027-01-05T14:04:35.4301727Z": alice UPDATE_QUOTA 200 keeper
  "2027-01-05T14:04:35.524552512Z": alice UPDATE_WEIGHTS 200 keeper
  "2027-01-05T14:04:35.623824244Z": alice PUT /muster/v1/groups/team 200 isolated=true weight=2 allow=no-image egress=192.0.2.0/24
  "2027-01-05T14:04:35.710008517Z": alice SUBSCRIBE 200 finished@voter1
  "2027-01-05T14:04:36.00801917Z": alice TEARDOWN 202 39cf2647-1b78-4b1d-85cc-2b91dde62933-0000
  "2027-01-05T14:04:36.221557404Z": alice RESERVE_RESOURCES 202 f7bf7166-d09b-438b-b050-f5057c4c4a18-S3 keeper
  "2027-01-05T14:04:36.333132006Z": alice CREATE_VOLUMES 202 f7bf7166-d09b-438b-b050-f5057c4c4a18-S3 keeper
  "2027-01-05T14:04:36.47540302Z": alice SUBSCRIBE 200 keeper
  "2027-01-05T14:04:48.024608835Z": alice PUT /muster/v1/users/ann 200 role=deployer group=/team
  "2027-01-05T14:04:48.307564484Z": alice PUT /muster/v1/secrets/shop/password 200
  "2027-01-05T14:04:48.3566742Z": alice PUT /muster/v1/secrets/shop/password 200
  "2027-01-05T14:04:48.416223345Z": alice PUT /muster/v1/secrets/spark-password 200
  "2027-01-05T14:04:48.480881999Z": alice PUT /muster/v1/secrets/s3 200
  "2027-01-05T14:04:48.608848276Z": alice PUT /muster/v1/secrets/shop/backup-key 200
  "2027-01-05T14:04:48.68029971Z": alice PUT /muster/v1/configs/shop/site 200
  "2027-01-05T14:04:48.756929632Z": alice PUT /muster/v1/configs/shop/site 200
  "2027-01-05T14:04:48.904699464Z": "alice POST /muster/v1/images/push?name=index.docker.io/library/box:1 200"
  "2027-01-05T14:04:49.177075191Z": "alice POST /muster/v1/images/push?name=index.docker.io/library/database:1 200"
  "2027-01-05T14:04:49.420519649Z": "alice POST /muster/v1/images/push?name=index.docker.io/team/tool:1 200"
  "2027-01-05T14:04:49.72641117Z": "alice PUT /v2/apps?force=true 200 /shop/db"
  "2027-01-05T14:04:50.428758397Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_db.instance-8ef35094-19e7-4f5c-a30a-1c65f3129abe._app.1 c8727653-1627-4710-94ae-1843b3cb2e4b 19c584a3-1617-478c-ae11-3cec7ef8d7ef
  "2027-01-05T14:04:50.456943849Z": alice ATTACH_CONTAINER_INPUT 400 shop_db.instance-8ef35094-19e7-4f5c-a30a-1c65f3129abe._app.1 c8727653-1627-4710-94ae-1843b3cb2e4b 19c584a3-1617-478c-ae11-3cec7ef8d7ef
  "2027-01-05T14:04:50.521191623Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_db.instance-44fb4586-4f40-4059-b86a-4aa8e2a4f4dd._app.1 35892afb-697b-4956-8fa7-d7f1458afb40 56aad1d7-4182-45b8-8627-e2ad2c82cca4
  "2027-01-05T14:04:50.551354848Z": alice ATTACH_CONTAINER_INPUT 400 shop_db.instance-44fb4586-4f40-4059-b86a-4aa8e2a4f4dd._app.1 35892afb-697b-4956-8fa7-d7f1458afb40 56aad1d7-4182-45b8-8627-e2ad2c82cca4
  "2027-01-05T14:04:50.629798316Z": "alice PUT /v2/apps?force=true 200 /shop/db"
  "2027-01-05T14:04:50.742694372Z": "alice PUT /v2/apps?force=true 200 /shop/archive"
  "2027-01-05T14:04:51.418693528Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_archive.instance-0ead2084-7a62-4251-aadc-d6892be263ab._app.1 540b1c22-4f7e-4526-a340-2b1dcd0b09a3 c4851d53-2b71-4d1f-9e5a-15eca1366b68
  "2027-01-05T14:04:51.463958333Z": alice ATTACH_CONTAINER_INPUT 404 via=voter1 shop_archive.instance-0ead2084-7a62-4251-aadc-d6892be263ab._app.1 540b1c22-4f7e-4526-a340-2b1dcd0b09a3 c4851d53-2b71-4d1f-9e5a-15eca1366b68
  "2027-01-05T14:04:51.550493354Z": "alice PUT /v2/apps/shop/archive?force=true 200"
  "2027-01-05T14:04:52.008778957Z": "alice PUT /v2/apps?force=true 200 /shop/moved"
  "2027-01-05T14:04:52.716322595Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_moved.instance-e12bf5d0-bab2-4f16-85a2-85cc262ccd42._app.1 78cb7a8c-8f0f-4648-bdfe-1a68c98fbac9 604957a0-a264-4b95-8774-e4596d7626d6
  "2027-01-05T14:04:52.755140447Z": alice ATTACH_CONTAINER_INPUT 400 via=voter1 shop_moved.instance-e12bf5d0-bab2-4f16-85a2-85cc262ccd42._app.1 78cb7a8c-8f0f-4648-bdfe-1a68c98fbac9 604957a0-a264-4b95-8774-e4596d7626d6
  "2027-01-05T14:04:52.840179226Z": "alice PUT /v2/apps?force=true 200 /shop/moved"
  "2027-01-05T14:04:52.970991653Z": alice POST /v2/moves 200 /shop/moved
  "2027-01-05T14:04:53.707453625Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_moved.instance-eea58439-b068-4024-abcd-e234e13855dd._app.1 a5058798-cfed-4800-932c-49ddb17e2f6e 0104cf86-5d7b-4dd3-832b-899e1047b7f9
  "2027-01-05T14:04:53.741144737Z": alice ATTACH_CONTAINER_INPUT 404 shop_moved.instance-eea58439-b068-4024-abcd-e234e13855dd._app.1 a5058798-cfed-4800-932c-49ddb17e2f6e 0104cf86-5d7b-4dd3-832b-899e1047b7f9
  "2027-01-05T14:04:53.80588297Z": "alice PUT /v2/apps?force=true 200 /shop/deleted"
  "2027-01-05T14:04:54.477332927Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_deleted.instance-e2f28b25-e368-4bcd-9037-fb7e237f82e7._app.1 9c40b982-88bb-47f3-a060-405ee3b41198 ca8eaaa8-830a-49da-9bdc-609cbbe22009
  "2027-01-05T14:04:54.515417536Z": alice ATTACH_CONTAINER_INPUT 404 via=voter1 shop_deleted.instance-e2f28b25-e368-4bcd-9037-fb7e237f82e7._app.1 9c40b982-88bb-47f3-a060-405ee3b41198 ca8eaaa8-830a-49da-9bdc-609cbbe22009
  "2027-01-05T14:04:54.619587801Z": "alice DELETE /v2/apps/shop/deleted?force=true 200"
  "2027-01-05T14:04:55.067156044Z": "alice PUT /v2/apps?force=true 200 /shop/ledger"
  "2027-01-05T14:04:55.682698686Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_ledger.instance-60591ac3-9a43-4fe0-8591-cc2cb6ba260a._app.1 8db4d51d-8161-4f4c-aaca-d265e8660794 aa93508c-e824-42cd-ad7d-672d56e00f38
  "2027-01-05T14:04:55.731157963Z": alice ATTACH_CONTAINER_INPUT 400 via=voter1 shop_ledger.instance-60591ac3-9a43-4fe0-8591-cc2cb6ba260a._app.1 8db4d51d-8161-4f4c-aaca-d265e8660794 aa93508c-e824-42cd-ad7d-672d56e00f38
  "2027-01-05T14:04:55.815959778Z": "alice PUT /v2/apps?force=true 200 /shop/ledger"
  "2027-01-05T14:05:10.393069814Z": "alice PUT /v2/apps?force=true 200 /shop/pod"
  "2027-01-05T14:05:10.988202535Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 shop_pod.instance-8a2bd5ea-ab83-4a68-acf1-b090b1a8f624.writer.1 25640fa2-303a-4bef-a520-7c590c28deaf f8b945b9-95c2-4811-8d82-2c3b350d6902 933f2e01-71e2-45b0-a33d-f3e1d79fcdcf
  "2027-01-05T14:05:11.015883412Z": alice ATTACH_CONTAINER_INPUT 400 via=voter1 shop_pod.instance-8a2bd5ea-ab83-4a68-acf1-b090b1a8f624.writer.1 25640fa2-303a-4bef-a520-7c590c28deaf f8b945b9-95c2-4811-8d82-2c3b350d6902 933f2e01-71e2-45b0-a33d-f3e1d79fcdcf
  "2027-01-05T14:05:11.077621005Z": "alice PUT /v2/apps?force=true 200 /shop/proxy"
  "2027-01-05T14:05:11.526618745Z": alice POST /v2/apps 201 /shop/unplaced
  "2027-01-05T14:05:11.612377291Z": "alice PUT /v2/apps?force=true 200 /shop/vault"
  "2027-01-05T14:05:12.09441287Z": "alice PUT /v2/apps?force=true 200 /shop/web"
  "2027-01-05T14:05:12.712650949Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 shop_web.instance-cc86fae3-fc4e-4585-84f7-fc53f4186e3e._app.1 445cc0dd-f627-432f-89e5-e03033ae11c6 80e5ca94-532c-433c-aadf-161f9b686f26
  "2027-01-05T14:05:12.751853091Z": alice ATTACH_CONTAINER_INPUT 404 shop_web.instance-cc86fae3-fc4e-4585-84f7-fc53f4186e3e._app.1 445cc0dd-f627-432f-89e5-e03033ae11c6 80e5ca94-532c-433c-aadf-161f9b686f26
  "2027-01-05T14:05:12.826990067Z": "alice PUT /v2/apps?force=true 200 /shop/api"
  "2027-01-05T14:05:12.996753736Z": "alice PUT /v2/apps?force=true 200 /shop/api"
  "2027-01-05T14:05:13.18159431Z": "ann PUT /v2/apps?force=true 200 /team/report"
  "2027-01-05T14:05:13.277220134Z": alice POST /v0/scheduled-jobs 201 shop.extract
  "2027-01-05T14:05:13.361612182Z": alice POST /v0/scheduled-jobs 409 shop.extract
  "2027-01-05T14:05:13.363024046Z": alice PUT /v0/scheduled-jobs/shop.extract 200 shop.extract
  "2027-01-05T14:05:13.426575015Z": alice POST /v0/scheduled-jobs 201 shop.report
  "2027-01-05T14:05:13.486051504Z": alice POST /v0/scheduled-jobs 201 shop.broken
  "2027-01-05T14:05:13.544485371Z": alice POST /v0/scheduled-jobs 201 shop.waiting
  "2027-01-05T14:05:13.612920386Z": alice POST /v1/jobs/shop.extract/runs 201
  "2027-01-05T14:05:14.390141576Z": alice POST /v1/jobs/shop.waiting/runs 201
  "2027-01-05T14:05:14.440442704Z": alice POST /v1/jobs/shop.extract/runs 201
  "2027-01-05T14:05:15.28023607Z": alice POST /v1/jobs/shop.waiting/runs 201
  "2027-01-05T14:05:15.352005119Z": alice POST /v1/jobs/shop.broken/runs 201
  "2027-01-05T14:05:15.529223468Z": alice POST /muster/v1/csi/volumes 200 disk vol-1
  "2027-01-05T14:05:15.804676208Z": alice PUT /muster/v1/configs/blog/compose/volumes 200
  "2027-01-05T14:05:15.811473607Z": alice PUT /muster/v1/configs/blog/bind.site.conf 200
  "2027-01-05T14:05:15.822803935Z": alice PUT /muster/v1/secrets/blog/password 200
  "2027-01-05T14:05:15.843859004Z": "alice PUT /v2/apps?force=true 200 /blog/db /blog/web"
  "2027-01-05T14:05:15.919543705Z": alice DELETE /v1/jobs/blog.seed 404
  "2027-01-05T14:05:15.958828672Z": alice POST /v0/scheduled-jobs 201 blog.seed
  "2027-01-05T14:05:15.976883854Z": alice POST /v1/jobs/blog.seed/runs 201
  "2027-01-05T14:05:16.475725354Z": "alice PUT /v2/apps?force=true 200 /blog/db"
  "2027-01-05T14:05:20.030696092Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-88e87159-356e-481d-abb8-dbdcfa1c30f6._app.1 554502a2-9eb4-42ea-811e-fff9f0e34fd5 5864dd8d-8dc5-48a7-9179-9bd54239e64a
  "2027-01-05T14:05:20.060705179Z": alice ATTACH_CONTAINER_INPUT 404 blog_db.instance-88e87159-356e-481d-abb8-dbdcfa1c30f6._app.1 554502a2-9eb4-42ea-811e-fff9f0e34fd5 5864dd8d-8dc5-48a7-9179-9bd54239e64a
  "2027-01-05T14:05:20.127627561Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-88e87159-356e-481d-abb8-dbdcfa1c30f6._app.1 acbfc8c3-92e3-4162-8ed1-04bc58bd6339 5864dd8d-8dc5-48a7-9179-9bd54239e64a
  "2027-01-05T14:05:20.146051102Z": alice ATTACH_CONTAINER_INPUT 400 blog_db.instance-88e87159-356e-481d-abb8-dbdcfa1c30f6._app.1 acbfc8c3-92e3-4162-8ed1-04bc58bd6339 5864dd8d-8dc5-48a7-9179-9bd54239e64a
  "2027-01-05T14:05:20.199579042Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-88e87159-356e-481d-abb8-dbdcfa1c30f6._app.1 30af2513-dcb4-4e6b-a113-2d5fff2fa5f4 5864dd8d-8dc5-48a7-9179-9bd54239e64a
  "2027-01-05T14:05:20.229987557Z": alice ATTACH_CONTAINER_INPUT 400 blog_db.instance-88e87159-356e-481d-abb8-dbdcfa1c30f6._app.1 30af2513-dcb4-4e6b-a113-2d5fff2fa5f4 5864dd8d-8dc5-48a7-9179-9bd54239e64a
  "2027-01-05T14:05:20.308285352Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 blog_db.instance-88e87159-356e-481d-abb8-dbdcfa1c30f6._app.1 ecd6d954-b370-4887-acb7-7485214f7315 5864dd8d-8dc5-48a7-9179-9bd54239e64a
  "2027-01-05T14:05:20.325621216Z": alice ATTACH_CONTAINER_INPUT 400 blog_db.instance-88e87159-356e-481d-abb8-dbdcfa1c30f6._app.1 ecd6d954-b370-4887-acb7-7485214f7315 5864dd8d-8dc5-48a7-9179-9bd54239e64a
  "2027-01-05T14:05:20.557335277Z": alice PUT /muster/v1/configs/wiki/compose/volumes 200
  "2027-01-05T14:05:20.579437928Z": "alice PUT /v2/apps?force=true 200 /wiki/db"
  "2027-01-05T14:05:24.217122431Z": alice LAUNCH_NESTED_CONTAINER_SESSION 200 via=voter1 wiki_db.instance-55be54da-6bb9-43c2-83f3-1c5cdbe0783c._app.1 8bc6acd7-89cd-441e-8d6c-f23fff6c005c 39780a9f-661e-4d6c-8a07-08648632b364
  "2027-01-05T14:05:24.251963065Z": alice ATTACH_CONTAINER_INPUT 404 via=voter1 wiki_db.instance-55be54da-6bb9-43c2-83f3-1c5cdbe0783c._app.1 8bc6acd7-89cd-441e-8d6c-f23fff6c005c 39780a9f-661e-4d6c-8a07-08648632b364
  "2027-01-05T14:05:24.329166381Z": alice PATCH /muster/v1/members/worker.example 200 worker.example pool=default label=control-plane=yes
  "2027-01-05T14:05:24.403427116Z": alice DEACTIVATE_AGENT 200 f7bf7166-d09b-438b-b050-f5057c4c4a18-S3
  "2027-01-05T14:05:24.4653517Z": alice POST /muster/v1/kubernetes 200 kubernetes
  "2027-01-05T14:05:24.537000724Z": alice PATCH /muster/v1/members/worker.example 200 worker.example pool=default remove-label=control-plane
  "2027-01-05T14:05:24.611580967Z": alice REACTIVATE_AGENT 200 f7bf7166-d09b-438b-b050-f5057c4c4a18-S3
  "2027-01-05T14:05:24.676070434Z": alice PUT /muster/v1/webhooks/ops 200 ops
  "2027-01-05T14:05:24.75204058Z": "alice POST /muster/v1/silences 200 wyakqmuhsw /shop/unplaced until 2027-03-29T22:05:24Z"
  "2027-01-05T14:05:24.803880078Z": "alice PATCH /muster/v1/sso/corp 200 issuer=http://127.0.0.1:9000/sso client=muster ci=false ttl=8h0m0s name-claim=email"
  "2027-01-05T14:05:24.863975606Z": alice PUT /muster/v1/sso/corp/rules/team 200 role=deployer group=/team groups=team
  "2027-01-05T14:05:24.932678092Z": "alice PATCH /muster/v1/sso/ci 200 issuer=http://127.0.0.1:9000/sso client=muster-ci ci=true ttl=1h0m0s"
  "2027-01-05T14:05:24.978719151Z": alice PUT /muster/v1/sso/ci/rules/shop 200 role=deployer group=/shop repository=acme/shop
  "2027-01-05T14:05:25.054233965Z": alice POST /v2/backups 200 /shop/db
  "2027-01-05T14:05:25.12703655Z": alice POST /v2/backups 200 /shop/db
  "2027-01-05T14:05:25.213537426Z": alice POST /muster/v1/secrets-key/export 200
  "2027-01-05T14:05:25.296397084Z": alice POST /v2/backups 200 /shop/ledger
  "2027-01-05T14:05:25.375776254Z": alice PUT /muster/v1/token-policy 200 max-ttl=72000h0m0s
  "2027-01-05T14:05:25.480917197Z": alice PUT /muster/v1/snapshot-schedule 200
  "2027-01-05T14:05:25.572255393Z": alice GET /muster/v1/registry 200
  "2027-01-05T14:05:25.641880266Z": alice GET /muster/v1/registry 200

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
  voter2: {tcp 5055: open, tcp 8081: open, udp 5055: open, udp 5353: open}
  voter3: {tcp 5055: open, tcp 8081: open, udp 5055: open, udp 5353: open}
  worker.example: {tcp 5055: open, tcp 8081: open, udp 5055: open, udp 5353: open}
