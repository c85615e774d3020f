//go:build release

package platforms

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// Spark shuffles data between executors at two sites whose machines have the same private address. The Spark driver
// runs at a third site.
func TestSparkShufflesBetweenShops_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	spark := e2e.VisibleToTasks(t, e2e.MustExist(t, filepath.Join(java, "spark")))
	program, err := os.ReadFile("../java/shuffle.py")
	e2e.NoError(t, err)
	c := e2e.StartCompany(t)
	c.Office.StopDaemon()
	c.Office.Args = []string{"--allow-calls-of-tasks"} // the driver is a task, and has no credentials
	c.AwaitLeader()

	// An executor needs all CPUs of a machine, so no executor fits on the machine that runs the driver.
	c.Cloud.CLI("node", "deactivate", c.Cloud.Name)
	var agents struct {
		Slaves []struct{ Resources struct{ CPUs float64 } }
	}
	e2e.NoError(t, c.Cloud.Node.GetJSON(t.Context(), "/slaves", &agents))
	cpus := int(agents.Slaves[0].Resources.CPUs)
	submit := "--master mesos://127.0.0.1:5050"
	for setting, value := range map[string]any{
		"spark.driver.host": c.Office.Name, "spark.ui.enabled": false,
		"spark.mesos.executor.home": filepath.Join(spark, "pyspark"), "spark.executor.memory": "512m",
		"spark.executor.cores": cpus, "spark.task.cpus": cpus, "spark.cores.max": 2 * cpus,
		"spark.scheduler.minRegisteredResourcesRatio": 1, "spark.scheduler.maxRegisteredResourcesWaitingTime": "300s",
	} {
		submit += fmt.Sprintf(" --conf %s=%v", setting, value)
	}
	e2e.NoError(t, c.RunService(e2e.Object{
		"id": "/driver", "cpus": 0.5, "mem": 1024, "constraints": [][]string{{"hostname", "IS", c.Office.Name}},
		"cmd": `"$PYSPARK_PYTHON" -c "$PROGRAM" shop-a shop-b; echo "exit status $?"; exec sleep 1000`,
		"env": e2e.Object{
			"PROGRAM": string(program), "PYSPARK_PYTHON": spark3Python, "PYTHONPATH": spark,
			"SPARK_HOME": filepath.Join(spark, "pyspark"), "PYSPARK_SUBMIT_ARGS": submit + " pyspark-shell",
			"MUSTER_PRINCIPAL": "admin", "MUSTER_SECRET": c.Cloud.Node.Token,
			"MESOS_NATIVE_JAVA_LIBRARY": visibleFile(t, e2e.MustExist(t, library)),
		},
	}))
	defer func() {
		if t.Failed() {
			t.Logf("Spark:\n%s", c.Office.RunWithInput("", "service", "logs", "--stderr", "/driver"))
		}
	}()
	var out string
	e2e.AwaitFor(t, 5*e2e.Timeout, "the driver to exit", func() bool {
		out = c.Office.RunWithInput("", "service", "logs", "/driver")
		return strings.Contains(out, "exit status")
	})
	t.Log(out)
	if !strings.HasSuffix(out, "shuffled in both directions\nexit status 0\n") {
		t.Error("the driver failed")
	}
}

// visibleFile returns a path at which tasks can see a file. See the function visible.
func visibleFile(t *testing.T, path string) string {
	t.Helper()
	dir := t.TempDir()
	content, err := os.ReadFile(path)
	e2e.NoError(t, err)
	e2e.NoError(t, os.WriteFile(filepath.Join(dir, filepath.Base(path)), content, 0o755))
	return filepath.Join(e2e.VisibleToTasks(t, dir), filepath.Base(path))
}
