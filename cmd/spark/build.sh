#!/bin/sh
# Builds the cluster manager against the Spark in SPARK_HOME, or else against the installed pyspark.
# It needs a JDK. Spark includes the Scala compiler.
#   build.sh OUTPUT.jar
set -eu
output=${1:?usage: build.sh OUTPUT.jar}
fail() {
	echo "$1" >&2
	exit 1
}
home=${SPARK_HOME:-$(python3 -c 'import pyspark; print(pyspark.__path__[0])' 2>/dev/null)} ||
	fail "Spark not found: set SPARK_HOME, or run: pip install pyspark"
ls "$home"/jars/spark-core_2.13-4.*.jar >/dev/null 2>&1 ||
	fail "SPARK_HOME=$home does not contain Spark 4; for Spark 3, see deploy/docs/mesos/java.md"
command -v jar >/dev/null || fail "jar not found: install a JDK, such as Debian's default-jdk-headless"

classes=$(mktemp -d)
trap 'rm -rf "$classes"' EXIT
java -XX:TieredStopAtLevel=1 -cp "$home/jars/*" scala.tools.nsc.Main -usejavacp -release 17 \
	-Werror -Xlint -deprecation -feature -unchecked -d "$classes" "$(dirname "$0")"/*.scala
mkdir -p "$classes/META-INF/services" "$(dirname "$output")"
echo org.apache.spark.scheduler.cluster.muster.ClusterManager \
	>"$classes/META-INF/services/org.apache.spark.scheduler.ExternalClusterManager"
jar --create --file "$output" -C "$classes" .
