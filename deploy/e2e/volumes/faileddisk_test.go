//go:build release

package volumes

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

// diskCluster has three voters, each on its own loop device. The leader's disk is the one that fails.
type diskCluster struct {
	t             *testing.T
	victim, other *e2e.Machine
	disk          *testbed.LoopDisk
}

func newDiskCluster(t *testing.T) *diskCluster {
	e2e.NoError(t, hosts.Bridge("wan", e2e.InternetGateway+"/24"))
	var all []*e2e.Machine
	disks := map[*e2e.Machine]*testbed.LoopDisk{}
	for i := range 3 {
		m := e2e.NewMachine(t, t.TempDir(), fmt.Sprint("node", i), fmt.Sprint("198.18.0.", i+1))
		disk, err := testbed.MountLoopDisk(m.Node.Dir)
		e2e.NoError(t, err)
		t.Cleanup(func() { e2e.NoError(t, disk.Close()) })
		e2e.NoError(t, m.Boot(m.Node.Dir))
		all, disks[m], m.Args = append(all, m), disk, []string{"--ingress"}
	}
	e2e.FormCluster(t, all)
	leader := e2e.AwaitLeader(t, all)
	return &diskCluster{t, leader, e2e.AllBut(all, leader)[0], disks[leader]}
}

// deploy starts a service with one instance on each node.
func (c *diskCluster) deploy(id, fields string) {
	path := filepath.Join(c.t.TempDir(), "service.yaml")
	text := fmt.Sprintf("{id: /%s, instances: 3, cpus: 0.1, mem: 64, %s}", id, fields)
	e2e.NoError(c.t, os.WriteFile(path, []byte(text), 0o644))
	c.other.CLI("service", "run", path)
	if c.taskOnVictim(id) == "" {
		c.t.Fatalf("%s has no instance on %s", id, c.victim.Name)
	}
}

func (c *diskCluster) taskOnVictim(service string) string {
	for _, i := range c.other.Node.Service(service).Tasks {
		if i.Host == c.victim.Name && i.State == "TASK_RUNNING" {
			return i.ID
		}
	}
	return ""
}

func (c *diskCluster) killOnVictim(service string) {
	var usage struct {
		Tasks []struct {
			ID  string `json:"task_id"`
			PID int
		}
	}
	e2e.NoError(c.t, c.victim.Node.GetJSON(c.t.Context(), "/muster/v1/usage", &usage))
	id := c.taskOnVictim(service)
	for _, task := range usage.Tasks {
		if task.ID == id && task.PID > 0 {
			e2e.NoError(c.t, syscall.Kill(task.PID, syscall.SIGKILL))
			return
		}
	}
	c.t.Fatalf("no process of %s in %v", service, usage)
}

func (c *diskCluster) await(what string, ok func() bool) {
	c.t.Helper()
	began := time.Now()
	e2e.AwaitFor(c.t, 4*time.Minute, what, ok)
	c.t.Logf("waited %v for %s", time.Since(began).Round(time.Second/10), what)
}

func (c *diskCluster) awaitProblem(kind string, present bool) {
	c.t.Helper()
	c.await(fmt.Sprint(kind, " to be ", present), func() bool {
		var list any
		err := c.other.Node.GetJSON(c.t.Context(), "/muster/v1/problems", &list)
		return err == nil && strings.Contains(fmt.Sprint(list), "kind:"+kind) == present
	})
}

func (c *diskCluster) awaitEvacuation(service string) {
	c.t.Helper()
	c.await(service+" to leave", func() bool {
		tasks := c.other.Node.Service(service).Tasks
		return len(tasks) == 3 && !slices.ContainsFunc(tasks, func(i e2e.Instance) bool {
			return i.Host == c.victim.Name || i.State != "TASK_RUNNING"
		})
	})
}

// abort makes the victim's disk read-only. A purge then stops all processes, but fails to delete their files.
func (c *diskCluster) abort() {
	e2e.NoError(c.t, c.disk.Abort())
	c.t.Cleanup(func() {
		if err := c.victim.Node.Purge(); c.t.Failed() {
			c.t.Logf("purge: %v", err)
		}
		c.victim.Node.Process = nil
	})
}

// addWebhook returns whether the webhook has received a text.
func (c *diskCluster) addWebhook(text string) *atomic.Bool {
	var received atomic.Bool
	l, err := net.Listen("tcp", e2e.InternetGateway+":0")
	e2e.NoError(c.t, err)
	c.t.Cleanup(func() { l.Close() })
	go http.Serve(l, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil && strings.Contains(string(body), text) {
			received.Store(true)
		}
	}))
	c.other.CLI("cluster", "webhook", "set", "ops", "http://"+l.Addr().String())
	return &received
}

// expectRecovery sends requests for 15 seconds. Only those of the first 10 may fail.
func expectRecovery(t *testing.T, client *http.Client, url string) {
	var sent, failed int
	var last time.Duration
	client.Timeout = time.Second
	for began, tick := time.Now(), time.Tick(time.Second/10); time.Since(began) < 15*time.Second; <-tick {
		sent++
		if at := time.Since(began); e2e.BodyOrError(client.Get(url)) != "ok" {
			failed, last = failed+1, at
		}
	}
	if t.Logf("%s: %d of %d requests failed, the last after %v", url, failed, sent, last); last > 10*time.Second {
		t.Fail()
	}
}

func TestClusterOutlivesReadOnlyDisk(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c := newDiskCluster(t)
	c.deploy("web", `cmd: "printf ok >index.html; exec python3 -m http.server 80 2>/dev/null", expose: [{host: shop.test}],
  networks: [{mode: container, name: muster}], container: {portMappings: [{containerPort: 80}]}`)
	c.deploy("idle", "cmd: exec sleep 1000")
	c.deploy("db", `cmd: "test -f data/id || echo $MESOS_TASK_ID >data/id; sync data/id; exec sleep 1000",
  container: {volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}`)
	notified, db := c.addWebhook("disk_failed"), c.taskOnVictim("db")
	clients := map[string]*http.Client{
		"http://web.muster":         e2e.ClientByName(t, c.other),
		"http://web.muster/?victim": e2e.ClientByName(t, c.victim),
		"http://web.marathon.mesos": e2e.ClientByName(t, c.other), // resolves to the instances
		"http://shop.test":          e2e.IngressClient(t, c.other, nil),
		"http://shop.test/?victim":  e2e.IngressClient(t, c.victim, nil),
	}
	for url, client := range clients {
		e2e.AwaitBody(t, client, url, "ok")
	}
	c.abort()
	c.killOnVictim("web")
	var load sync.WaitGroup
	for url, client := range clients {
		load.Go(func() { expectRecovery(t, client, url) })
	}
	load.Wait()
	c.await("the webhook", notified.Load)
	c.awaitEvacuation("web")
	c.awaitEvacuation("idle")

	c.victim.Node.RestartWith(c.victim.Args...)
	c.await("the restarted daemon", func() bool {
		var report struct {
			Failure string `json:"disk_failure"`
		}
		return c.victim.Node.GetJSON(t.Context(), "/muster/v1/problems/report", &report) == nil && report.Failure != ""
	})
	c.awaitProblem("disk_failed", true)
	e2e.AwaitBody(t, clients["http://shop.test/?victim"], "http://shop.test", "ok")
	if now := c.taskOnVictim("db"); now != db {
		t.Fatalf("the instance with a volume is %q, want %q", now, db)
	}

	t.Logf("%s", c.other.CLI("node", "drain", c.victim.Name, "--move-volumes"))
	c.awaitEvacuation("db")
	if !slices.ContainsFunc(c.other.Node.Service("db").Tasks, func(i e2e.Instance) bool {
		return strings.TrimSpace(string(c.other.CLI("task", "exec", i.ID, "--", "cat", "data/id"))) == db
	}) {
		t.Error("no instance has the data from the failed disk")
	}
}

func TestNodeRecoversFromStalledAndFullDisk(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c := newDiskCluster(t)
	c.deploy("checked", `cmd: exec sleep 1000, healthChecks: [{protocol: COMMAND, command: {value: "true"},
  intervalSeconds: 4, timeoutSeconds: 3, delaySeconds: 0, maxConsecutiveFailures: 1}]`)
	whileFrozen := func(do func()) {
		e2e.NoError(t, c.disk.Freeze())
		defer func() { e2e.NoError(t, c.disk.Thaw()) }()
		do()
	}
	task, tick := c.taskOnVictim("checked"), time.Tick(time.Second)
	staysHealthy := func(seconds int) {
		for range seconds {
			if <-tick; c.taskOnVictim("checked") != task || c.other.Node.Service("checked").Healthy != 3 {
				t.Fatalf("a short stall has affected the service: %+v", c.other.Node.Service("checked"))
			}
		}
	}
	for range 4 {
		whileFrozen(func() { staysHealthy(7) })
		staysHealthy(1)
	}
	whileFrozen(func() {
		began := time.Now()
		if c.awaitProblem("disk_failed", true); time.Since(began) < 2*time.Minute {
			t.Errorf("a stall of %v is reported as a failed disk", time.Since(began))
		}
		c.awaitEvacuation("checked")
	})
	c.awaitProblem("disk_failed", false)
	c.awaitProblem("node_unhealthy", false)
	c.deploy("later", "cmd: exec sleep 1000, constraints: [[hostname, UNIQUE]]")

	ballast, err := os.Create(filepath.Join(c.victim.Node.Dir, "ballast"))
	e2e.NoError(t, err)
	defer ballast.Close()
	var fs syscall.Statfs_t
	e2e.NoError(t, syscall.Statfs(ballast.Name(), &fs))
	e2e.NoError(t, syscall.Fallocate(int(ballast.Fd()), 0, 0, int64(fs.Bavail-fs.Blocks*3/100)*fs.Bsize))
	c.awaitProblem("disk_nearly_full", true)
	if syscall.Fallocate(int(ballast.Fd()), 0, 0, 4<<30) == nil {
		t.Fatal("the disk is not full")
	}
	c.killOnVictim("later")
	c.await("the exit", func() bool { return len(c.other.Node.Service("later").Tasks) == 2 })
	e2e.NoError(t, ballast.Truncate(0))
	c.awaitProblem("disk_nearly_full", false)
}
