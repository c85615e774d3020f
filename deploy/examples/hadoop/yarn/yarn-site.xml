<configuration>
  <!-- The ResourceManager has the fixed ports from yarn.yaml. -->
  <property><name>yarn.resourcemanager.hostname</name><value>resourcemanager.marathon.mesos</value></property>
  <property><name>yarn.resourcemanager.bind-host</name><value>0.0.0.0</value></property>
  <property>
    <name>yarn.resourcemanager.scheduler.address</name>
    <value>${yarn.resourcemanager.hostname}:31030</value>
  </property>
  <property>
    <name>yarn.resourcemanager.resource-tracker.address</name>
    <value>${yarn.resourcemanager.hostname}:31031</value>
  </property>
  <property><name>yarn.resourcemanager.address</name><value>${yarn.resourcemanager.hostname}:31032</value></property>
  <property>
    <name>yarn.resourcemanager.admin.address</name>
    <value>${yarn.resourcemanager.hostname}:31033</value>
  </property>
  <property>
    <name>yarn.resourcemanager.webapp.address</name>
    <value>${yarn.resourcemanager.hostname}:31088</value>
  </property>

  <!-- Applications survive a restart of the ResourceManager, which stores them on its volume. -->
  <property><name>yarn.resourcemanager.recovery.enabled</name><value>true</value></property>
  <property>
    <name>yarn.resourcemanager.fs.state-store.uri</name>
    <value>file://${env.MESOS_SANDBOX}/data</value>
  </property>
  <property><name>yarn.resourcemanager.connect.retry-interval.ms</name><value>2000</value></property>

  <!--
    A decommissioning NodeManager has a capacity of 0. A restarted ResourceManager would shut it down for being below
    the minimum allocation. The Fair Scheduler, unlike the Capacity Scheduler, allows a minimum of 0.
  -->
  <property>
    <name>yarn.resourcemanager.scheduler.class</name>
    <value>org.apache.hadoop.yarn.server.resourcemanager.scheduler.fair.FairScheduler</value>
  </property>
  <property><name>yarn.scheduler.minimum-allocation-mb</name><value>0</value></property>
  <property><name>yarn.scheduler.minimum-allocation-vcores</name><value>0</value></property>
  <property><name>yarn.resource-types.memory-mb.increment-allocation</name><value>512</value></property>
  <property><name>yarn.scheduler.fair.user-as-default-queue</name><value>false</value></property>

  <!-- Replace the containers of a killed NodeManager after one minute instead of ten. -->
  <property><name>yarn.nm.liveness-monitor.expiry-interval-ms</name><value>60000</value></property>

  <!-- NodeManagers have random ports, so several can share a machine. nodemanager.sh sets their capacity. -->
  <property><name>yarn.nodemanager.hostname</name><value>${env.HOST}</value></property>
  <property><name>yarn.nodemanager.bind-host</name><value>0.0.0.0</value></property>
  <property><name>yarn.nodemanager.address</name><value>${env.HOST}:${env.PORT_RPC}</value></property>
  <property><name>yarn.nodemanager.localizer.address</name><value>${env.HOST}:${env.PORT_LOCALIZER}</value></property>
  <property><name>yarn.nodemanager.webapp.address</name><value>${env.HOST}:${env.PORT_HTTP}</value></property>
  <property><name>yarn.nodemanager.log-dirs</name><value>${env.MESOS_SANDBOX}/logs</value></property>
  <property><name>yarn.nodemanager.aux-services</name><value>mapreduce_shuffle</value></property>

  <!-- By default, a NodeManager runs nothing if the node's disk is 90% full, however much space that leaves. -->
  <property>
    <name>yarn.nodemanager.disk-health-checker.max-disk-utilization-per-disk-percentage</name>
    <value>100</value>
  </property>
  <property><name>yarn.nodemanager.disk-health-checker.min-free-space-per-disk-mb</name><value>256</value></property>

  <!-- Containers -->
  <property>
    <name>yarn.nodemanager.env-whitelist</name>
    <value>JAVA_HOME,JDK_JAVA_OPTIONS,MESOS_SANDBOX,PATH,LANG,TZ</value>
  </property>
  <property><name>yarn.nodemanager.vmem-check-enabled</name><value>false</value></property>
  <property><name>yarn.application.classpath</name><value>$MESOS_SANDBOX/conf,/opt/hadoop/libs/*</value></property>
</configuration>
