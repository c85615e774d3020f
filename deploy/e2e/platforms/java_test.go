//go:build release

package platforms

import (
	"bufio"
	"context"
	"debug/elf"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

var (
	library = e2e.SourcePath("bin/libmesos.so")
	java    = e2e.SourcePath("bin/java") // installed by deploy/e2e/java/install.sh
)

const (
	first  = "mesos-0.9.0-incubating"
	stated = "mesos-0.13.0" // the first version with org.apache.mesos.state
	last   = "mesos-1.11.0"
)

// spark3Python is Debian's Python, because Spark 3 cannot serialize functions on Python 3.14 and later.
const spark3Python = "/usr/bin/python3"

// adminEnvironment returns this process's environment, with the credentials of the cluster's admin.
func adminEnvironment(c *e2e.Cluster) []string {
	return append(os.Environ(), "MUSTER_PRINCIPAL=admin", "MUSTER_SECRET="+c.AdminToken)
}

// inJava returns a command that runs the test Java classes with the given version of org.apache.mesos.
func inJava(t *testing.T, ctx context.Context, c *e2e.Cluster, version string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(ctx, "java", append([]string{"-Xmx64m", "-cp", e2e.MustExist(t, filepath.Join(java, version)) + "/*"}, args...)...)
	so := e2e.MustExist(t, library)
	cmd.Env = append(adminEnvironment(c), "MESOS_NATIVE_JAVA_LIBRARY="+so, "MESOS_NATIVE_LIBRARY="+so)
	return cmd
}

// Frameworks built against the oldest and the newest org.apache.mesos run tasks, including with a custom executor.
func TestFrameworksInJava_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 2)
	at := c.OtherNode(c.AwaitLeader()).API()
	run := func(version, want string, args ...string) {
		t.Run(version+" "+args[0], func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*e2e.Timeout)
			defer cancel()
			out, err := inJava(t, ctx, c, version, args...).CombinedOutput()
			if err != nil || !strings.Contains(string(out), want) {
				t.Errorf("%v, want %q in\n%s", err, want, out)
			}
		})
	}
	for _, version := range []string{first, last} {
		files, err := filepath.Glob(filepath.Join(java, version, "*.jar"))
		if err != nil {
			t.Fatal(err)
		}
		run(version, "ended: DRIVER_STOPPED", append([]string{"Pair", at, library}, files...)...)
	}
	for _, api := range []string{"0", "1"} {
		run(last, "TASK_FINISHED", "Direct", at, api)
	}
}

// A framework with a custom executor runs through a confined worker, with a user's token over TLS.
func TestJavaFrameworkInSecuredCluster_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Workers: 1})
	worker, ca := c.Nodes[1], filepath.Join(t.TempDir(), "ca.pem")
	c.TLSClient(worker)
	jars, err := filepath.Glob(filepath.Join(java, last, "*.jar"))
	if err := errors.Join(err, os.WriteFile(ca, []byte(c.CA), 0o600)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*e2e.Timeout)
	defer cancel()
	cmd := inJava(t, ctx, c, last, append([]string{"Pair", worker.API(), library}, jars...)...)
	cmd.Env = append(cmd.Env, "MUSTER_CA="+ca)
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "ended: DRIVER_STOPPED") {
		t.Errorf("%v\n%s", err, out)
	}
}

// State stored through the oldest and the newest org.apache.mesos.state stays correct when the leader is killed.
func TestStateInJava_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	var hosts []string
	for _, d := range c.Machines {
		hosts = append(hosts, d.IP+":2181")
	}
	servers := strings.Join(hosts, ",")
	ctx, cancel := context.WithTimeout(t.Context(), 2*e2e.Timeout)
	defer cancel()
	first, second := keeper(t, ctx, c, stated, servers, "/by/the/first"), keeper(t, ctx, c, last, "zk://"+servers, "/by/the/last")
	levels := keeper(t, ctx, c, last, filepath.Join(t.TempDir(), "levels"))
	leader.Kill()
	c.AwaitLeader()
	const kept = "own: as told\nstale: null false\nexpunged: true\nnames: [own]\nlarge: "
	for _, k := range []func() string{first, second} {
		if out := k(); !strings.HasPrefix(out, kept) || !strings.Contains(out, "507 Insufficient Storage") {
			t.Errorf("%s", out)
		}
	}
	if out := levels(); out != kept+"1048576\n" {
		t.Errorf("LevelDB: %s", out)
	}
}

// keeper starts the Java test framework Keeper, and waits until two of its threads have changed the same state
// variable. The returned function stops the framework and returns its output.
func keeper(t *testing.T, ctx context.Context, c *e2e.Cluster, version string, args ...string) (end func() string) {
	t.Helper()
	cmd, log := inJava(t, ctx, c, version, append([]string{"Keeper"}, args...)...), &e2e.Buffer{}
	cmd.Stderr = log
	in, bad := cmd.StdinPipe()
	out, worse := cmd.StdoutPipe()
	if err := errors.Join(bad, worse, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewReader(out)
	if line, err := lines.ReadString('\n'); line != "shared: 40\n" {
		t.Errorf("%s: %q, %v\n%s", version, line, err, log)
	}
	return func() string {
		_, bad := io.WriteString(in, "enough\n")
		rest, worse := io.ReadAll(lines)
		if err := errors.Join(bad, worse, cmd.Wait()); err != nil {
			t.Errorf("%s: %v\n%s", version, err, log)
		}
		return string(rest)
	}
}

// Spark, connected through a follower, computes the correct result on three nodes while the leader is killed.
func TestSparkCountsWhileTheLeaderDies_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 3, Resources: "cpus:1;mem:2048;disk:4096"}) // one executor fits on each node
	leader := c.AwaitLeader()
	spark := e2e.VisibleToTasks(t, e2e.MustExist(t, filepath.Join(java, "spark")))
	ctx, cancel := context.WithTimeout(t.Context(), 8*e2e.Timeout)
	defer cancel()
	submit := "--master mesos://" + c.OtherNode(leader).API()
	for setting, value := range map[string]string{
		"spark.mesos.executor.home": filepath.Join(spark, "pyspark"), "spark.executor.memory": "512m", "spark.cores.max": "3", "spark.executor.cores": "1",
		"spark.scheduler.minRegisteredResourcesRatio": "1.0", "spark.scheduler.maxRegisteredResourcesWaitingTime": "120s", "spark.ui.enabled": "false",
	} {
		submit += " --conf " + setting + "=" + value
	}
	cmd := exec.CommandContext(ctx, spark3Python, "../java/words.py", "again")
	cmd.Env = append(adminEnvironment(c), "MESOS_NATIVE_JAVA_LIBRARY="+e2e.MustExist(t, library), "SPARK_LOCAL_IP=127.0.0.1", "PYTHONPATH="+spark,
		"SPARK_HOME="+filepath.Join(spark, "pyspark"), "PYSPARK_PYTHON="+spark3Python, "PYSPARK_SUBMIT_ARGS="+submit+" pyspark-shell")
	log := &e2e.Buffer{}
	cmd.Stderr = log
	in, bad := cmd.StdinPipe()
	out, worse := cmd.StdoutPipe()
	if err := errors.Join(bad, worse, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if t.Failed() {
			t.Logf("Spark:\n%s", log)
		}
	}()
	// Use ctx as the timeout for reading, because Spark takes longer to start than the usual test timeout allows.
	lines := bufio.NewScanner(out)
	count := func(when string) {
		t.Helper()
		if lines.Scan(); lines.Text() != "counted be:1200 not:600 or:600 to:1200" {
			t.Errorf("%s: %q", when, lines.Text())
		}
	}
	count("at first")
	if nodes := busy(t, leader); nodes != 3 {
		t.Errorf("Spark runs on %d nodes, want 3", nodes)
	}
	if _, err := io.WriteString(in, "again\n"); err != nil {
		t.Fatal(err)
	}
	leader.Kill()
	count("while the leader died")
	c.AwaitLeader()
	if err := errors.Join(in.Close(), cmd.Wait()); err != nil {
		t.Error(err)
	}
	if strings.Contains(log.String(), "TASK_LOST") || strings.Contains(log.String(), "TASK_FAILED") {
		t.Error("Spark's log reports lost or failed tasks")
	}
}

// busy counts the agents with a running task.
func busy(t *testing.T, d *e2e.Node) int {
	t.Helper()
	code, text := e2e.Get(t, d.URL()+"/tasks")
	var view struct {
		Tasks []struct {
			Agent string `json:"slave_id"`
			State string `json:"state"`
		} `json:"tasks"`
	}
	if err := json.Unmarshal([]byte(text), &view); code != http.StatusOK || err != nil {
		t.Fatalf("/tasks: %d, %v in %s", code, err, text)
	}
	agents := map[string]bool{}
	for _, task := range view.Tasks {
		if task.State == "TASK_RUNNING" {
			agents[task.Agent] = true
		}
	}
	return len(agents)
}

// The library loads with glibc 2.17 (from 2012) and exports every native method of the drivers.
func TestLibmesosExportsAllNativeMethods_Long(t *testing.T) {
	t.Parallel()
	f, err := elf.Open(e2e.MustExist(t, library))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	needed, err := f.ImportedSymbols()
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range needed {
		major, minor := 0, 0
		if _, err := fmt.Sscanf(s.Version, "GLIBC_%d.%d", &major, &minor); err == nil && (major != 2 || minor > 17) {
			t.Errorf("%s requires symbol version %s, which is too new", s.Name, s.Version)
		}
	}
	symbols, err := f.DynamicSymbols()
	if err != nil {
		t.Fatal(err)
	}
	has := map[string]bool{}
	for _, s := range symbols {
		has[s.Name] = s.Section != elf.SHN_UNDEF
	}
	for _, version := range []string{first, stated, last} {
		classes := []string{"MesosSchedulerDriver", "MesosExecutorDriver"}
		if version != first {
			classes = append(classes, "state.Variable", "state.ZooKeeperState")
		}
		if version == last {
			classes = append(classes, "MesosNativeLibrary", "v1.scheduler.V0Mesos", "v1.scheduler.V1Mesos", "state.AbstractState", "state.LevelDBState", "state.LogState",
				"state.AbstractState$FetchFuture", "state.AbstractState$StoreFuture", "state.AbstractState$ExpungeFuture", "state.AbstractState$NamesFuture")
		}
		for i := range classes {
			classes[i] = "org.apache.mesos." + classes[i]
		}
		out, err := exec.Command("javap", append([]string{"-p", "-s", "-cp", e2e.MustExist(t, filepath.Join(java, version, "mesos.jar"))}, classes...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("javap: %v\n%s", err, out)
		}
		listings := strings.Split(string(out), "Compiled from ")[1:]
		if len(listings) != len(classes) {
			t.Fatalf("javap listed %d classes, want %d:\n%s", len(listings), len(classes), out)
		}
		for i, class := range classes {
			natives := nativeNames(class, listings[i])
			if len(natives) == 0 {
				t.Errorf("class %s in version %s has no native methods, want at least one", class, version)
			}
			for _, names := range natives {
				if !has[names[0]] && !has[names[1]] {
					t.Errorf("%s: no %s", version, names[1])
				}
			}
		}
	}
}

// nativeNames returns the short and the long JNI symbol of each native method in a javap listing. The long symbol
// includes the parameter types.
func nativeNames(class, listing string) (names [][2]string) {
	mangle := strings.NewReplacer("_", "_1", ";", "_2", "[", "_3", "$", "_00024", "/", "_", ".", "_").Replace
	lines := strings.Split(listing, "\n")
	for i, line := range lines {
		declared, _, ok := strings.Cut(line, "(")
		if !ok || !strings.Contains(declared, " native ") {
			continue
		}
		short := "Java_" + mangle(class) + "_" + mangle(declared[strings.LastIndex(declared, " ")+1:])
		_, types, _ := strings.Cut(lines[i+1], "(")
		types, _, _ = strings.Cut(types, ")")
		names = append(names, [2]string{short, short + "__" + mangle(types)})
	}
	return names
}

// The function table offsets in cmd/libmesos/jvm.h match those of the JDK.
func TestTablesAreJavas_Long(t *testing.T) {
	t.Parallel()
	javac, err := exec.LookPath("javac")
	if err == nil {
		javac, err = filepath.EvalSymlinks(javac)
	}
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(e2e.SourcePath("cmd/libmesos/jvm.h"))
	if err != nil {
		t.Fatal(err)
	}
	var program strings.Builder
	program.WriteString("#include <stddef.h>\n#include <jni.h>\n#define AT(table, name, place) _Static_assert(offsetof(struct table, name) == (place) * sizeof(void *), #name);\n")
	table, place, checked := "JNINativeInterface_", 0, 0
	for line := range strings.Lines(string(text)) {
		var from, many int
		_, after, isFunction := strings.Cut(line, "(*")
		name, _, _ := strings.Cut(after, ")")
		switch {
		case strings.HasPrefix(line, "struct invocations"):
			table, place = "JNIInvokeInterface_", 0
		case !strings.HasPrefix(line, "\t"):
		case isFunction:
			fmt.Fprintf(&program, "AT(%s, %s, %d)\n", table, name, place)
			place++
			checked++
		default:
			if n, _ := fmt.Sscanf(line, "\tvoid *from%d[%d];", &from, &many); n == 2 {
				if from != place {
					t.Errorf("%s is at position %d, want %v", strings.TrimSpace(line), place, from)
				}
				place += many
			}
		}
	}
	include := filepath.Join(filepath.Dir(javac), "../include")
	cmd := exec.Command("gcc", "-fsyntax-only", "-I"+include, "-I"+include+"/linux", "-xc", "-")
	cmd.Stdin = strings.NewReader(program.String())
	if out, err := cmd.CombinedOutput(); err != nil || checked < 30 {
		t.Errorf("%d functions: %v\n%s", checked, err, out)
	}
}
