//go:build pages

package platforms

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
)

// sparkApps are the user's files. The script collects a result above Spark's default limit for direct results. The
// class keeps running after it has printed its result.
var sparkApps = map[string]string{
	"app/report.py": `
import os, sys
from pyspark import SparkContext

sc = SparkContext(appName="report")
size = len(sc.parallelize([0], 1).map(lambda _: os.urandom(2_000_000)).collect()[0])
print(f"report for {sys.argv[1]}: {size} bytes")
sc.stop()
`,
	"Report.java": `
import java.util.List;
import org.apache.spark.api.java.JavaSparkContext;

public class Report {
  public static void main(String[] args) throws Exception {
    var sc = new JavaSparkContext();
    int sum = sc.parallelize(List.of(1, 2, 3)).reduce((a, b) -> a + b);
    System.out.printf("%s %d %s %s%n",
      args[0], sum, System.getenv("MESOS_TASK_ID"), sc.getConf().get("spark.driver.host"));
    Thread.sleep(Long.MAX_VALUE);
  }
}
`,
}

func TestSparkPage(t *testing.T) {
	c := startPageCluster(t, map[string]string{"apache/spark": "spark"})
	if c == nil {
		return
	}
	home := e2e.MustExist(t, os.Getenv("SPARK_HOME"))
	e2e.NoError(t, os.Mkdir(filepath.Join(c.etl.home, "app"), 0o755))
	for name, text := range sparkApps {
		e2e.NoError(t, os.WriteFile(filepath.Join(c.etl.home, name), []byte(text), 0o644))
	}
	page := c.etl.openPage("spark.md")
	page.Rest = strings.NewReplacer(
		"$ muster secret set", "$ echo "+c.etl.token+" | muster secret set", // instead of the prompt
		"192.0.2.11", c.nodes[0].Address,
		// The driver needs the image's version of Python, which is Debian's.
		"$ MUSTER_CA=", fmt.Sprintf("$ PYSPARK_DRIVER_PYTHON=/usr/bin/python3 "+
			"PATH=$PATH:%s/bin SPARK_HOME=%[1]s SPARK_LOCAL_IP=%s MUSTER_TOKEN=%s MUSTER_CA=",
			home, c.laptop.Address, c.etl.token),
	).Replace(page.Rest)
	page.RunUntil("")
	checkSparkJar(c, home)
}

// checkSparkJar runs a jar in an isolated group, opens its web UI, and stops it.
func checkSparkJar(c *pageCluster, sparkHome string) {
	c.nodes[0].CLI("group", "set", "/etl", "--isolated")
	// The class must load on the image's Java.
	c.etl.run(`javac --release 17 -proc:none -cp '` + sparkHome + `/jars/*' Report.java
		jar cf app/report.jar Report.class
		muster config set /etl/spark-app --from-file app
		muster job start etl.spark ARGS='--conf spark.cores.max=1 --class Report report.jar "the $sum *"'`)
	result, tick := regexp.MustCompile(`the \$sum \* 6 (\S+) (\S+)\n`), time.Tick(2*time.Second)
	var driver []string
	e2e.AwaitFor(c.t, pageTimeout, "the result", func() bool {
		<-tick
		out, _ := c.etl.try("muster job logs etl.spark") // fails until the task has started
		driver = result.FindStringSubmatch(out)
		return driver != nil
	})
	c.etl.run(`muster task port-forward ` + driver[1] + ` 4040 & trap "kill $!" EXIT
		curl -fsS --retry 5 --retry-connrefused http://127.0.0.1:4040/api/v1/applications | grep Report`)
	c.etl.run(`muster task exec ` + driver[1] + ` -- bash -c ': </dev/tcp/` + driver[2] + `/4040' 2>&1 | grep refused`)

	c.etl.run("muster job stop etl.spark")
	e2e.Await(c.t, "Spark to remove its framework", func() bool {
		<-tick
		return !strings.Contains(c.etl.run("muster framework list"), "Report")
	})
}
