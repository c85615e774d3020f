//go:build spark || sharing

package platforms

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
)

const (
	sparkTimeout = 4 * e2e.Timeout
	sparkJar     = "cmd/muster/example/definitions/spark/files/conf/muster-spark.jar"
	smallJVM     = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC" // reduces the CPU time that a JVM needs to start
)

// sparkApp runs java/gated.py on Spark 4 with the cluster manager in cmd/spark.
type sparkApp struct {
	master  string      // addresses of nodes
	token   string      // API token
	conf    []string    // Spark settings, as NAME=VALUE
	env     []string    // extra environment variables of the driver
	command string      // shell command that each Spark task runs
	host    *hosts.Host // where the driver runs [this machine]
	spark3  string      // if set, the directory of a Spark 3 that runs instead, with libmesos.so

	t        *testing.T
	dir      string // for the files that control gated.py
	out, log e2e.Buffer
	exited   chan struct{}
	err      error // set before exited is closed
}

// sparkHome returns a directory with Spark 4 that tasks can see.
func sparkHome(t *testing.T) string {
	t.Helper()
	home := os.Getenv("SPARK_HOME")
	if home == "" {
		t.Fatal("SPARK_HOME is not set; run this test with make")
	}
	return e2e.VisibleToTasks(t, e2e.MustExist(t, home))
}

// submitSpark starts the driver. By default, a single failure that counts against the application aborts its job.
func submitSpark(t *testing.T, a *sparkApp) *sparkApp {
	t.Helper()
	a.t, a.dir, a.exited = t, t.TempDir(), make(chan struct{})
	home := sparkHome(t)
	args := []string{"--master", "spark+muster://" + a.master, "--driver-java-options", smallJVM,
		"--driver-class-path", e2e.MustExist(t, e2e.SourcePath(sparkJar))}
	if a.spark3 != "" {
		home, args = a.spark3, []string{"--master", "mesos://" + a.master, "--driver-java-options", smallJVM}
		a.env = append(a.env, "MESOS_NATIVE_JAVA_LIBRARY="+e2e.MustExist(t, e2e.SourcePath("bin/libmesos.so")))
	}
	for _, setting := range append([]string{
		"spark.task.maxFailures=1", "spark.ui.enabled=false", "spark.driver.host=127.0.0.1",
		"spark.executor.memory=512m", "spark.executor.defaultJavaOptions=" + smallJVM,
	}, a.conf...) {
		args = append(args, "--conf", setting)
	}
	args = append(args, e2e.MustExist(t, "../java/gated.py"), a.dir, a.command)
	cmd := exec.Command(filepath.Join(home, "bin/spark-submit"), args...)
	cmd.Env = slices.Concat(os.Environ(), []string{
		"SPARK_HOME=" + home, "SPARK_LOCAL_IP=127.0.0.1", "SPARK_LOCAL_DIRS=" + t.TempDir(),
		"PYSPARK_PYTHON=/usr/bin/python3", "MUSTER_TOKEN=" + a.token,
	}, a.env)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = &a.out, &a.log, &syscall.SysProcAttr{Setpgid: true}
	if a.host != nil {
		e2e.NoError(t, a.host.Do(cmd.Start))
	} else {
		e2e.NoError(t, cmd.Start())
	}
	go func() {
		a.err = cmd.Wait()
		close(a.exited)
	}()
	t.Cleanup(func() {
		if !a.hasExited() {
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // it may exit concurrently
			<-a.exited
		}
		if t.Failed() {
			t.Logf("Spark's output:\n%s", a.output())
		}
	})
	return a
}

func (a *sparkApp) output() string { return a.log.String() + a.out.String() }

func (a *sparkApp) hasExited() bool {
	select {
	case <-a.exited:
		return true
	default:
		return false
	}
}

// awaitOutput waits until the driver has printed or logged text at least count times.
func (a *sparkApp) awaitOutput(text string, count int) {
	a.t.Helper()
	found := func() bool { return strings.Count(a.output(), text) >= count }
	e2e.AwaitFor(a.t, sparkTimeout, "Spark to print "+text, func() bool { return a.hasExited() || found() })
	if !found() {
		a.t.Fatalf("Spark exited (%v) without printing %q %d times", a.err, text, count)
	}
}

// release lets the Spark tasks finish.
func (a *sparkApp) release() {
	a.t.Helper()
	e2e.NoError(a.t, os.WriteFile(filepath.Join(a.dir, "release"), nil, 0o644))
}

func (a *sparkApp) checkResult() {
	a.t.Helper()
	a.awaitOutput("sums: [(0, 249500), (1, 250000)]", 1)
}

// stop makes the driver exit after its job has finished.
func (a *sparkApp) stop() {
	a.t.Helper()
	e2e.NoError(a.t, os.WriteFile(filepath.Join(a.dir, "exit"), nil, 0o644))
	e2e.Await(a.t, "Spark to exit", a.hasExited)
	e2e.NoError(a.t, a.err)
}
