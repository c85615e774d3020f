package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// count is a script that runs Hadoop's word count in a loop, and adds ten input files for each run. After each run it
// prints whether the result is correct: the count of every word must equal the number of files. Steps that fail during
// a fault are retried.
const count = `
export CLASSPATH='.:/opt/hadoop/libs/*'
echo '<configuration><property><name>fs.defaultFS</name><value>hdfs://namenode.marathon.mesos:31020</value></property></configuration>' >core-site.xml
trap 'ended=1' TERM
seq -f word%05g 20000 >text
tries=0
n=1
again() { until [ "$ended" ] || "$@"; do :; done; [ "$ended" ] && exit 0; }
files() { java -Xmx96m org.apache.hadoop.fs.FsShell "$@"; }
words() { tries=$((tries + 1)); java -Xmx192m org.apache.hadoop.examples.ExampleDriver wordcount /texts /words/$tries; }
again files -mkdir -p /texts
while :; do
  for i in 0 1 2 3 4 5 6 7 8 9; do cp text $n-$i; done
  again files -put -d -f $n-? /texts
  again words
  until files -cat "/words/$tries/part-*" >words; do [ "$ended" ] && exit 0; done
  sed "s/$/\t${n}0/" text | cmp -s - words && echo right || echo wrong
  n=$((n + 1))
done`

// blocks matches the block summary lines of an HDFS check.
var blocks = regexp.MustCompile(`(?m)^.*(Total blocks|Missing blocks|Corrupt blocks|path '/' is).*$`)

// hadoop stores files and counts their words while machines fail, and checks that no block is lost.
func hadoop(ctx context.Context, s *site, duration time.Duration) error {
	small := []string{"-Xmx512m", "-Xmx128m", "[hostname, UNIQUE]", "[hostname, UNIQUE], [hostname, UNLIKE, " + client + "]"}
	if err := s.start(ctx, "deploy/examples/hadoop/hdfs.yaml", small...); err != nil {
		return err
	}
	if err := s.begin(ctx, "count", count); err != nil {
		return err
	}
	if err := s.disturb(ctx, duration); err != nil {
		return err
	}
	if _, err := s.muster(ctx, "job", "stop", "count"); err != nil {
		return err
	}
	counted, err := s.muster(ctx, "job", "logs", "count")
	if err != nil {
		return err
	}
	right, wrong := strings.Count(string(counted), "right\n"), strings.Count(string(counted), "wrong\n")
	// Also run the example's own job definition.
	if _, err := s.muster(ctx, "job", "run", "deploy/examples/hadoop/wordcount.yaml"); err != nil {
		return err
	}
	if _, err := s.muster(ctx, "job", "start", "wordcount"); err != nil {
		return err
	}
	if _, err := s.end(ctx, "wordcount"); err != nil {
		return err
	}
	found, err := s.work(ctx, "check", `exec java -Xmx96m -cp '/opt/hadoop/libs/*' org.apache.hadoop.hdfs.tools.DFSck -fs hdfs://namenode.marathon.mesos:31020 -Ddfs.namenode.http-address=namenode.marathon.mesos:31070 /`)
	if err != nil {
		return err
	}
	fmt.Printf("%d jobs had correct results and %d had wrong results; injected faults: %v\n%s\n",
		right, wrong, s.faults, strings.Join(blocks.FindAllString(found, -1), "\n"))
	if right == 0 || wrong > 0 || !strings.Contains(found, "is HEALTHY") {
		return errors.Join(errors.New("a job had a wrong result, no job finished, or blocks were lost"), os.WriteFile(filepath.Join(s.dir, "counted"), counted, 0o644))
	}
	return nil
}
