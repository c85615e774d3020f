#!/bin/sh
# Installs the dependencies of the libmesos.so tests into bin/java, once. It gets Spark with pip, and uses Spark's Ivy
# to fetch org.apache.mesos:mesos in its oldest version, its newest, and the first with the state API. It then builds
# the test frameworks against each.
set -eu
cd "$(dirname "$0")/../../.."
to=bin/java
mkdir -p $to
deploy/e2e/java/install-spark.sh 3.5.10 $to/spark # 3.5 is the last series that supports Mesos
for version in 0.9.0-incubating 0.13.0 1.11.0; do
	dir=$to/mesos-$version
	if [ ! -d "$dir" ]; then
		rm -rf $to/part
		java -cp "$to/spark/pyspark/jars/*" org.apache.ivy.Main -cache $to/ivy -confs default -types jar bundle \
			-dependency org.apache.mesos mesos $version -retrieve "$to/part/[artifact].[ext]" >$to/ivy.log 2>&1 || { cat $to/ivy.log >&2; exit 1; }
		mv $to/part "$dir"
	fi
	case $version in
	0.9.0-incubating) sources=deploy/e2e/java/Pair.java ;;
	0.13.0) sources=deploy/e2e/java/Keeper.java ;;
	*) sources=$(ls deploy/e2e/java/*.java) ;;
	esac
	if [ -n "$(find $sources -newer "$dir/tests.jar" 2>&1)" ]; then
		rm -rf $to/part
		# shellcheck disable=SC2086
		javac -nowarn -cp "$dir/*" -d $to/part $sources 2>$to/javac.log || { cat $to/javac.log >&2; exit 1; }
		jar cf "$dir/tests.jar" -C $to/part .
		rm -rf $to/part
	fi
done
