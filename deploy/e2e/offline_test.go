package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/e2e/hosts"
	"muster/isolate/isolatetest"
	"muster/isolate/isolatetest/registry"
)

// newShopCompany creates a cloud VM, which is the only voter, and a shop with two machines behind one NAT.
func newShopCompany(t *testing.T, shopArgs ...string) (c *company, till, store *location) {
	t.Helper()
	const gateway = "192.168.1.1"
	dir := t.TempDir()
	noError(t, hosts.Bridge("wan", internetGateway+"/24"))
	h, err := hosts.RouterFor(dir, "shop-nat", "198.18.0.3/24", "wan", gateway+"/24")
	router := keep(t, h, err, dir)
	noError(t, router.SetGateway(internetGateway))
	cloud := &location{machine: unplugged(t, dir, "cloud", "198.18.0.1"), gateway: internetGateway}
	till = &location{machine: unplugged(t, dir, "till", "192.168.1.10"), gateway: gateway, router: router}
	store = &location{machine: unplugged(t, dir, "store", "192.168.1.11"), gateway: gateway, router: router}
	c = &company{t: t, cloud: cloud, all: []*location{cloud, till, store}}
	var founded struct{ Token string }
	for _, l := range c.all {
		l.boot()
		t.Cleanup(l.shutDown)
		if l == cloud {
			parse(t, l.runLocal("init", "-o", "json"), &founded)
			l.args = []string{"--agent-reregister-timeout", "10s"} // the default would only make the test longer
		} else {
			l.runLocal("join", founded.Token)
			l.args = append([]string{"--role", "worker"}, shopArgs...)
		}
		l.begin(l.args...)
	}
	c.settle()
	return c, till, store
}

// crashPeer kills the processes of the peer whose task ID starts with id.
func crashPeer(t *testing.T, id string) {
	t.Helper()
	processes, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	killed := false
	for _, p := range processes {
		environment, _ := os.ReadFile(filepath.Join(p, "environ")) // the process may have exited
		if strings.HasPrefix(arguments(p), "perl") && strings.Contains(string(environment), "MESOS_TASK_ID="+id) {
			pid, err := strconv.Atoi(filepath.Base(p))
			noError(t, err)
			killed = syscall.Kill(pid, syscall.SIGKILL) == nil || killed
		}
	}
	if !killed {
		t.Fatalf("found no process of task %s", id)
	}
}

// awaitInJournal waits until the agent has recorded n restarts with the given cause. A task can respond before that.
func (l *location) awaitInJournal(cause string, n int) {
	l.t.Helper()
	await(l.t, l.name+" to record its restarts", func() bool {
		journal, err := os.ReadFile(filepath.Join(l.dir, "agent", "checkpoint", "journal"))
		noError(l.t, err)
		return strings.Count(string(journal), cause) >= n
	})
}

// A shop is cut off, its processes crash, and its machines lose power. It keeps working, and nothing is restarted when
// the link returns.
func TestShopKeepsWorkingOffline_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	archives := t.TempDir()
	archive := filepath.Join(archives, "idle:1.tar")
	tag, err := name.NewTag("idle:1")
	noError(t, err)
	noError(t, tarball.WriteToFile(archive, tag, registry.LookImage(t, v1.Config{Cmd: []string{"/look", "sleep"}})))
	c, till, store := newShopCompany(t, "--docker-registry", archives)
	web, db := till.containerPeer(), store.containerPeer()
	// The database reports the marker in its volume and the number of its starts as its version.
	db.fields = object{
		"cmd": `test -s data/mark || cat /proc/sys/kernel/random/uuid >data/mark; echo >>data/starts
			VERSION=$(cat data/mark)/$(wc -l <data/starts) exec perl -e "$PROGRAM"`,
		"container": object{
			"type": "MESOS", "portMappings": db.definition("1")["container"].(object)["portMappings"],
			"volumes": []object{{"containerPath": "data", "mode": "RW", "persistent": object{"size": 16}}},
		},
	}
	// The web app runs a fetched file, whose server is gone when the app restarts.
	files := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, peerProgram) // a failure shows in the task
	}))
	noError(t, files.Listener.Close())
	files.Listener, err = net.Listen("tcp", internetGateway+":0")
	noError(t, err)
	files.Start()
	defer files.Close()
	web.fields = object{"cmd": "exec perl peer.pl", "fetch": []object{{"uri": files.URL + "/peer.pl"}}}
	c.deploy("1", web, db)
	files.Close()
	pod := peer{name: "pod", port: 8080}
	noError(t, c.runService(object{
		"id": pod.id(), "networks": []object{{"mode": "container", "name": "muster"}},
		"environment": object{"PROGRAM": peerProgram, "VERSION": "1", "LISTEN": "8080"},
		"containers": []object{{
			"name": "main", "resources": object{"cpus": 0.05, "mem": 64},
			"exec":      object{"command": object{"shell": `exec perl -e "$PROGRAM"`}},
			"endpoints": []object{{"name": "http", "containerPort": pod.port}},
		}},
		"scheduling": object{"placement": object{
			"constraints": []object{{"fieldName": "hostname", "operator": "IS", "value": store.name}},
		}},
	}))

	// This service always pulls its image, whose source is gone when it restarts.
	idle := peer{name: "idle"}
	noError(t, c.runService(object{
		"id": idle.id(), "cpus": 0.05, "mem": 64, "constraints": [][]string{{"hostname", "IS", till.name}},
		"container": object{"type": "DOCKER", "docker": object{"image": "idle:1", "forcePullImage": true}},
	}))
	noError(t, os.Remove(archive))

	first, err := web.reach(db.shortName())
	noError(t, err)
	mark, _, _ := strings.Cut(first.version, "/")
	awaitStart := func(n int, since time.Time) {
		t.Helper()
		r, err := retry(t, fmt.Sprint("start ", n, " of the database"), func() (response, error) {
			// A connection that is attempted while the container's network is being set up can hang for ten seconds.
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			conn, err := till.daemon.Dial(ctx, "tcp", fmt.Sprint("127.0.0.1:", web.hostPort))
			if err != nil {
				return response{}, err
			}
			noError(t, conn.Close())
			r, err := web.fetch(db.shortName(), attemptTimeout)
			if want := fmt.Sprint(mark, "/", n); err == nil && r.version != want {
				err = fmt.Errorf("got version %s, want %s", r.version, want)
			}
			return r, err
		})
		noError(t, err)
		t.Logf("start %d: the app answered after %v", n, time.Since(since).Round(100*time.Millisecond))
		_, err = web.reach(pod.shortName())
		noError(t, err)
		t.Logf("start %d: the pod answered after %v", n, time.Since(since).Round(100*time.Millisecond))
		if r.clientAddress != first.clientAddress {
			t.Errorf("the web app's address changed from %s to %s", first.clientAddress, r.clientAddress)
		}
	}
	type task struct {
		ID, State       string
		OfflineRestarts int
	}
	tasksOf := func(p peer) []task {
		var shown struct{ Tasks []task }
		out, err := c.cloud.muster("service", "show", p.id(), "-o", "json")
		noError(t, err)
		parse(t, out, &shown)
		return shown.Tasks
	}
	launched := map[string]string{}
	for _, p := range []peer{web, db, pod} {
		launched[p.name] = tasksOf(p)[0].ID
	}
	idleTask := tasksOf(idle)[0].ID
	awaitStart(1, time.Now())

	shop := []netip.Addr{netip.MustParseAddr("198.18.0.3")}
	noError(t, c.cloud.Partition(shop, shop))
	for _, id := range launched {
		crashPeer(t, id)
	}
	awaitStart(2, time.Now())
	till.awaitInJournal("signal SIGKILL", 1)
	store.awaitInJournal("signal SIGKILL", 2)

	for _, l := range []*location{till, store} {
		l.kill()
		noError(t, l.PowerOff())
	}
	booted := time.Now()
	for _, l := range []*location{till, store} {
		l.boot()
		l.startDaemon(l.args...)
	}
	awaitStart(3, booted)
	for _, target := range db.names() {
		_, err := web.reach(target)
		noError(t, err)
	}

	till.awaitInJournal("machine was restarted", 2)
	for _, p := range []peer{web, db, pod} {
		await(t, p.name+" to be unreachable", func() bool {
			return slices.ContainsFunc(tasksOf(p), func(t task) bool { return t.State == "TASK_UNREACHABLE" })
		})
	}
	noError(t, c.cloud.Partition(nil, nil))
	c.settle()
	for _, p := range []peer{web, db, pod} {
		want := []task{{launched[p.name], "TASK_RUNNING", 2}}
		await(t, fmt.Sprint(p.name, " to have the tasks ", want), func() bool { return slices.Equal(tasksOf(p), want) })
	}
	await(t, "the restart of the service with an image", func() bool {
		return slices.Equal(tasksOf(idle), []task{{idleTask, "TASK_RUNNING", 1}})
	})
	awaitStart(3, time.Now())
}
