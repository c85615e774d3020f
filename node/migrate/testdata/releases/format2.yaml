# The content of this fixture under the current release, without empty and zero values.
# To rewrite it: go test ./deploy/e2e/releases -run FixtureOpens -update

files:
  db.shop on voter1: ["data/rows:written by task 1 of db.shop", "data/rows:written by task 2 of db.shop"]
  proxy.shop on worker.example: ["password:file-password"]
  reader on worker.example: ["data/rows:written by task 1 of writer"]
  writer on worker.example: ["data/rows:written by task 1 of writer"]

members:
  voter1:
    agent_id: "09b33de3-9d90-4afe-b419-06e74787fd80-S0"
    hostname: voter1
    peer: "12D3KooWDWauafyzphJDhJNitZhNi6F6TUvH9gUvtwYwkthxRokq"
  worker.example:
    agent_id: "09b33de3-9d90-4afe-b419-06e74787fd80-S1"
    hostname: worker.example
    peer: "12D3KooWFFKa2pTRuNzYmhuWroXQHZd6CrceutYoijiAiV7QsKu7"

assignments:
  voter1: {peer: "12D3KooWDWauafyzphJDhJNitZhNi6F6TUvH9gUvtwYwkthxRokq", pool: default}
  worker.example: {peer: "12D3KooWFFKa2pTRuNzYmhuWroXQHZd6CrceutYoijiAiV7QsKu7", pool: default}

agents:
  voter1:
    attributes: {rack: voter1}
    id: "09b33de3-9d90-4afe-b419-06e74787fd80-S0"
    reserved_resources: {services: {cpus: 0.2, disk: 32, mem: 64}}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}
  worker.example:
    attributes: {rack: worker.example}
    id: "09b33de3-9d90-4afe-b419-06e74787fd80-S1"
    reserved_resources: {keeper: {cpus: 0.5, disk: 16, mem: 64}, services: {cpus: 0.4, disk: 42, mem: 128}}
    resources: {cpus: 8, disk: 8192, mem: 8192, ports: "[31000-32000]"}

settings:
  voter1: {container_ipv6: "false", docker_user_rules: "false", port_forwarding: relay}
  worker.example: {container_ipv6: "false", docker_user_rules: "false", port_forwarding: relay}

flags:
  "09b33de3-9d90-4afe-b419-06e74787fd80-S0":
    agent_api: "127.0.0.1:5051"
    api: "127.0.0.1:5050"
    container_ipv6: "false"
    docker_user_rules: "false"
    hostname: voter1
    port_forwarding: relay
  "09b33de3-9d90-4afe-b419-06e74787fd80-S1":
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
  fingerprint: "6ba1b478de2d44b5"
  number: 1
  since: "2027-01-05T14:01:23.955138947Z"

join tokens:
  "0f1d5423": {role: any}
  "215b67c4": {created: "2027-01-05T14:01:12.76900354Z", role: worker, uses: 3}

users:

logins:
  admin: {}

credentials:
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
  completed: {"09b33de3-9d90-4afe-b419-06e74787fd80-0000": {name: finished@voter1, roles: ["*"]}}
  current:
    "09b33de3-9d90-4afe-b419-06e74787fd80-0001": {name: keeper, roles: [keeper]}
    "09b33de3-9d90-4afe-b419-06e74787fd80-0002": {name: marathon, principal: "muster:services"}
    "09b33de3-9d90-4afe-b419-06e74787fd80-0003": {name: metronome, principal: "muster:services"}

variables:
  admin: {name: offset, size: 19, value: stored by the admin, version: "39d983f6-4cd8-4bca-a7d6-00ad6170254c"}

secrets:

configs:

images:

services:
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
    version: "2027-01-05T14:01:37.097Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:01:36.622Z", lastScalingAt: "2027-01-05T14:01:37.097Z"}
  /shop/db:
    backoffFactor: 1.15
    backoffSeconds: 1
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
    version: "2027-01-05T14:01:36.594Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:01:35.979Z", lastScalingAt: "2027-01-05T14:01:35.979Z"}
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
    version: "2027-01-05T14:01:37.911Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:01:37.911Z", lastScalingAt: "2027-01-05T14:01:37.911Z"}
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
    version: "2027-01-05T14:01:38.246Z"
    versionInfo: {lastConfigChangeAt: "2027-01-05T14:01:38.246Z", lastScalingAt: "2027-01-05T14:01:38.246Z"}

service versions:
  /shop/archive:
    "2027-01-05T14:01:36.622Z":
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
    "2027-01-05T14:01:37.097Z": {}
  /shop/db:
    "2027-01-05T14:01:35.979Z":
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
    "2027-01-05T14:01:36.594Z": {labels: {revision: "2"}}
  /shop/proxy:
    "2027-01-05T14:01:37.911Z":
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
    "2027-01-05T14:01:38.246Z":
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
    legacySharedCgroups: true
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
    version: "2027-01-05T14:01:37.431Z"
    volumes: [{name: data, persistent: {size: 16}}]

service groups:
  groups: {/shop: {groups: {}}}

deployments:
  "07fb69cd-cd1a-437f-95ac-155e1a689e77":
    affectedApps: [/shop/unplaced]
    currentStep: 2
    steps:
      - {actions: [{action: StartApplication, app: /shop/unplaced}]}
      - {actions: [{action: ScaleApplication, app: /shop/unplaced}]}
    totalSteps: 2
    version: "2027-01-05T14:01:38.246Z"

virtual IPs:
  archive.shop.muster: {id: /shop/archive, vip: "10.214.0.1"}
  db.shop.muster: {id: /shop/db, vip: "10.214.0.2"}
  pod.shop.muster: {id: /shop/pod, vip: "10.214.0.3"}
  proxy.shop.muster: {id: /shop/proxy, vip: "10.214.0.4"}
  unplaced.shop.muster: {id: /shop/unplaced, vip: "10.214.0.5"}

volumes:
  shop_archive.instance-0cb03de2-d95c-4455-b1ff-ff64d735e145:
    agentId: "09b33de3-9d90-4afe-b419-06e74787fd80-S1"
    host: worker.example
    role: services
    serviceId: /shop/archive
    state: spare
    volumes:
      -
        containerPath: data
        persistenceId: "shop_archive#data#0cb03de2-d95c-4455-b1ff-ff64d735e145"
        runSpecId: /shop/archive
        size: 16
        uuid: "0cb03de2-d95c-4455-b1ff-ff64d735e145"
  shop_db.instance-1926b2df-a07b-4702-8742-d455a9d4468f:
    agentId: "09b33de3-9d90-4afe-b419-06e74787fd80-S0"
    host: voter1
    role: services
    serviceId: /shop/db
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_db#data#1926b2df-a07b-4702-8742-d455a9d4468f"
        runSpecId: /shop/db
        size: 16
        uuid: "1926b2df-a07b-4702-8742-d455a9d4468f"
  shop_db.instance-7399f389-6b05-49f3-8e43-1801337c8685:
    agentId: "09b33de3-9d90-4afe-b419-06e74787fd80-S0"
    host: voter1
    index: 1
    role: services
    serviceId: /shop/db
    state: in use
    volumes:
      -
        containerPath: data
        persistenceId: "shop_db#data#7399f389-6b05-49f3-8e43-1801337c8685"
        runSpecId: /shop/db
        size: 16
        uuid: "7399f389-6b05-49f3-8e43-1801337c8685"
  shop_pod.instance-22d1a3f0-c176-4dcf-a95e-1fcacf4c8527:
    agentId: "09b33de3-9d90-4afe-b419-06e74787fd80-S1"
    host: worker.example
    role: services
    serviceId: /shop/pod
    state: in use
    volumes:
      -
        containerPath: volumes/data
        persistenceId: "shop_pod#volumes_data#22d1a3f0-c176-4dcf-a95e-1fcacf4c8527"
        runSpecId: /shop/pod
        size: 16
        uuid: "22d1a3f0-c176-4dcf-a95e-1fcacf4c8527"

volumes on nodes:
  voter1:
    trash: {}
    volumes:
      "shop_db#data#1926b2df-a07b-4702-8742-d455a9d4468f":
        instance_id: shop_db.instance-1926b2df-a07b-4702-8742-d455a9d4468f
        kind: service
        lineage: "0b8fadb770edab3f"
        owner: /shop/db
        role: services
      "shop_db#data#7399f389-6b05-49f3-8e43-1801337c8685":
        instance_id: shop_db.instance-7399f389-6b05-49f3-8e43-1801337c8685
        kind: service
        lineage: "0bb5ed4ca16c1232"
        owner: /shop/db
        role: services
  worker.example:
    trash: {}
    volumes:
      kept: {kind: framework, lineage: "079f076abdd19a75", owner: keeper, role: keeper}
      "shop_archive#data#0cb03de2-d95c-4455-b1ff-ff64d735e145":
        instance_id: shop_archive.instance-0cb03de2-d95c-4455-b1ff-ff64d735e145
        kind: service
        lineage: "0fe0d9d7900126c4"
        owner: /shop/archive
        role: services
      "shop_pod#volumes_data#22d1a3f0-c176-4dcf-a95e-1fcacf4c8527":
        instance_id: shop_pod.instance-22d1a3f0-c176-4dcf-a95e-1fcacf4c8527
        kind: service
        lineage: "01a33eabc4a7ba91"
        owner: /shop/pod
        role: services

moves:

csi:

jobs:
  shop.broken:
    activeRuns: {}
    history:
      failedFinishedRuns:
        -
          createdAt: "2027-01-05T14:01:39.724+0000"
          finishedAt: "2027-01-05T14:01:39.782+0000"
          id: "20270105140139UbX1k"
          items: {failed: [0], total: 1}
          tasks: [shop.broken_20270105140139UbX1k.184416a751f94e20129da71379c5bcc0]
      failureCount: 1
      lastFailureAt: "2027-01-05T14:01:39.782+0000"
    labels: {}
    run: {cmd: "echo no such table >&2; exit 3", cpus: 0.1, maxLaunchDelay: 3600, mem: 32, restart: {policy: NEVER}}
  shop.extract:
    activeRuns: {}
    history:
      lastSuccessAt: "2027-01-05T14:01:39.098+0000"
      successCount: 2
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:01:39.047+0000"
          finishedAt: "2027-01-05T14:01:39.098+0000"
          id: "20270105140139kYS09"
          items: {succeeded: 1, total: 1}
          tasks: [shop.extract_20270105140139kYS09.18a83e337f1dbce4a57f6d1a88a1c966]
        -
          createdAt: "2027-01-05T14:01:38.399+0000"
          finishedAt: "2027-01-05T14:01:38.456+0000"
          id: "20270105140138EIEGo"
          items: {succeeded: 1, total: 1}
          tasks: [shop.extract_20270105140138EIEGo.e62ed680d966bd8c2f9e0d4abe236141]
    labels: {team: shop}
    run:
      cmd: "echo extracted >$MESOS_SANDBOX/part-1"
      cpus: 0.1
      maxLaunchDelay: 3600
      mem: 32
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
      lastSuccessAt: "2027-01-05T14:01:39.147+0000"
      successCount: 2
      successfulFinishedRuns:
        -
          createdAt: "2027-01-05T14:01:39.098+0000"
          finishedAt: "2027-01-05T14:01:39.147+0000"
          id: "20270105140139Nxf2d"
          items: {succeeded: 1, total: 1}
          tasks: [shop.report_20270105140139Nxf2d.690793b91f7d11ccb46a22100f4545fa]
        -
          createdAt: "2027-01-05T14:01:38.456+0000"
          finishedAt: "2027-01-05T14:01:38.507+0000"
          id: "20270105140138vTxkk"
          items: {succeeded: 1, total: 1}
          tasks: [shop.report_20270105140138vTxkk.be23ba5b785f5f03cc03899168480538]
    labels: {}
    run: {cmd: "true", cpus: 0.1, maxLaunchDelay: 3600, mem: 32, restart: {policy: NEVER}}
  shop.waiting:
    activeRuns:
      "20270105140139jVYls": {createdAt: "2027-01-05T14:01:39.696+0000", status: INITIAL}
      "20270105140139kE23M": {createdAt: "2027-01-05T14:01:39.022+0000", status: INITIAL}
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
  shop.broken: {history: [{number: 1}]}
  shop.extract: {history: [{number: 1}]}
  shop.report: {history: [{number: 1}]}
  shop.waiting: {history: [{number: 1}]}

webhooks:

silences:

task failures:

snapshot schedule:

audit:

ports:
  voter1: {tcp 5055: open, udp 5055: open, udp 5353: open}
  worker.example: {tcp 5055: open, udp 5055: open, udp 5353: open}
