package volumes

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/isolate/volume/csi/csitest"
	"muster/node/client"
	"muster/offers/mesos"
)

// csiPluginNode makes the test binary run as a CSI plugin. Its value is the plugin's node ID.
const csiPluginNode = "MUSTER_TEST_CSI_NODE"

func runCSIPlugin() error {
	return csitest.Serve(strings.TrimPrefix(os.Getenv("CSI_ENDPOINT"), "unix://"), "/storage", os.Getenv(csiPluginNode))
}

// csiCluster is a cluster of machines that can be rebooted, and that share a directory as their storage system.
type csiCluster struct {
	t       *testing.T
	all     []*e2e.Site
	storage string // mounted at /storage in plugins
}

func newCSICluster(t *testing.T, names ...string) *csiCluster {
	t.Helper()
	dir := t.TempDir()
	c := &csiCluster{t: t, storage: t.TempDir()}
	secrets := t.TempDir()
	e2e.NoError(t, os.WriteFile(filepath.Join(secrets, "san"), []byte("hunter2\n"), 0o600))
	args := []string{"--allow-privileged", "--host-path-volumes", c.storage, "--secret-dir", secrets}
	e2e.CreateInternet(t)
	var machines []*e2e.Machine
	for i, name := range names {
		l := &e2e.Site{Machine: e2e.NewUnpluggedMachine(t, dir, name, fmt.Sprintf("198.18.0.%d", i+1))}
		l.Args = args
		l.PowerOn()
		t.Cleanup(l.ShutDown)
		c.all, machines = append(c.all, l), append(machines, l.Machine)
	}
	e2e.FormCluster(t, machines, args...)
	e2e.AwaitLeader(t, machines)
	return c
}

func (c *csiCluster) apply(from *e2e.Site, definition string) {
	c.t.Helper()
	file := filepath.Join(c.t.TempDir(), "service.json")
	e2e.NoError(c.t, os.WriteFile(file, []byte(definition), 0o600))
	from.CLI("service", "run", "--wait=false", file)
}

// runPlugin runs a copy of a binary on every machine. The command finds it at /storage/plugin.
func (c *csiCluster) runPlugin(binary, command string) {
	c.t.Helper()
	e2e.NoError(c.t, exec.Command("cp", binary, filepath.Join(c.storage, "plugin")).Run())
	c.apply(c.all[0], fmt.Sprintf(`{"id": "/san", "mode": "global", "cpus": 0.1, "mem": 256, "cmd": %q,
		"csiPlugin": {"name": "san", "type": "both"},
		"container": {"volumes": [{"containerPath": "/storage", "hostPath": %q}]}}`, command, c.storage))
	e2e.Await(c.t, "healthy plugins", func() bool {
		return strings.Count(c.all[0].RunWithInput("", "volume", "csi", "plugins"), " healthy") == len(c.all)
	})
}

// writer returns a service that logs its starts and stops in the volume db.
func writer(version int, constraints string) string {
	const script = `trap 'echo stop $HOST >>/data/log; exit' TERM; echo start $HOST $VERSION >>/data/log; sleep 1000 & wait`
	return fmt.Sprintf(`{"id": "/db", "cpus": 0.1, "mem": 32, "user": "nobody", "cmd": %q, "env": {"VERSION": "%d"},
		"constraints": [%s], "upgradeStrategy": {"minimumHealthCapacity": 1, "maximumOverCapacity": 1},
		"container": {"volumes": [{"containerPath": "/data", "external": {"provider": "csi", "name": "db", "options": {
			"pluginName": "san", "nodeStageSecret": {"password": "san"}, "nodePublishSecret": {"password": "san"}}}}]}}`,
		script, version, constraints)
}

// awaitStarts waits until a writer's log has n starts, and returns the machine and the version of the last one.
func (c *csiCluster) awaitStarts(log string, n int) (at *e2e.Site, version string) {
	c.t.Helper()
	var starts []string
	defer func() {
		if c.t.Failed() {
			c.t.Log(c.all[0].RunWithInput("", "service", "show", "db"),
				c.all[0].RunWithInput("", "volume", "csi", "list"))
		}
	}()
	e2e.Await(c.t, fmt.Sprintf("start %d of the writer", n), func() bool {
		text, _ := os.ReadFile(log) // it does not exist before the first start
		starts = slices.DeleteFunc(strings.Split(string(text), "\n"),
			func(l string) bool { return !strings.HasPrefix(l, "start") })
		return len(starts) >= n
	})
	last := strings.Fields(starts[len(starts)-1])
	if len(starts) > n {
		c.t.Fatalf("the writer has started too often: %q", starts)
	}
	return c.all[slices.IndexFunc(c.all, func(l *e2e.Site) bool { return l.Name == last[1] })], last[2]
}

func (c *csiCluster) awaitOutput(from *e2e.Site, want string, args ...string) {
	c.t.Helper()
	var got string
	defer func() {
		if c.t.Failed() {
			c.t.Logf("muster %s\n%s", strings.Join(args, " "), got)
		}
	}()
	e2e.Await(c.t, fmt.Sprintf("%q", want), func() bool {
		got = from.RunWithInput("", args...)
		return strings.Contains(got, want)
	})
}

func (c *csiCluster) other(than ...*e2e.Site) *e2e.Site {
	return c.all[slices.IndexFunc(c.all, func(l *e2e.Site) bool { return !slices.Contains(than, l) })]
}

func (c *csiCluster) awaitNoMounts(l *e2e.Site) {
	c.t.Helper()
	e2e.Await(c.t, "the CSI mounts of "+l.Name+" to disappear", func() bool {
		mounts, err := l.Command(l.Node.Dir, "cat", "/proc/self/mountinfo").Output()
		return err == nil && !strings.Contains(string(mounts), "/var/lib/muster/csi")
	})
}

// expectAttached also checks that the plugin has seen no call out of order.
func (c *csiCluster) expectAttached(volume string, want ...string) {
	c.t.Helper()
	e2e.NoError(c.t, csitest.Update(c.storage, func(s *csitest.Storage) {
		if got := s.AttachedTo("vol/" + volume); !slices.Equal(got, want) || len(s.Violations) > 0 {
			c.t.Fatalf("volume %s is attached to %v, want %v; violations: %q", volume, got, want, s.Violations)
		}
	}))
}

func newFakeStorage(t *testing.T, names ...string) (c *csiCluster, log string) {
	c = newCSICluster(t, names...)
	self, err := os.Executable()
	e2e.NoError(t, err)
	c.apply(c.all[0], writer(1, ""))
	c.awaitOutput(c.all[0], "the CSI node plugin san is not running", "service", "show", "db")
	c.all[0].CLI("service", "scale", "db", "0")
	c.runPlugin(self, csiPluginNode+"=$HOST exec /storage/plugin")
	c.all[0].RunWithInput("hunter2", "secret", "set", "/storage/key")
	c.other(c.all[0]).CLI("volume", "csi", "create", "db", "--plugin", "san", "--secret", "password=/storage/key")
	c.apply(c.all[0], writer(1, ""))
	return c, filepath.Join(csitest.DataPath(c.storage, "vol/db"), "log")
}

// A volume follows its service through an update and a drain. A task of another framework cannot take it.
func TestCSIVolumeFollowsItsService_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c, log := newFakeStorage(t, "koeln", "bonn")
	holder, _ := c.awaitStarts(log, 1)
	c.awaitOutput(c.all[1], "in use on "+holder.Name, "volume", "csi", "list")
	c.awaitOutput(c.all[1], "is in use by task db.", "volume", "csi", "rm", "db")

	f := e2e.Subscribe(t, c.all[0].Node, client.Protobuf, nil)
	o := f.TakeOffer(c.other(holder).Name)
	rival := e2e.ShellTask(o, "rival", "echo start rival 0 >>/data/log")
	rival.Container = &mesos.ContainerInfo{}
	e2e.NoError(t, mesos.UnmarshalSetting(`{"type": "MESOS", "volumes": [{"mode": "RW", "container_path": "/data", "source": {
		"type": "CSI_VOLUME", "csi_volume": {"plugin_name": "san", "static_provisioning": {"volume_id": "vol/db",
		"volume_capability": {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}}}}}]}`, rival.Container))
	e2e.NoError(t, f.Session.Accept(t.Context(), 0, []*mesos.OfferID{o.GetId()}, client.Launch(rival)))
	f.AwaitState(mesos.TaskState_TASK_FAILED, "rival")
	if got := f.Status("rival").GetMessage(); !strings.Contains(got, "on node "+holder.Name) {
		t.Errorf("the second writer failed with %q, want the holder's name", got)
	}
	f.Teardown()

	c.apply(c.all[0], writer(2, ""))
	holder, version := c.awaitStarts(log, 2)
	c.expectAttached("db", holder.Name)
	next := c.other(holder)
	next.CLI("node", "drain", holder.Name, "--wait")
	if at, _ := c.awaitStarts(log, 3); at != next || version != "2" {
		t.Errorf("version %s runs on %s, want version 2 on %s", version, at.Name, next.Name)
	}
	c.expectAttached("db", next.Name)
	c.awaitNoMounts(holder)

	next.CLI("service", "scale", "db", "0")
	c.awaitOutput(next, "deleted volume db", "volume", "csi", "rm", "db")
	c.expectAttached("db")
	text, err := os.ReadFile(log)
	e2e.NoError(t, err)
	for i, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		if !strings.HasPrefix(line, []string{"start", "stop"}[i%2]) {
			t.Fatalf("two writers overlapped:\n%s", text)
		}
	}
}

// A volume stays with its node through a killed daemon, a plugin restart, a reboot and a partition. It moves once the
// node is declared gone.
func TestCSIVolumeSurvivesFaults_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c, log := newFakeStorage(t, "koeln", "bonn", "aachen")
	holder, _ := c.awaitStarts(log, 1)
	operator := c.other(holder)
	e2e.Await(t, "three voters", func() bool { return len(operator.Members().Voters()) == 3 })
	powerOff := func() {
		holder.Node.Kill()
		e2e.NoError(t, holder.PowerOff())
		e2e.NoError(t, csitest.Update(c.storage, func(s *csitest.Storage) { s.PowerOff(holder.Name) }))
	}
	here := fmt.Sprintf(`["hostname", "IS", %q]`, holder.Name)

	for _, l := range c.all { // one of them is the leader
		l.Node.Kill()
		l.StartDaemon(l.Args...)
	}
	e2e.AwaitLeader(t, []*e2e.Machine{c.all[0].Machine, c.all[1].Machine, c.all[2].Machine})
	operator.CLI("service", "restart", "san")
	c.apply(operator, writer(2, here)) // the new plugin unmounts what the old one has mounted
	c.awaitStarts(log, 2)
	c.expectAttached("db", holder.Name)

	powerOff()
	holder.PowerOn()
	holder.StartDaemon(holder.Args...)
	c.awaitStarts(log, 3)
	c.expectAttached("db", holder.Name)

	third := c.other(holder, operator)
	holder.PartitionFrom(netip.MustParseAddr(operator.Address), netip.MustParseAddr(third.Address))
	c.awaitOutput(operator, "is held by node "+holder.Name, "volume", "csi", "list")
	c.apply(operator, strings.Replace(writer(3, ""), `"/db"`, `"/rival"`, 1))
	c.awaitOutput(operator, "is held by node "+holder.Name, "service", "show", "rival")
	if out, err := operator.TryAsRoot("doctor"); err == nil || !strings.Contains(string(out), "volume db: it is held") {
		t.Errorf("doctor does not report the volume (%v):\n%s", err, out)
	}
	c.expectAttached("db", holder.Name)

	powerOff()
	operator.CLI("node", "gone", holder.Name)
	at, version := c.awaitStarts(log, 4)
	holder.PowerOn()
	holder.StartDaemon(holder.Args...)
	c.awaitOutput(operator, "in use on "+at.Name, "volume", "csi", "list")
	if c.expectAttached("db", at.Name); version != "3" {
		t.Errorf("version %s runs, want 3", version)
	}

	at.Purge() // as at shutdown: the plugin stops after the volume is unmounted
	c.awaitNoMounts(at)
	e2e.NoError(t, csitest.Update(c.storage, func(s *csitest.Storage) {
		if v := s.Volumes["vol/db"]; len(v.Staged) > 0 {
			t.Errorf("the volume is still staged after a purge: %v", v.Staged)
		}
	}))
}
