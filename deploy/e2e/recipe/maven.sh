#!/bin/sh
# maven.sh DIR GROUP:ARTIFACT:VERSION...: copies the artifacts and their runtime dependencies to a directory.
set -eu
to=$PWD/$1 pom=$(mktemp)
trap 'rm "$pom"' EXIT
shift
{
	echo '<project><modelVersion>4.0.0</modelVersion><groupId>muster</groupId><artifactId>image</artifactId>'
	echo '<version>1</version><packaging>pom</packaging><dependencies>'
	printf '%s\n' "$@" | sed -E \
		's,(.*):(.*):(.*),<dependency><groupId>\1</groupId><artifactId>\2</artifactId><version>\3</version></dependency>,'
	echo '</dependencies></project>'
} >"$pom"
mvn -q -B -f "$pom" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$to"
