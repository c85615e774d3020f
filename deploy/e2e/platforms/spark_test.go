//go:build spark

package platforms

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest/registry"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// Executors follow the backlog, use their role's reservation, and are preempted without failing the job.
func TestSpark4ScalesAndSurvivesPreemption(t *testing.T) {
	d := sparkCluster(t, 1, "cpus:2;mem:4096", "--reclaim", "--reclaim-grace-period", "2s").AwaitLeader()
	root := e2e.Caller{Node: d}
	root.Must("role", "reserve", d.Name, "analytics", "cpus:0.3")
	app := submitSpark(t, &sparkApp{master: d.API(), token: d.Token, command: "echo $MESOS_ALLOCATION_ROLE", conf: []string{
		"spark.muster.role=analytics", "spark.dynamicAllocation.enabled=true",
		"spark.dynamicAllocation.executorIdleTimeout=5s", "spark.dynamicAllocation.shuffleTracking.timeout=5s",
	}})
	app.awaitOutput("task started: analytics", 2)

	root.Must("role", "quota", "set", "web", "--guarantee", "cpus:0.5")
	root.Must("run", "--role", "web", "--cpus", "0.5", "--", "true")
	app.awaitOutput("Lost executor", 1)
	root.Must("role", "quota", "rm", "web")
	app.awaitOutput("task started", 3)
	app.release()
	app.checkResult()
	awaitMetricValue(t, d, "master/cpus_used", 0)
	app.stop()
	awaitNoFrameworks(t, d)
}

// The driver knows only the leader's address. It finds other nodes when the leader dies and when its next node hangs.
func TestSpark4ReconnectsThroughAnyNode(t *testing.T) {
	c := sparkCluster(t, 3, "cpus:1;mem:1024")
	leader := c.AwaitLeader()
	app := submitSpark(t, &sparkApp{master: leader.API(), token: leader.Token})
	app.awaitOutput("task started", 2)
	const subscribed = "Subscribed to muster through "
	leader.Kill()
	app.awaitOutput(subscribed, 2)
	leader.MustStart()
	c.AwaitLeader()

	sessions := strings.Split(app.output(), subscribed)
	var connected *e2e.Node
	for _, d := range c.Nodes {
		if strings.HasPrefix(sessions[len(sessions)-1], d.API()) {
			connected = d
		}
	}
	e2e.NoError(t, connected.Signal(syscall.SIGSTOP))
	app.awaitOutput(subscribed, len(sessions))
	e2e.NoError(t, connected.Signal(syscall.SIGCONT))
	c.AwaitLeader()
	if strings.Contains(app.output(), "Lost executor") {
		t.Error("an executor was lost although only daemons failed")
	}

	leader.CLI("task", "stop", "gated-1", "--api", leader.API())
	app.awaitOutput("task started", 3)
	app.release()
	app.checkResult()
	app.stop()
	awaitNoFrameworks(t, c.AwaitLeader())
}

// Only reconciliation can reveal that the first executor was never launched.
func TestSpark4ReconcilesALostLaunch(t *testing.T) {
	d := sparkCluster(t, 1, "cpus:1;mem:1024").AwaitLeader()
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: d.API()})
	var dropped atomic.Bool
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil || bytes.Contains(body, []byte(`"ACCEPT"`)) && !dropped.Swap(true) {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	app := submitSpark(t, &sparkApp{master: proxy.Listener.Addr().String(), token: d.Token, conf: []string{"spark.executor.instances=1"}})
	app.awaitOutput("Launching executor 2", 1)
	app.release()
	app.checkResult()
	app.stop()
}

// The image contains no programs. It gets Java, Python and Spark from the host through volumes.
func TestSpark4RunsAnImageWithATokenOverTLS(t *testing.T) {
	shared, _ := filepath.Glob("/etc/java*") // the pattern is valid
	shared = append(shared, "/usr", "/etc/alternatives")
	home := sparkHome(t)
	volumes := home + ":/opt/spark:ro"
	for _, dir := range shared {
		volumes += fmt.Sprintf(",%s:%[1]s:ro", dir)
	}
	d := sparkCluster(t, 1, "cpus:1;mem:1024", "--host-path-volumes", strings.Join(append(shared, home), ",")).AwaitLeader()
	root := e2e.Caller{Node: d}
	files := []registry.File{
		{Name: "marker", Body: "image,"},
		{Name: "etc/passwd", Body: "root:x:0:0::/:/bin/sh\nspark:x:185:185::/:/bin/sh\n"},
	}
	for _, dir := range []string{"bin", "lib", "lib64"} {
		files = append(files, registry.File{Name: dir, Link: "usr/" + dir, Type: tar.TypeSymlink})
	}
	config := v1.Config{Entrypoint: []string{"/missing"}, WorkingDir: "/etc"}
	image := registry.Image(t, config, registry.Layer(t, files...))
	archive := filepath.Join(t.TempDir(), "image.tar")
	e2e.NoError(t, tarball.WriteToFile(archive, name.MustParseReference("registry.invalid/spark"), image))
	root.Must("image", "push", archive)
	ca := tempFileWith(t, root.Must("cluster", "ca", "export"))
	user := d.As(root.Must("user", "add", "etl", "--role", "deployer"))
	user.AwaitStatus(http.StatusOK)

	app := submitSpark(t, &sparkApp{
		master: d.API(), env: []string{"MUSTER_TOKEN=" + user.UserToken, "MUSTER_CA=" + ca},
		command: `cat /marker; echo "$(id -un),$(ls gated.py),$GREETING"`,
		conf: []string{
			"spark.muster.executor.image=registry.invalid/spark", "spark.muster.executor.volumes=" + volumes,
			"spark.muster.executor.uris=" + serveDirectory(t, "../java") + "/gated.py", "spark.muster.user=spark",
			"spark.executorEnv.GREETING=it's $me", `spark.executor.extraJavaOptions=-Dquoted='a "b" \'`,
			"spark.authenticate=true", "spark.authenticate.secret=rpc-secret", "spark.cores.max=1",
		},
	})
	app.awaitOutput("task started: image,spark,gated.py,it's $me", 1)
	app.release()
	app.checkResult()
	app.stop()
}

// The driver works through a confined worker, but takes its token there only if spark.master names that node.
func TestSpark4InSecuredCluster(t *testing.T) {
	c := e2e.StartClusterWith(t, testbed.Config{
		Nodes: 2, Workers: 1, Resources: "cpus:1;mem:1024", Args: []string{"--cluster-network", "off"},
	})
	voter, worker := c.Nodes[0], c.Nodes[1]
	c.TLSClient(voter)
	c.TLSClient(worker)
	env := []string{"MUSTER_TOKEN=" + c.AdminToken, "MUSTER_CA=" + tempFileWith(t, c.CA)}
	app := submitSpark(t, &sparkApp{master: worker.API(), env: env})
	app.release()
	app.checkResult()
	app.stop()

	app = submitSpark(t, &sparkApp{master: voter.API(), env: env})
	app.awaitOutput("Subscribed to muster", 1)
	voter.Kill()
	app.awaitOutput("Failed to subscribe", 1)
	if strings.Contains(app.output(), worker.API()) {
		t.Errorf("the driver contacted the worker:\n%s", app.output())
	}
}

func TestSpark4LabelsBatchExecutors(t *testing.T) {
	d := sparkCluster(t, 1, "cpus:1;mem:2048").AwaitLeader()
	app := submitSpark(t, &sparkApp{master: d.API(), token: d.Token, conf: []string{"spark.muster.executor.cpuClass=batch"}})
	app.release()
	app.checkResult()
	if got := cpuClassOfFirstTask(t, d, "spark-"); got != tasklabel.BatchClass {
		t.Errorf("got the CPU class %q, want batch", got)
	}
	app.stop()
}

// cpuClassOfFirstTask returns the label of a task whose ID has a prefix.
func cpuClassOfFirstTask(t *testing.T, d *e2e.Node, prefix string) string {
	t.Helper()
	var list struct {
		Tasks []struct {
			ID     string
			Labels []*mesos.Label
		}
	}
	e2e.NoError(t, d.GetJSON(t.Context(), "/tasks", &list))
	for _, task := range list.Tasks {
		if strings.HasPrefix(task.ID, prefix) {
			return tasklabel.Value(&mesos.Labels{Labels: task.Labels}, tasklabel.CPUClass)
		}
	}
	t.Fatalf("no task's ID starts with %s", prefix)
	return ""
}

func TestSpark4UsesRevocableCPUs(t *testing.T) {
	d := sparkCluster(t, 1, "cpus:2;mem:2048;ports:[31000-31009]",
		"--oversubscription", "on", "--oversubscription-estimator", "fixed", "--oversubscription-fixed", "cpus:1.5",
		"--oversubscription-step", "1s", "--oversubscription-horizon", "10s", "--oversubscription-warm", "2s",
		"--oversubscribed-resources-interval", "1s", "--oversubscription-system-cpus", "0").AwaitLeader()
	_, err := e2e.Caller{Node: d}.Deploy(`{"id": "/idle", "cmd": "exec sleep 1000", "cpus": 2, "mem": 32}`)
	e2e.NoError(t, err)
	app := submitSpark(t, &sparkApp{master: d.API(), token: d.Token, conf: []string{
		"spark.muster.executor.revocable=true", "spark.muster.executor.cpuClass=batch",
	}})
	app.release()
	app.checkResult()
	awaitMetricValue(t, d, "master/cpus_revocable_used", 1)
	if got := cpuClassOfFirstTask(t, d, "spark-"); got != "" {
		t.Errorf("a revocable executor has the CPU class %q", got)
	}
	app.stop()
}

// The node requires a password, so the cases that get past the subscription also test that passwords work.
func TestSpark4ReportsErrors(t *testing.T) {
	t.Setenv("MUSTER_PRINCIPAL", "etl")
	t.Setenv("MUSTER_SECRET", "sesame")
	d := e2e.StartUnsecuredCluster(t, testbed.Config{Resources: "cpus:1;mem:1024"}).AwaitLeader()
	d.Kill()
	d.Args = append(d.Args, "--secrets", tempFileWith(t, "etl sesame\n"))
	d.MustStart()
	d.AwaitHealthy()
	otherCA := tempFileWith(t, string(e2e.WriteSelfSigned(t, filepath.Join(t.TempDir(), "other"), "other.invalid")))
	for want, app := range map[string]*sparkApp{
		"HTTP 401":                     {env: []string{"MUSTER_SECRET=wrong"}},
		"SSLHandshakeException":        {env: []string{"MUSTER_CA=" + otherCA}},
		"invalid spark.muster.rol 'a'": {conf: []string{"spark.muster.rol=a"}},
		"invalid role":                 {conf: []string{"spark.muster.role=-a"}},
		"expected service or batch":    {conf: []string{"spark.muster.executor.cpuClass=idle"}},
		"3 executors failed to start":  {conf: []string{"spark.muster.executor.home=/missing"}},
		"caused by one of the running tasks": {command: "pid=$$; until grep -qx java /proc/$pid/comm; " +
			"do pid=$(cut -d' ' -f4 /proc/$pid/stat); done; kill -9 $pid"},
	} {
		t.Run(want, func(t *testing.T) {
			app.master = d.API()
			submitSpark(t, app).awaitOutput(want, 1)
			e2e.Await(t, "Spark to exit", app.hasExited)
			if app.err == nil {
				t.Error("spark-submit exited with status 0")
			}
		})
	}
}

func sparkCluster(t *testing.T, nodes int, resources string, args ...string) *e2e.Cluster {
	t.Helper()
	return e2e.StartClusterWith(t, testbed.Config{Nodes: nodes, Resources: resources, Args: append(args, "--cluster-network", "off")})
}

func awaitMetricValue(t *testing.T, d *e2e.Node, metric string, want float64) {
	t.Helper()
	e2e.Await(t, fmt.Sprint(metric, " to be ", want), func() bool {
		got, err := d.Metric(t.Context(), metric)
		return err == nil && got == want
	})
}

func awaitNoFrameworks(t *testing.T, leader *e2e.Node) {
	t.Helper()
	awaitMetricValue(t, leader, "master/frameworks_connected", 0)
	awaitMetricValue(t, leader, "master/frameworks_disconnected", 0)
}

func tempFileWith(t *testing.T, content string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "file")
	e2e.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func serveDirectory(t *testing.T, dir string) (baseURL string) {
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(server.Close)
	return server.URL
}
