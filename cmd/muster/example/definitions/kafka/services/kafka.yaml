# Three Kafka brokers. The group's tasks connect to kafka.data.muster:9092.
id: /data/kafka
instances: 3
constraints: [[hostname, UNIQUE]]
cpus: 0.2
mem: 512                     # half of it is the heap
resourceLimits: {mem: 1024}  # with the page cache and the readiness check
networks: [{mode: container, name: muster}]
allowFrom: [/data]           # the only access control
container:
  docker: {image: "apache/kafka:4.4.0"}
  portMappings: [{name: clients, containerPort: 9092}]
  volumes: [{containerPath: data, persistent: {size: 2048}}]
selfReplicating: true        # a broker whose node is gone starts empty, and copies its partitions from the others
upgradeStrategy: {minimumHealthCapacity: 1} # with volumes, this stops one broker at a time
shutdownDelaySeconds: 20     # so that Java clients' DNS caches have the address of the broker that restarted before
taskKillGracePeriodSeconds: 60
cmd: |
  cd "$MESOS_SANDBOX"
  rm -f in-sync # of the readiness check, in case the sandbox is reused
  domain=kafka.data.muster roles=broker listeners=PLAINTEXT://:9092
  if [ "$MUSTER_INSTANCE" -lt 3 ]; then # the first three brokers are also the controllers
    roles=$roles,controller listeners=$listeners,CONTROLLER://:9093
  fi
  cat >server.properties <<END
  process.roles=$roles
  node.id=$MUSTER_INSTANCE
  controller.quorum.voters=0@0.$domain:9093,1@1.$domain:9093,2@2.$domain:9093
  controller.listener.names=CONTROLLER
  listeners=$listeners
  advertised.listeners=PLAINTEXT://$MUSTER_INSTANCE.$domain:9092
  log.dirs=$PWD/data/logs
  log.cleaner.dedupe.buffer.size=16777216
  num.partitions=3
  default.replication.factor=3
  min.insync.replicas=2
  offsets.topic.num.partitions=10
  offsets.topic.replication.factor=3
  transaction.state.log.replication.factor=3
  transaction.state.log.min.isr=2
  socket.connection.setup.timeout.ms=2000
  socket.connection.setup.timeout.max.ms=4000
  END
  cat >log4j2.properties <<END
  rootLogger.level=INFO
  rootLogger.appenderRef.out.ref=out
  appender.out.type=Console
  appender.out.name=out
  appender.out.layout.type=PatternLayout
  appender.out.layout.pattern=%d %p %m (%c)%n
  END
  # A broker gets a new address at each start.
  printf 'networkaddress.cache.ttl=1\nnetworkaddress.cache.negative.ttl=1\n' >java.security
  export KAFKA_OPTS=-Djava.security.properties=java.security KAFKA_HEAP_OPTS=-Xmx$((${MARATHON_APP_RESOURCE_MEM%.*} / 2))m
  /opt/kafka/bin/kafka-storage.sh format --ignore-formatted --cluster-id MkU3OEVBNTcwNTJENDM2Qg -c server.properties &&
    KAFKA_LOG4J_OPTS=-Dlog4j2.configurationFile=log4j2.properties exec /opt/kafka/bin/kafka-server-start.sh server.properties
healthChecks: [{protocol: TCP, gracePeriodSeconds: 600, intervalSeconds: 10, startIntervalSeconds: 1}]
# A broker is ready when all its replicas are in sync. The query starts a JVM, so a success is reused for a minute.
readinessChecks:
- protocol: COMMAND
  intervalSeconds: 3
  timeoutSeconds: 60
  command:
    value: |
      cd "$MESOS_SANDBOX"
      find in-sync -mmin -1 2>/dev/null | grep -q . && exit
      bash -c ': </dev/tcp/127.0.0.1/9092' || exit
      export KAFKA_HEAP_OPTS=-Xmx64m KAFKA_JVM_PERFORMANCE_OPTS='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
      /opt/kafka/bin/kafka-topics.sh --bootstrap-server 127.0.0.1:9092 --describe --under-replicated-partitions >behind || exit
      listed="([0-9]+,)*$MUSTER_INSTANCE([^0-9]|\$)"
      ! grep -E "Replicas: $listed" behind | grep -Ev "Isr: $listed" && touch in-sync
