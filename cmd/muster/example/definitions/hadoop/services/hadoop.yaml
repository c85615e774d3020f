# HDFS and YARN. The group's tasks use hdfs://namenode.data.muster:8020. For only HDFS, delete the last two services.
- <<: &hadoop # the fields that all four share
    cpus: 0.1
    mem: 384
    resourceLimits: {mem: 768}
    env:
      HADOOP_CONF_DIR: /etc/hadoop
      HADOOP_HEAPSIZE_MAX: 256m
      HADOOP_OPTS: -XX:+UseSerialGC --add-opens=java.base/java.lang=ALL-UNNAMED
    networks: [{mode: container, name: muster}]
    allowFrom: [/data] # the only access control
    configs: {conf: {source: /data/hadoop}}
    healthChecks: [{protocol: TCP, gracePeriodSeconds: 600, intervalSeconds: 10, startIntervalSeconds: 1}]
  id: /data/namenode
  cmd: |
    if ! [ -e "$MESOS_SANDBOX/data/formatted" ]; then # first start, or initialization was interrupted
      hdfs namenode -format -force && touch "$MESOS_SANDBOX/data/formatted" || exit
    fi
    exec hdfs namenode
  container:
    docker: &image {image: "apache/hadoop:3.5.0"}
    portMappings: [{name: rpc, containerPort: 8020}, {name: http, containerPort: 9870}]
    volumes: [&conf {containerPath: /etc/hadoop, config: conf}, {containerPath: data, persistent: {size: 1024}}]
  standby: {intervalSeconds: 60} # the DataNodes' blocks are useless without this volume

- <<: *hadoop
  id: /data/datanode
  instances: 3
  constraints: [[hostname, UNIQUE]]
  dependencies: [/data/namenode]
  cmd: exec hdfs datanode
  mem: 320
  container:
    docker: *image
    portMappings: [{name: blocks, containerPort: 9866}, {name: http, containerPort: 9864}]
    volumes: [*conf, {containerPath: data, persistent: {size: 8192}}]
  selfReplicating: true # HDFS replaces the blocks of a lost DataNode
  upgradeStrategy: {minimumHealthCapacity: 1} # with volumes, this stops one DataNode at a time
  readinessChecks: [{protocol: COMMAND, intervalSeconds: 3, command: {argv: [sh, /etc/hadoop/datanode-ready.sh]}}]

- <<: *hadoop
  id: /data/resourcemanager
  cmd: exec yarn resourcemanager
  container:
    docker: *image
    portMappings: [{name: clients, containerPort: 8032}, {name: http, containerPort: 8088}]
    volumes: [*conf, {containerPath: data, persistent: {size: 256}}]

- <<: *hadoop
  id: /data/nodemanager
  dependencies: [/data/resourcemanager]
  cmd: exec sh /etc/hadoop/nodemanager.sh
  cpus: 1
  cpuClass: batch # yields the CPU to services
  mem: 1344 # 320 for the NodeManager, and the rest for YARN's containers
  resourceLimits: {mem: 1536}
  autoscale: {min: 1, max: 10, demand: true, scaleDownDelaySeconds: 120}
  taskKillGracePeriodSeconds: 3600 # how long a stopping NodeManager may wait for its applications
  container:
    docker: *image
    portMappings: [{name: http, containerPort: 8042}]
    volumes: [*conf]
  healthChecks:
  - {protocol: HTTP, path: /ws/v1/node/info, gracePeriodSeconds: 600, intervalSeconds: 10, startIntervalSeconds: 1}
