<configuration>
  <property><name>fs.defaultFS</name><value>hdfs://namenode.marathon.mesos:31020</value></property>
  <property><name>hadoop.tmp.dir</name><value>${env.MESOS_SANDBOX}/tmp</value></property>
</configuration>
