# Spark's conf directory on the driver. It also holds muster's cluster manager and the cluster's CA certificate.
name: /data/spark-conf
from: files/conf
---
# The application's files, which are copied to the driver's working directory.
name: /data/spark-app
from: files/app
