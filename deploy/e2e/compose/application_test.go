package compose

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// application is the Compose project in testdata/application, on the sites of a company.
type application struct {
	*e2e.Company
	dir      string
	deployer string // the token with which Compose commands run

	mu           sync.Mutex
	lastOrder    int
	acknowledged []string // IDs of the orders whose insertion was acknowledged
}

// A team deploys a web app, PostgreSQL, a log shipper and a nightly job from one Compose file, and then operates them.
// A client inserts rows throughout.
func TestApplicationLifecycle_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	a := &application{Company: e2e.StartCompany(t), dir: t.TempDir()}
	e2e.NoError(t, os.CopyFS(a.dir, os.DirFS("testdata/application")))
	a.write("password", "first")
	a.write(".env", "VERSION=v1\nDB_CPUS=0.1\nDB_MEMORY=128m\nDB_SIZE=100m\n")
	a.Cloud.CLI("image", "push", postgresImage(t))
	a.Cloud.CLI("group", "set", "/shop", "--cpus", "16", "--mem", "32768")
	a.deployer = strings.TrimSpace(string(a.Cloud.CLI("user", "add", "ann", "--role", "deployer", "--group", "/shop")))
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
	e2e.NoError(a.T, os.WriteFile(filepath.Join(a.dir, name), []byte(text), 0o644))
}

func (a *application) compose(args ...string) string {
	a.T.Helper()
	ctx, cancel := context.WithTimeout(a.T.Context(), 2*e2e.Timeout)
	defer cancel()
	cmd := exec.Command(e2e.Binary, append([]string{"compose", "-f", filepath.Join(a.dir, "compose.yaml")}, args...)...)
	cmd.Env = append(os.Environ(), "MUSTER_TOKEN="+a.deployer)

	out, err := testbed.Output(ctx, a.Cloud.Host, cmd)
	e2e.NoError(a.T, err)
	return string(out)
}

// up replaces texts in the file .env, given as pairs of old and new, and deploys the project.
func (a *application) up(changes ...string) {
	a.T.Helper()
	env, err := os.ReadFile(filepath.Join(a.dir, ".env"))
	e2e.NoError(a.T, err)
	a.write(".env", strings.NewReplacer(changes...).Replace(string(env)))
	a.compose("up")
}

// get calls a script of the web app through the cloud VM's published port.
func (a *application) get(script, query string) (string, error) {
	address := fmt.Sprintf("http://%s:8080/cgi-bin/%s?%s", a.Cloud.Address, script, url.QueryEscape(query))
	return e2e.GetBody((&net.Dialer{Timeout: e2e.AttemptTimeout}).DialContext, address, "")
}

// query runs an SQL statement that can be repeated.
func (a *application) query(statement string) (result string) {
	a.T.Helper()
	_, err := e2e.Retry(a.T, statement, func() (r any, err error) {
		result, err = a.get("sql", statement)
		return r, err
	})
	e2e.NoError(a.T, err)
	return result
}

// repeat calls a function in the background until stop is called.
func (a *application) repeat(f func(), pause time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(a.T.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for testbed.Pause(ctx, pause) == nil {
			f()
		}
	})
	stop = func() { cancel(); running.Wait() }
	a.T.Cleanup(stop)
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
	a.T.Helper()
	before := len(a.orders())
	e2e.AwaitFor(a.T, 2*e2e.Timeout, "a new order", func() bool { return len(a.orders()) > before })
	acknowledged := a.orders()
	stored := strings.Fields(a.query("select id from orders"))
	for _, id := range acknowledged {
		if !slices.Contains(stored, id) {
			a.T.Fatalf("the acknowledged order %s is lost; the database has %v", id, stored)
		}
	}
	return len(acknowledged)
}

func (a *application) instances(service string) int {
	var reply struct{ App struct{ TasksRunning int } }
	_ = a.Cloud.Node.GetJSON(a.T.Context(), "/v2/apps/shop/"+service, &reply) // a failure counts as no instances
	return reply.App.TasksRunning
}

func (a *application) shipLogs() {
	e2e.Await(a.T, "a shipper on every node", func() bool { return a.instances("shipper") == len(a.All) })
	e2e.Await(a.T, "a log line in the database", func() bool {
		_, err := a.get("log", "hello")
		return err == nil && strings.Contains(a.query("select line from logs"), "hello")
	})
}

func (a *application) runReport() {
	a.Cloud.CLI("job", "start", "shop.report")
	e2e.Await(a.T, "the report", func() bool { return a.query("select count(*) from reports where orders > 0") != "0" })
}

// awaitVersions waits until a series of requests gets exactly the given responses, which must be sorted.
func (a *application) awaitVersions(want ...string) {
	a.T.Helper()
	e2e.Await(a.T, fmt.Sprintf("the responses %q", want), func() bool {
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
	a.Cloud.CLI("service", "promote", "shop/web")
	a.awaitVersions("v1 second")
}

func (a *application) releaseCanary() {
	a.up("v1", "v2")
	a.awaitVersions("v1 second", "v2 second")
	a.Cloud.CLI("service", "promote", "shop/web")
	a.awaitVersions("v2 second")
}

func (a *application) scaleUnderLoad() {
	work := func() { _, _ = a.get("work", "") } // only the CPU usage matters
	defer a.repeat(work, 0)()
	defer a.repeat(work, 0)()
	file, err := os.ReadFile(filepath.Join(a.dir, "compose.yaml"))
	e2e.NoError(a.T, err)
	a.write("compose.yaml", strings.Replace(string(file), "max: 2", "max: 3", 1))
	a.up()
	defer func() { a.T.Logf("%s", a.Cloud.CLI("service", "show", "shop/web")) }() // has the measured usage
	e2e.AwaitFor(a.T, 3*e2e.Timeout, "a third web instance", func() bool { return a.instances("web") == 3 })
}

func (a *application) growDatabase() {
	before := a.databaseHost()
	a.up("0.1", "0.2", "128m", "256m", "100m", "200m")
	volumes := string(a.Cloud.CLI("service", "volumes"))
	if !strings.Contains(volumes, "200 MiB") || a.databaseHost() != before {
		a.T.Fatalf("want a volume of 200 MiB on %s:\n%s", before, volumes)
	}
	e2e.Await(a.T, "a database task with more CPUs and memory", func() bool {
		return strings.Contains(string(a.Cloud.CLI("task", "list")), "cpus:0.2 mem:256")
	})
}

func (a *application) databaseHost() string {
	a.T.Helper()
	var volumes []e2e.ServiceVolume
	e2e.ParseJSON(a.T, a.Cloud.CLI("service", "volumes", "-o", "json"), &volumes)
	at := slices.IndexFunc(volumes, func(v e2e.ServiceVolume) bool { return v.State == "in use" })
	if at < 0 {
		a.T.Fatalf("no volume is in use: %+v", volumes)
	}
	return volumes[at].Host
}

func (a *application) moveDatabase() {
	target := a.Office.Name
	if a.databaseHost() == target {
		target = a.ShopA.Name
	}
	a.runWithKills("service", "move", "shop/db", "--to", target)
	a.checkOrders()
	if host := a.databaseHost(); host != target {
		a.T.Fatalf("the database is on %s, want %s", host, target)
	}
	a.removeRetainedCopy()
}

func (a *application) removeRetainedCopy() {
	volumes := a.Cloud.CLI("service", "volumes", "shop/db", "-o", "json")
	a.Cloud.CLI("volume", "rm", e2e.OnlyCopy(a.T, volumes, "retained"))
}

func (a *application) restoreBackup() {
	file := filepath.Join(a.T.TempDir(), "db.tar.zst")
	a.Cloud.CLI("volume", "backup", "shop/db", file)
	a.query("delete from orders")
	a.runWithKills("volume", "restore", "shop/db", file)
	e2e.Await(a.T, "the restored rows", func() bool { return a.query("select count(*) from orders") != "0" })
	a.removeRetainedCopy()
}

// runWithKills runs a command that starts a move or a restore. Whenever it sees a new phase, it kills the command and
// all daemons. A phase can be too short to be seen; TestMoveSurvivesKills_Long holds the short ones open.
func (a *application) runWithKills(args ...string) {
	a.T.Helper()
	command, killedIn := a.Cloud.StartCLI(args...), []string{}
	defer func() {
		a.T.Logf("%s: killed everything in the phases %v\n%s", args[1], killedIn, command.Stderr.String())
	}()
	uploading := true
	for deadline := time.Now().Add(5 * e2e.Timeout); !slices.Contains(killedIn, "switched"); {
		if time.Now().After(deadline) {
			a.T.Fatalf("timed out:\n%s", a.Cloud.CLI("service", "show", "shop/db"))
		}
		e2e.NoError(a.T, testbed.Pause(a.T.Context(), 2*time.Millisecond))
		var all struct {
			Moves []struct {
				Phase, Error string
				AwaitsUpload bool
			}
		}
		if a.Cloud.Node.GetJSON(a.T.Context(), "/v2/moves", &all) != nil || len(all.Moves) == 0 {
			continue
		}
		switch move := all.Moves[0]; {
		case move.Phase == "failed":
			a.T.Fatalf("%v failed: %s", args, move.Error)
		case !slices.Contains(killedIn, move.Phase):
			killedIn, uploading = append(killedIn, move.Phase), false
			_ = command.Cmd.Process.Kill() // it may have exited
			for _, l := range a.All {
				l.Node.Kill()
			}
			for _, l := range a.All {
				l.StartDaemon(l.Args...)
			}
		case move.AwaitsUpload && !uploading:
			command, uploading = a.Cloud.StartCLI(args...), true
		}
	}
	a.AwaitLeader()
}
