//go:build yarn || sharing

package platforms

import (
	"encoding/json"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
)

const yarnTimeout = 8 * time.Minute // many JVMs start at the same time

// yarnCluster is the example in deploy/examples/hadoop, with a single datanode.
type yarnCluster struct {
	t        *testing.T
	client   *e2e.Machine // runs the CLI
	machines []*e2e.Machine
	dir      string // the adapted copy of the example
	manager  string // address of the ResourceManager's REST API
}

// startYARN starts HDFS and YARN, and waits for the first NodeManager. changes are pairs of old and new text in the
// example's files. A NodeManager has 1 CPU and 2 GiB, and the other daemons have 0.1 CPUs and 1 GiB each.
func startYARN(t *testing.T, all []*e2e.Machine, changes ...string) *yarnCluster {
	t.Helper()
	y := &yarnCluster{t: t, client: all[0], machines: all, dir: t.TempDir()}
	y.copyExample(strings.NewReplacer(append(changes,
		"/opt/hadoop", e2e.VisibleToTasks(t, e2e.MustExist(t, e2e.SourcePath("bin/java/hadoop"))),
		"java -Xmx", "java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmx",
		"--add-opens", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC --add-opens",
		"cpus: 0.5", "cpus: 0.1", "instances: 3", "instances: 1", "size: 8192", "size: 256",
		"intervalSeconds: 10", "intervalSeconds: 2", "scaleDownDelaySeconds: 120", "scaleDownDelaySeconds: 10",
	)...))
	t.Cleanup(y.logIfFailed)
	y.client.CLI("config", "set", "/yarn", "--from-file", filepath.Join(y.dir, "yarn"))
	y.client.CLI("job", "run", filepath.Join(y.dir, "mapreduce.yaml"))
	for _, file := range []string{"hdfs.yaml", "yarn.yaml"} {
		y.client.CLI("service", "run", "--detach", filepath.Join(y.dir, file))
	}
	y.await("HDFS and YARN to be deployed", func() bool {
		var deployments []e2e.Object
		return y.client.Node.GetJSON(t.Context(), "/v2/deployments", &deployments) == nil && len(deployments) == 0
	})
	var manager struct{ Tasks []struct{ Host string } }
	e2e.NoError(t, y.client.Node.GetJSON(t.Context(), "/v2/apps/resourcemanager/tasks", &manager))
	y.manager = y.resolve(manager.Tasks[0].Host + ":31088")
	y.await("a NodeManager to register", func() bool { return len(y.nodes()) > 0 })
	return y
}

// gatedJob compiles and runs GatedCount.java from the directory $ARGS.
const gatedJob = `|
    javac -J-XX:TieredStopAtLevel=1 -proc:none -d . "$ARGS/GatedCount.java" && jar cf job.jar *.class &&
      exec java -XX:TieredStopAtLevel=1 -Xmx256m -cp "job.jar:$CLASSPATH" GatedCount "$ARGS"`

// startGatedYARN is like startYARN, but its job is GatedCount.java. Submit the job with the directory gates.
func startGatedYARN(t *testing.T, all []*e2e.Machine, changes ...string) (y *yarnCluster, gates string) {
	t.Helper()
	gates = e2e.VisibleToTasks(t, t.TempDir())
	source, err := os.ReadFile("testdata/GatedCount.java")
	e2e.NoError(t, err)
	e2e.NoError(t, os.WriteFile(filepath.Join(gates, "GatedCount.java"), source, 0o644))
	changes = append(changes, "exec java -Xmx256m org.apache.hadoop.examples.ExampleDriver $ARGS", gatedJob)
	return startYARN(t, all, changes...), gates
}

func (y *yarnCluster) copyExample(changes *strings.Replacer) {
	y.t.Helper()
	e2e.NoError(y.t, os.CopyFS(y.dir, os.DirFS("../../examples/hadoop")))
	e2e.NoError(y.t, filepath.WalkDir(y.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(path, []byte(changes.Replace(string(text))), 0o644)
	}))
}

func (y *yarnCluster) logIfFailed() {
	if !y.t.Failed() {
		return
	}
	for _, command := range []string{
		"service list", "service logs resourcemanager", "service logs nodemanager", "service logs --stderr nodemanager",
		"job logs mapreduce", "job logs --stderr mapreduce",
	} {
		out := y.client.RunWithInput("", strings.Fields(command)...)
		y.t.Logf("muster %s:\n%s", command, out[max(len(out)-4000, 0):])
	}
}

// await polls once a second, because more requests would slow the JVMs down.
func (y *yarnCluster) await(what string, ok func() bool) {
	y.t.Helper()
	y.t.Logf("%s waiting for %s", time.Now().Format(time.TimeOnly), what)
	tick := time.Tick(time.Second)
	e2e.AwaitFor(y.t, yarnTimeout, what, func() bool {
		<-tick
		return ok()
	})
}

// submit starts the job in mapreduce.yaml with arguments such as "pi 4 1000".
func (y *yarnCluster) submit(args string) {
	y.t.Helper()
	y.client.CLI("job", "start", "mapreduce", "ARGS="+args)
}

// result waits for the submitted job to succeed, and returns its output.
func (y *yarnCluster) result() string {
	y.t.Helper()
	var job struct {
		ActiveRuns     []e2e.Object
		HistorySummary struct{ FailureCount int }
	}
	y.await("the MapReduce job to finish", func() bool {
		job.ActiveRuns = nil
		err := y.client.Node.GetJSON(y.t.Context(), "/v1/jobs/mapreduce?embed=activeRuns&embed=historySummary", &job)
		return err == nil && len(job.ActiveRuns) == 0
	})
	if job.HistorySummary.FailureCount > 0 {
		y.t.Fatal("the MapReduce job failed")
	}
	return string(y.client.CLI("job", "logs", "mapreduce"))
}

// yarnNode is the ResourceManager's view of a NodeManager.
type yarnNode struct {
	ID, NodeHTTPAddress string
	NumContainers       int
	TotalResource       struct{ Memory int }
}

// nodes returns the running NodeManagers, or nil while the ResourceManager is unavailable.
func (y *yarnCluster) nodes() []yarnNode {
	var list struct{ Nodes struct{ Node []yarnNode } }
	if y.get(y.manager, "/ws/v1/cluster/nodes?states=RUNNING", &list) != nil {
		return nil
	}
	return list.Nodes.Node
}

// get queries the REST API of a YARN daemon.
func (y *yarnCluster) get(address, path string, into any) error {
	transport := &http.Transport{DialContext: y.client.Node.Dial, DisableKeepAlives: true}
	response, err := (&http.Client{Transport: transport, Timeout: e2e.Timeout}).Get("http://" + y.resolve(address) + path)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return json.NewDecoder(response.Body).Decode(into)
}

// resolve replaces a machine's name in host:port with its IP address.
func (y *yarnCluster) resolve(address string) string {
	for _, m := range y.machines {
		if port, ok := strings.CutPrefix(address, m.Name+":"); ok {
			return m.Address + ":" + port
		}
	}
	return address
}
