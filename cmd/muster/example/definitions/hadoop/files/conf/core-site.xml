<configuration>
  <!-- Short names such as namenode resolve within the group, to virtual IPs that never change. -->
  <property><name>fs.defaultFS</name><value>hdfs://namenode:8020</value></property>
  <property><name>hadoop.tmp.dir</name><value>${env.MESOS_SANDBOX}/tmp</value></property>
</configuration>
