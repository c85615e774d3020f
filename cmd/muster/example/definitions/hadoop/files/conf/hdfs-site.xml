<configuration>
  <property><name>dfs.namenode.name.dir</name><value>file://${env.MESOS_SANDBOX}/data/names</value></property>
  <property><name>dfs.namenode.rpc-bind-host</name><value>0.0.0.0</value></property>
  <property><name>dfs.namenode.http-address</name><value>namenode:9870</value></property>
  <property><name>dfs.namenode.http-bind-host</name><value>0.0.0.0</value></property>
  <property><name>dfs.namenode.datanode.registration.ip-hostname-check</name><value>false</value></property>
  <property><name>dfs.datanode.data.dir</name><value>file://${env.MESOS_SANDBOX}/data/blocks</value></property>

  <!-- Only the group can connect, and its images have different users. HDFS would trust any name that they send. -->
  <property><name>dfs.permissions.enabled</name><value>false</value></property>

  <!-- With three DataNodes, a writer finds no replacement for one that restarts. It continues with the other two. -->
  <property><name>dfs.client.block.write.replace-datanode-on-failure.best-effort</name><value>true</value></property>
  <!-- Skipping a busy one of three DataNodes would leave new blocks with two replicas. -->
  <property><name>dfs.namenode.redundancy.considerLoad</name><value>false</value></property>
  <property><name>dfs.namenode.avoid.write.stale.datanode</name><value>true</value></property>
  <property><name>dfs.namenode.avoid.read.stale.datanode</name><value>true</value></property>
</configuration>
