package e2e

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/deploy/e2e/cluster"
	"muster/isolate/isolatetest"
)

// application is the Compose project in testdata/application, on the sites of a company.
type application struct {
	*company
	dir string

	mu           sync.Mutex
	lastOrder    int
	acknowledged []string // IDs of the orders whose insertion was acknowledged
}

// A team deploys a web app, PostgreSQL, a log shipper and a nightly job from one Compose file, and then operates them.
// A client inserts rows throughout. The test is not parallel, because autoscaling needs spare CPU time.
func TestApplicationLifecycle_Long(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	a := &application{company: newCompany(t), dir: t.TempDir()}
	noError(t, os.CopyFS(a.dir, os.DirFS("testdata/application")))
	a.write("password", "first")
	a.write(".env", "VERSION=v1\nDB_CPUS=0.1\nDB_MEMORY=128m\nDB_SIZE=100m\n")
	a.cloud.must("image", "push", postgresImage(t))
	a.up()
	stopOrders := a.repeat(a.placeOrder, 300*time.Millisecond)
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"ship logs", a.shipLogs}, {"run the nightly job", a.runReport}, {"rotate the secret", a.rotateSecret},
		{"release a canary", a.releaseCanary}, {"scale under load", a.scaleUnderLoad},
		{"grow the database", a.growDatabase}, {"move the database", a.moveDatabase},
	} {
		began := time.Now()
		step.run()
		t.Logf("%s: %v; %d orders are intact", step.name, time.Since(began).Round(time.Second), a.checkOrders())
	}
	stopOrders()
	a.restoreBackup()
	stopOrders = a.repeat(a.placeOrder, 300*time.Millisecond)
	t.Logf("restore a backup: %d orders are intact", a.checkOrders())
	stopOrders()
	a.compose("down", "--volumes")
}

func (a *application) write(name, text string) {
	noError(a.t, os.WriteFile(filepath.Join(a.dir, name), []byte(text), 0o644))
}

func (a *application) compose(args ...string) string {
	a.t.Helper()
	return string(a.cloud.must(append([]string{"compose", "-f", filepath.Join(a.dir, "compose.yaml")}, args...)...))
}

// up replaces texts in the file .env, given as pairs of old and new, and deploys the project.
func (a *application) up(changes ...string) {
	a.t.Helper()
	env, err := os.ReadFile(filepath.Join(a.dir, ".env"))
	noError(a.t, err)
	a.write(".env", strings.NewReplacer(changes...).Replace(string(env)))
	a.compose("up")
}

// get calls a script of the web app through the cloud VM's published port.
func (a *application) get(script, query string) (string, error) {
	address := fmt.Sprintf("http://%s:8080/cgi-bin/%s?%s", a.cloud.address, script, url.QueryEscape(query))
	return getBody((&net.Dialer{Timeout: attemptTimeout}).DialContext, address, "")
}

// query runs an SQL statement that can be repeated.
func (a *application) query(statement string) (result string) {
	a.t.Helper()
	_, err := retry(a.t, statement, func() (r response, err error) {
		result, err = a.get("sql", statement)
		return r, err
	})
	noError(a.t, err)
	return result
}

// repeat calls a function in the background until stop is called.
func (a *application) repeat(f func(), pause time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(a.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for cluster.Pause(ctx, pause) == nil {
			f()
		}
	})
	stop = func() { cancel(); running.Wait() }
	a.t.Cleanup(stop)
	return stop
}

func (a *application) placeOrder() {
	a.lastOrder++
	if _, err := a.get("sql", fmt.Sprintf("insert into orders values (%d)", a.lastOrder)); err == nil {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.acknowledged = append(a.acknowledged, fmt.Sprint(a.lastOrder))
	}
}

func (a *application) orders() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.acknowledged)
}

// checkOrders waits for a new order, and checks that the database has all acknowledged ones. It returns their number.
func (a *application) checkOrders() int {
	a.t.Helper()
	before := len(a.orders())
	awaitFor(a.t, 2*testTimeout, "a new order", func() bool { return len(a.orders()) > before })
	acknowledged := a.orders()
	stored := strings.Fields(a.query("select id from orders"))
	for _, id := range acknowledged {
		if !slices.Contains(stored, id) {
			a.t.Fatalf("the acknowledged order %s is lost; the database has %v", id, stored)
		}
	}
	return len(acknowledged)
}

func (a *application) instances(service string) int {
	var reply struct{ App struct{ TasksRunning int } }
	_ = a.cloud.daemon.GetJSON(a.t.Context(), "/v2/apps/shop/"+service, &reply) // a failure counts as no instances
	return reply.App.TasksRunning
}

func (a *application) shipLogs() {
	await(a.t, "a shipper on every node", func() bool { return a.instances("shipper") == len(a.all) })
	await(a.t, "a log line in the database", func() bool {
		_, err := a.get("log", "hello")
		return err == nil && strings.Contains(a.query("select line from logs"), "hello")
	})
}

func (a *application) runReport() {
	a.cloud.must("job", "start", "shop.report")
	await(a.t, "the report", func() bool { return a.query("select count(*) from reports where orders > 0") != "0" })
}

// awaitVersions waits until a series of requests gets exactly the given responses, which must be sorted.
func (a *application) awaitVersions(want ...string) {
	a.t.Helper()
	await(a.t, fmt.Sprintf("the responses %q", want), func() bool {
		var got []string
		for range 30 {
			body, _ := a.get("version", "") // a failure yields a response that is not wanted
			got = append(got, body)
		}
		slices.Sort(got)
		return slices.Equal(slices.Compact(got), want)
	})
}

func (a *application) rotateSecret() {
	a.write("password", "second")
	a.up()
	a.cloud.must("service", "promote", "shop/web")
	a.awaitVersions("v1 second")
}

func (a *application) releaseCanary() {
	a.up("v1", "v2")
	a.awaitVersions("v1 second", "v2 second")
	a.cloud.must("service", "promote", "shop/web")
	a.awaitVersions("v2 second")
}

func (a *application) scaleUnderLoad() {
	work := func() { _, _ = a.get("work", "") } // only the CPU usage matters
	defer a.repeat(work, 0)()
	defer a.repeat(work, 0)()
	awaitFor(a.t, 3*testTimeout, "a third web instance", func() bool { return a.instances("web") == 3 })
}

func (a *application) growDatabase() {
	before := a.databaseHost()
	a.up("0.1", "0.2", "128m", "256m", "100m", "200m")
	volumes := string(a.cloud.must("service", "volumes"))
	if !strings.Contains(volumes, "200 MiB") || a.databaseHost() != before {
		a.t.Fatalf("want a volume of 200 MiB on %s:\n%s", before, volumes)
	}
	await(a.t, "a database task with more CPUs and memory", func() bool {
		return strings.Contains(string(a.cloud.must("tasks")), "cpus:0.2 mem:256")
	})
}

func (a *application) databaseHost() string {
	a.t.Helper()
	var volumes []serviceVolume
	parse(a.t, a.cloud.must("service", "volumes", "-o", "json"), &volumes)
	at := slices.IndexFunc(volumes, func(v serviceVolume) bool { return v.State == "in use" })
	if at < 0 {
		a.t.Fatalf("no volume is in use: %+v", volumes)
	}
	return volumes[at].Host
}

func (a *application) moveDatabase() {
	target := a.office.name
	if a.databaseHost() == target {
		target = a.shopA.name
	}
	a.runWithKills("service", "move", "shop/db", "--to", target)
	a.checkOrders()
	if host := a.databaseHost(); host != target {
		a.t.Fatalf("the database is on %s, want %s", host, target)
	}
	a.cloud.must("service", "move", "shop/db", "--confirm")
}

func (a *application) restoreBackup() {
	file := filepath.Join(a.t.TempDir(), "db.tar.zst")
	a.cloud.must("volume", "backup", "shop/db", file)
	a.query("delete from orders")
	a.runWithKills("volume", "restore", "shop/db", file)
	await(a.t, "the restored rows", func() bool { return a.query("select count(*) from orders") != "0" })
	a.cloud.must("volume", "restore", "shop/db", "--confirm")
}

// runWithKills runs a command that starts a move or a restore. Whenever it sees a new phase, it kills the command and
// all daemons. A phase can be too short to be seen; TestMoveSurvivesKills_Long holds the short ones open.
func (a *application) runWithKills(args ...string) {
	a.t.Helper()
	command, killedIn := a.cloud.startCommand(args...), []string{}
	defer func() {
		a.t.Logf("%s: killed everything in the phases %v\n%s", args[1], killedIn, command.err.String())
	}()
	uploading := true
	for deadline := time.Now().Add(5 * testTimeout); !slices.Contains(killedIn, "switched"); {
		if time.Now().After(deadline) {
			a.t.Fatalf("timed out:\n%s", a.cloud.must("service", "show", "shop/db"))
		}
		noError(a.t, cluster.Pause(a.t.Context(), 2*time.Millisecond))
		var all struct {
			Moves []struct {
				Phase, Error string
				AwaitsUpload bool
			}
		}
		if a.cloud.daemon.GetJSON(a.t.Context(), "/v2/moves", &all) != nil || len(all.Moves) == 0 {
			continue
		}
		switch move := all.Moves[0]; {
		case move.Phase == "failed":
			a.t.Fatalf("%v failed: %s", args, move.Error)
		case !slices.Contains(killedIn, move.Phase):
			killedIn, uploading = append(killedIn, move.Phase), false
			_ = command.cmd.Process.Kill() // it may have exited
			for _, l := range a.all {
				l.kill()
			}
			for _, l := range a.all {
				l.startDaemon(l.args...)
			}
		case move.AwaitsUpload && !uploading:
			command, uploading = a.cloud.startCommand(args...), true
		}
	}
	a.settle()
}
