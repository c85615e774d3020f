# The layout and the user of the official image. Its entry point runs any command other than "driver" and "executor".
name: apache/spark:4.3.0
from: java
packages: [findutils, procps, python3]
fetch: |
  python3 -m pip install -q --no-compile --no-deps --target site pyspark==4.3.0
  mkdir -p opt/spark/{python,work-dir}
  mv site/pyspark/{bin,data,examples,jars,sbin} opt/spark
  mv site/pyspark/python/lib opt/spark/python
  mv site/pyspark opt/spark/python
  rm -r site
files:
  /opt/entrypoint.sh: |
    #!/bin/sh
    exec "$@"
run: |
  add-user spark 185 /nonexistent
  rmdir /nonexistent
  touch /opt/spark/RELEASE
  chown -R spark:spark /opt/spark
config:
  User: spark
  Env: [JAVA_HOME=/opt/java/openjdk, "PATH=/opt/java/openjdk/bin:/usr/sbin:/usr/bin", SPARK_HOME=/opt/spark]
  WorkingDir: /opt/spark/work-dir
  Entrypoint: [/opt/entrypoint.sh]
