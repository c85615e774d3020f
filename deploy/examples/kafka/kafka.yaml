# Needs jars on the nodes. For a new installation, use: muster apply --example kafka
# Runs three Kafka brokers on three machines. Each needs Java, and Kafka's jars in /opt/kafka/libs.
#   muster service run kafka.yaml
# Clients in the cluster use bootstrap.servers=kafka.marathon.mesos:31092
- id: /kafka
  instances: 3
  selfReplicating: true  # a broker whose node is gone starts empty, and copies its partitions from the others
  cmd: |
    domain=kafka.marathon.mesos roles=broker listeners=PLAINTEXT://:$PORT_CLIENTS
    if [ "$MUSTER_INSTANCE" -lt 3 ]; then # the first three brokers are also the controllers
      roles=$roles,controller listeners=$listeners,CONTROLLER://:$PORT_CONTROLLER
    fi
    cat >server.properties <<PROPERTIES
    process.roles=$roles
    node.id=$MUSTER_INSTANCE
    controller.quorum.voters=0@0.$domain:31093,1@1.$domain:31093,2@2.$domain:31093
    controller.listener.names=CONTROLLER
    listeners=$listeners
    advertised.listeners=PLAINTEXT://$MUSTER_INSTANCE.$domain:$PORT_CLIENTS
    log.dirs=data/logs
    num.partitions=3
    default.replication.factor=3
    min.insync.replicas=2
    offsets.topic.replication.factor=3
    transaction.state.log.replication.factor=3
    transaction.state.log.min.isr=2
    PROPERTIES
    cat >log4j.properties <<PROPERTIES # Kafka 3
    log4j.rootLogger=INFO,out
    log4j.appender.out=org.apache.log4j.ConsoleAppender
    log4j.appender.out.layout=org.apache.log4j.PatternLayout
    log4j.appender.out.layout.ConversionPattern=%d %p %m (%c)%n
    PROPERTIES
    cat >log4j2.properties <<PROPERTIES # Kafka 4
    rootLogger.level=INFO
    rootLogger.appenderRef.out.ref=out
    appender.out.type=Console
    appender.out.name=out
    appender.out.layout.type=PatternLayout
    appender.out.layout.pattern=%d %p %m (%c)%n
    PROPERTIES
    export CLASSPATH='.:/opt/kafka/libs/*'
    java kafka.tools.StorageTool format --ignore-formatted --cluster-id MkU3OEVBNTcwNTJENDM2Qg -c server.properties &&
      exec java -Xmx512m kafka.Kafka server.properties
  cpus: 0.5
  mem: 1024
  # Fixed ports put each broker on a machine of its own. Random ports avoid 31000-31099.
  portDefinitions: [{name: clients, port: 31092}, {name: controller, port: 31093}]
  requirePorts: true
  upgradeStrategy: {minimumHealthCapacity: 1} # with volumes, this restarts one broker at a time
  taskKillGracePeriodSeconds: 60
  healthChecks: [{protocol: TCP, gracePeriodSeconds: 300, intervalSeconds: 10}]
  container:
    volumes: [{containerPath: data, persistent: {size: 2048}}]
