package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"muster/deploy/testbed"
	"muster/offers/mesos"
)

func javaRows() []row {
	return []row{
		{name: "spark/first-executor", unit: "s", goal: 3, better: lower, root: true, measure: sparkFirstExecutor},
		{name: "java/tasks-1000", unit: "×", goal: 0.9, better: higher, root: true, measure: javaTasks1000},
	}
}

const (
	javaDir      = "bin/java"         // populated by `make java`
	spark3Python = "/usr/bin/python3" // Debian's, because Spark 3 fails on Python 3.14 and later
)

// inJava returns a command whose environment lets it find libmesos.so.
func inJava(ctx context.Context, program string, args ...string) (*exec.Cmd, error) {
	library, err := filepath.Abs("bin/libmesos.so")
	if err != nil {
		return nil, err
	}
	for _, path := range []string{library, filepath.Join(javaDir, "spark")} {
		if _, err := os.Stat(path); err != nil {
			return nil, cannot("Java dependencies are missing: run make build java (%v)", err)
		}
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(os.Environ(), "MESOS_NATIVE_JAVA_LIBRARY="+library, "MESOS_QUIET=1")
	return cmd, nil
}

// javaTasks1000 runs 1,000 tasks through a Java framework and 1,000 over plain HTTP. The two alternate so that
// background load affects both equally.
func javaTasks1000(ctx context.Context, m *machine) (o outcome, err error) {
	const count, runs = 200, 5
	var plain, java []float64
	err = withCluster(ctx, m, 1, func(c *testbed.Cluster) error {
		for i := range runs {
			err := withFramework(ctx, c.Machines[0], func(f *framework) error {
				ids, begin, err := f.launch(ctx, tasks{prefix: fmt.Sprintf("plain%d", i), n: count, argv: []string{"/bin/true"}})
				if err != nil {
					return err
				}
				at, err := f.reach(ctx, mesos.TaskState_TASK_FINISHED, ids...)
				plain = append(plain, count/at.Sub(begin).Seconds())
				return err
			})
			if err != nil {
				return err
			}
			cmd, err := inJava(ctx, "java", "-cp", javaDir+"/mesos-1.11.0/*", "Many", c.Machines[0].API(), fmt.Sprint(count), fmt.Sprint(count))
			if err != nil {
				return err
			}
			var stderr strings.Builder // has Java's warnings about native code
			cmd.Stderr = &stderr
			out, err := cmd.Output()
			var n int
			var seconds float64
			if _, bad := fmt.Sscanf(string(out), "%d tasks in %f s", &n, &seconds); err != nil || bad != nil {
				return fmt.Errorf("the Java framework failed: %v, %v: %s%s", err, bad, out, &stderr)
			}
			java = append(java, float64(n)/seconds)
			o.samples = append(o.samples, java[i]/plain[i])
		}
		return nil
	})
	if err == nil {
		o.notes = []string{fmt.Sprintf("%.0f tasks/s, compared with %.0f over plain HTTP", median(java), median(plain))}
	}
	return o, err
}

// sparkFirstExecutor measures how much later a Spark job starts its first task on the cluster than it does without a
// cluster.
func sparkFirstExecutor(ctx context.Context, m *machine) (o outcome, err error) {
	const runs = 3
	home, err := filepath.Abs(filepath.Join(javaDir, "spark"))
	if err == nil {
		home, err = filepath.EvalSymlinks(home)
	}
	if err != nil {
		return o, cannot("Spark is missing: run make java (%v)", err)
	}
	if strings.HasPrefix(home, os.TempDir()+"/") {
		return o, cannot("Spark is in %s, which tasks cannot see", os.TempDir())
	}
	first := func(master string) (float64, error) {
		cmd, err := inJava(ctx, spark3Python, "deploy/e2e/java/first.py")
		if err != nil {
			return 0, err
		}
		cmd.Env = append(cmd.Env, "SPARK_LOCAL_IP=127.0.0.1", "PYTHONPATH="+home, "SPARK_HOME="+filepath.Join(home, "pyspark"),
			"PYSPARK_PYTHON="+spark3Python,
			"PYSPARK_SUBMIT_ARGS=--master "+master+" --conf spark.ui.enabled=false --conf spark.cores.max=1 --conf spark.executor.memory=512m"+
				" --conf spark.mesos.executor.home="+filepath.Join(home, "pyspark")+" pyspark-shell")
		begin := time.Now()
		out, err := cmd.Output()
		if err != nil {
			return 0, fmt.Errorf("spark on %s: %w", master, err)
		}
		var at float64
		if _, err := fmt.Sscan(string(out), &at); err != nil {
			return 0, fmt.Errorf("spark on %s: %w in %q", master, err, out)
		}
		return at - float64(begin.UnixMicro())/1e6, nil
	}
	var alone []float64
	err = withCluster(ctx, m, 1, func(c *testbed.Cluster) error {
		for range runs {
			local, err := first("local[1]")
			if err != nil {
				return err
			}
			here, err := first("mesos://" + c.Machines[0].API())
			if err != nil {
				return err
			}
			alone, o.samples = append(alone, local), append(o.samples, here-local)
		}
		return nil
	})
	if err == nil {
		o.notes = []string{"without a cluster " + quantity(median(alone), "s")}
	}
	return o, err
}
