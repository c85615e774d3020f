package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/isolate/isolatetest"
)

// Spark shuffles data between executors at two sites whose machines have the same private address. The Spark driver
// runs at a third site.
func TestSparkShufflesBetweenShops_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	spark := visible(t, absolute(t, filepath.Join(java, "spark")))
	program, err := os.ReadFile("java/shuffle.py")
	noError(t, err)
	python, err := exec.Command("python3", "-c", "import sys; print(sys.executable, end='')").Output()
	noError(t, err)
	c := newCompany(t)
	c.office.stopDaemon()
	c.office.args = []string{"--allow-calls-of-tasks"} // the driver is a task, and has no credentials
	c.settle()

	// An executor needs all CPUs of a machine, so no executor fits on the machine that runs the driver.
	c.cloud.must("deactivate", c.cloud.name)
	var agents struct {
		Slaves []struct{ Resources struct{ CPUs float64 } }
	}
	noError(t, c.cloud.daemon.GetJSON(t.Context(), "/slaves", &agents))
	cpus := int(agents.Slaves[0].Resources.CPUs)
	submit := "--master mesos://127.0.0.1:5050"
	for setting, value := range map[string]any{
		"spark.driver.host": c.office.name, "spark.ui.enabled": false,
		"spark.mesos.executor.home": filepath.Join(spark, "pyspark"), "spark.executor.memory": "512m",
		"spark.executor.cores": cpus, "spark.task.cpus": cpus, "spark.cores.max": 2 * cpus,
		"spark.scheduler.minRegisteredResourcesRatio": 1, "spark.scheduler.maxRegisteredResourcesWaitingTime": "300s",
	} {
		submit += fmt.Sprintf(" --conf %s=%v", setting, value)
	}
	noError(t, c.runService(object{
		"id": "/driver", "cpus": 0.5, "mem": 1024, "constraints": [][]string{{"hostname", "IS", c.office.name}},
		"cmd": `"$PYSPARK_PYTHON" -c "$PROGRAM" shop-a shop-b; echo "exit status $?"; exec sleep 1000`,
		"env": object{
			"PROGRAM": string(program), "PYSPARK_PYTHON": string(python), "PYTHONPATH": spark,
			"SPARK_HOME": filepath.Join(spark, "pyspark"), "PYSPARK_SUBMIT_ARGS": submit + " pyspark-shell",
			"MESOS_NATIVE_JAVA_LIBRARY": visibleFile(t, absolute(t, library)),
		},
	}))
	defer func() {
		if t.Failed() {
			t.Logf("Spark:\n%s", c.office.runWithInput("", "service", "logs", "--stderr", "/driver"))
		}
	}()
	var out string
	awaitFor(t, 5*testTimeout, "the driver to exit", func() bool {
		out = c.office.runWithInput("", "service", "logs", "/driver")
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
	noError(t, err)
	noError(t, os.WriteFile(filepath.Join(dir, filepath.Base(path)), content, 0o755))
	return filepath.Join(visible(t, dir), filepath.Base(path))
}
