# Needs jars on the nodes. For a new installation, use: muster apply --example hadoop
# Runs YARN on the file system in hdfs.yaml. Each machine needs Java, curl, and Hadoop's jars in /opt/hadoop/libs.
#   muster config set /yarn --from-file yarn
#   muster service run yarn.yaml
- id: /resourcemanager
  role: yarn
  cmd: exec java -Xmx512m org.apache.hadoop.yarn.server.resourcemanager.ResourceManager
  env: &env
    CLASSPATH: conf:/opt/hadoop/libs/*
    JDK_JAVA_OPTIONS: --add-opens=java.base/java.lang=ALL-UNNAMED
  cpus: 0.5
  mem: 1024
  portDefinitions:
  - {name: clients, port: 31032}
  - {name: scheduler, port: 31030}
  - {name: tracker, port: 31031}
  - {name: admin, port: 31033}
  - {name: http, port: 31088}
  requirePorts: true
  healthChecks: [{protocol: TCP, gracePeriodSeconds: 300, intervalSeconds: 10}]
  configs: {conf: {source: /yarn}}
  container:
    volumes: [{containerPath: conf, config: conf}, {containerPath: data, persistent: {size: 256}}]
- id: /nodemanager
  role: yarn
  dependencies: [/resourcemanager]
  cmd: exec sh conf/nodemanager.sh
  env: *env
  cpus: 1
  mem: 2048
  autoscale: {min: 1, max: 10, demand: true, scaleDownDelaySeconds: 120}
  taskKillGracePeriodSeconds: 3600 # how long a stopping NodeManager may wait for its applications
  portDefinitions: [{name: http}, {name: rpc}, {name: localizer}, {name: shuffle}]
  healthChecks: [{protocol: HTTP, path: /ws/v1/node/info, gracePeriodSeconds: 300, intervalSeconds: 10}]
  configs: {conf: {source: /yarn}}
  container:
    volumes: [{containerPath: conf, config: conf}]
