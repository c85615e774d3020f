# Needs jars on the nodes. For a new installation, use: muster apply --example hadoop
# Runs HDFS on three machines. Each needs Java, and Hadoop's jars in /opt/hadoop/libs.
#   muster service run hdfs.yaml
# Tasks in the cluster reach the file system at hdfs://namenode.marathon.mesos:31020/
- id: /namenode
  env: {CLASSPATH: ".:/opt/hadoop/libs/*"}
  cmd: |
    cat >log4j.properties <<PROPERTIES
    log4j.rootLogger=INFO,out
    log4j.appender.out=org.apache.log4j.ConsoleAppender
    log4j.appender.out.layout=org.apache.log4j.PatternLayout
    log4j.appender.out.layout.ConversionPattern=%d %p %m (%c)%n
    PROPERTIES
    set -- -Dfs.defaultFS=hdfs://0.0.0.0:$PORT_FILES -Ddfs.namenode.http-address=0.0.0.0:$PORT_PAGES \
      -Ddfs.namenode.name.dir=file://$PWD/data/names -Ddfs.namenode.datanode.registration.ip-hostname-check=false
    mkdir -p webapps/hdfs # Hadoop requires this directory, but the jars contain no web UI
    if ! [ -e data/formatted ]; then # first start, or initialization was interrupted
      java org.apache.hadoop.hdfs.server.namenode.NameNode "$@" -format -force && touch data/formatted || exit
    fi
    exec java -Xmx512m org.apache.hadoop.hdfs.server.namenode.NameNode "$@"
  cpus: 0.5
  mem: 1024
  portDefinitions: [{name: files, port: 31020}, {name: pages, port: 31070}]
  requirePorts: true
  healthChecks: [{protocol: TCP, gracePeriodSeconds: 300, intervalSeconds: 10}]
  container:
    volumes: [{containerPath: data, persistent: {size: 1024}}]
- id: /datanode
  instances: 3
  selfReplicating: true  # HDFS replaces the blocks of a lost datanode
  constraints: [[hostname, UNIQUE]]
  dependencies: [/namenode]
  upgradeStrategy: {minimumHealthCapacity: 1} # with volumes, this restarts one datanode at a time
  env: {CLASSPATH: ".:/opt/hadoop/libs/*"}
  cmd: |
    cat >log4j.properties <<PROPERTIES
    log4j.rootLogger=INFO,out
    log4j.appender.out=org.apache.log4j.ConsoleAppender
    log4j.appender.out.layout=org.apache.log4j.PatternLayout
    log4j.appender.out.layout.ConversionPattern=%d %p %m (%c)%n
    PROPERTIES
    mkdir -p webapps/datanode
    exec java -Xmx512m org.apache.hadoop.hdfs.server.datanode.DataNode -Dfs.defaultFS=hdfs://namenode.marathon.mesos:31020 \
      -Ddfs.datanode.data.dir=file://$PWD/data/blocks -Ddfs.datanode.address=0.0.0.0:$PORT_BLOCKS \
      -Ddfs.datanode.ipc.address=0.0.0.0:$PORT_CALLS -Ddfs.datanode.http.address=0.0.0.0:$PORT_PAGES
  cpus: 0.5
  mem: 1024
  portDefinitions: [{name: blocks}, {name: calls}, {name: pages}]
  healthChecks: [{protocol: TCP, gracePeriodSeconds: 300, intervalSeconds: 10}]
  container:
    volumes: [{containerPath: data, persistent: {size: 8192}}]
