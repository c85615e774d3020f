# Runs spark-submit in Spark's official image. The driver starts its executors as tasks of the same group, and nothing
# runs between applications.
id: data.spark
description: Runs a Spark application
run:
  docker: {image: &image "apache/spark:4.3.0"}
  args: [bash, /opt/spark/conf/submit.sh]
  user: spark
  cpus: 0.5
  mem: 1024 # spark.driver.memory, plus the JVM's overhead and Python
  taskKillGracePeriodSeconds: 20 # time for the driver to remove its framework
  networks: [{mode: container, name: muster}]
  parameters:
    ARGS: {default: main.py} # the arguments of spark-submit
  env:
    EXECUTOR_IMAGE: *image
    MUSTER_TOKEN: {secret: token}
    MUSTER_CA: /opt/spark/conf/ca.pem
  secrets:
    token: {source: /data/spark-token} # the API token of one of the group's deployers
  configs:
    conf: {source: /data/spark-conf}
    app: {source: /data/spark-app}
  volumes:
    - {containerPath: /opt/spark/conf, config: conf}
    - {containerPath: /opt/app, config: app}
