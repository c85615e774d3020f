# Runs Hadoop's example word count every night, on the directory /texts of the file system in hdfs.yaml.
#   muster job run wordcount.yaml
id: wordcount
run:
  env: {CLASSPATH: ".:/opt/hadoop/libs/*"}
  cmd: |
    echo '<configuration><property><name>fs.defaultFS</name><value>hdfs://namenode.marathon.mesos:31020</value></property></configuration>' >core-site.xml
    java org.apache.hadoop.fs.FsShell -rm -r -f /words && # remove the output of an earlier run
      exec java -Xmx512m org.apache.hadoop.examples.ExampleDriver wordcount /texts /words
  cpus: 1
  mem: 1024
  disk: 1024
  restart: {policy: ON_FAILURE, activeDeadlineSeconds: 7200}
schedules: [{id: nightly, cron: "0 3 * * *", timezone: Europe/Berlin, concurrencyPolicy: FORBID}]
