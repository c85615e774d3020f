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
core=$(ls "$home"/jars/spark-core_2.13-4.*.jar 2>/dev/null) ||
	fail "SPARK_HOME=$home does not contain Spark 4; for Spark 3, see deploy/docs/mesos/java.md"
command -v jar >/dev/null || fail "jar not found: install a JDK, such as Debian's default-jdk-headless"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
classes=$work/classes
mkdir "$classes"
java -XX:TieredStopAtLevel=1 -cp "$home/jars/*" scala.tools.nsc.Main -usejavacp -release 17 \
	-Werror -Xlint -deprecation -feature -unchecked -d "$classes" "$(dirname "$0")"/*.scala
mkdir -p "$classes/META-INF/services" "$(dirname "$output")"
echo org.apache.spark.scheduler.cluster.muster.ClusterManager \
	>"$classes/META-INF/services/org.apache.spark.scheduler.ExternalClusterManager"
# A test compares these checksums with the sources, because the jar of the Spark example is committed.
(cd "$(dirname "$0")" && sha256sum -- *.scala build.sh) >"$classes/META-INF/sources.sha256"
echo "Implementation-Version: $(basename "${core##*spark-core_2.13-}" .jar)" >"$work/manifest"
jar --create --file "$output" --manifest "$work/manifest" -C "$classes" .
