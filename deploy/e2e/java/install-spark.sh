#!/bin/sh
# install-spark.sh VERSION DIR: installs a release of pyspark into DIR, unless it is there already.
set -eu
version=$1 dir=$2

# select_java_17 makes Spark's scripts run Java 17 for the driver and the executors.
select_java_17() {
	jdk=${JAVA17_HOME:-$(find /usr/lib/jvm -maxdepth 1 -type d -name '*-17-*' 2>/dev/null | head -n 1)}
	if ! grep -qs '^JAVA_VERSION="17' "$jdk/release"; then
		echo "Spark $version does not run on Java 25, and Java 17 was not found." >&2
		echo "Install it, for example Debian 12's openjdk-17-jre-headless, or set JAVA17_HOME." >&2
		exit 1
	fi
	mkdir -p "$dir/pyspark/conf"
	ln -sfn "$jdk" "$dir/pyspark/jdk"
	echo 'JAVA_HOME=$SPARK_HOME/jdk' >"$dir/pyspark/conf/spark-env.sh"
}

if [ ! -d "$dir/pyspark-$version.dist-info" ]; then
	echo "installing pyspark $version, up to 500 MB"
	rm -rf "$dir" "$dir.part"
	python3 -m pip install -q --no-compile --no-warn-script-location --target "$dir.part" "pyspark==$version"
	mv "$dir.part" "$dir"
fi

# Spark supports Java 25 since 4.2.
case $version in
3.* | 4.0.* | 4.1.*) select_java_17 ;;
esac
