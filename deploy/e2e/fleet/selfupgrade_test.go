//go:build release

package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
	"muster/isolate/isolatetest"
	"muster/node/fleet/release"
	"muster/node/fleet/waves"
)

// A cluster upgrades itself under traffic, and recovers from bad releases.
func TestClusterUpgradesItself(t *testing.T) {
	if rerunUpgradeTest(t) {
		return
	}
	other, c := e2e.OtherBinary(t), newUpgradeCluster(t)
	tarball, version := releaseOf(t, other)
	c.underTraffic(func() {
		began := time.Now()
		t.Logf("%s after %v", c.runRollout("upgrade", tarball, "--wave-size", "8"), time.Since(began))
		c.awaitHealthy(version)
		c.tryBadRelease(exitingBinary, "exit status 3", version)
		c.tryBadRelease("#!/bin/sh\nexec sleep 1d\n", "did not finish starting", version)
	})

	offline := c.nodes[c.size-1]
	offline.StopDaemon()
	tarball, version = releaseOf(t, e2e.Binary)
	t.Logf("%s", c.runRollout("upgrade", tarball, "--wave-size", "8"))
	offline.StartDaemon(offline.Args...)
	e2e.AwaitFor(t, 10*time.Minute, "the offline node to catch up", func() bool { return c.status().State == waves.Complete })
	c.awaitHealthy(version)
}

// Each node tries such a release three times, with growing pauses.
func TestClusterRevertsReleaseThatCutsNodesOff(t *testing.T) {
	if rerunUpgradeTest(t) {
		return
	}
	c := newUpgradeCluster(t)
	_, version := releaseOf(t, e2e.Binary)
	blocked := fmt.Sprintf("#!/bin/sh\nexec setpriv --regid %d --keep-groups %s \"$@\"\n", blockedGroup, e2e.Binary)
	c.underTraffic(func() { c.tryBadRelease(blocked, "not healthy", version) })
}

func TestUpgradeSurvivesPowerCuts(t *testing.T) {
	if rerunUpgradeTest(t) {
		return
	}
	other, c := e2e.OtherBinary(t), newUpgradeCluster(t)
	c.cutPowerAtEachStep(other, e2e.Binary)
	_, version := releaseOf(t, e2e.Binary)
	c.awaitHealthy(version)
}

// The tunnel shares the mesh port, so the node's requests fail until it has reverted the setting.
func TestClusterRevertsSettingThatCutsNodeOff(t *testing.T) {
	if rerunUpgradeTest(t) {
		return
	}
	c := newUpgradeCluster(t)
	// The first worker's firewall allows new mesh connections only from the default port.
	e2e.NoError(t, c.nodes[3].Shell(`nft add rule inet test out th sport 6055 drop
nft add rule inet test out udp dport 5055 udp sport != 5055 drop
nft add rule inet test out tcp dport 5055 tcp sport != 5055 tcp flags == syn drop`))
	c.withServices(func(clients map[string]*http.Client) {
		out, err := tryRollout(t, c.nodes[0].Node, "node", "settings", "set", "bad", "--all", "mesh_port=6055")
		if t.Logf("%s%v", out, err); !strings.Contains(fmt.Sprint(string(out), err), "returned to its previous settings") {
			t.Fatal("the node did not revert the setting")
		}
		c.awaitHealthy("")
		for url, client := range clients {
			e2e.AwaitBody(t, client, url, "")
		}
	})
}

// upgradeCluster has three voters, followed by workers. The first node has the ingress, and runs all commands.
type upgradeCluster struct {
	t     *testing.T
	size  int
	nodes []*e2e.Site
}

// Each machine's firewall drops the packets that this group sends to other machines.
const blockedGroup = 4242

// upgradeClusterSize returns UPGRADE_NODES [60].
func upgradeClusterSize(t *testing.T) int {
	size, err := strconv.Atoi(cmp.Or(os.Getenv("UPGRADE_NODES"), "60"))
	if err != nil || size < 5 || size > 90 {
		t.Fatal("UPGRADE_NODES must be a number from 5 to 90")
	}
	return size
}

// rerunUpgradeTest is like e2e.RerunIsolated, but gives a large cluster the whole machine.
func rerunUpgradeTest(t *testing.T) bool {
	if upgradeClusterSize(t) > 10 {
		return isolatetest.RerunInNetworkNamespace(t)
	}
	return e2e.RerunIsolated(t)
}

func newUpgradeCluster(t *testing.T) *upgradeCluster {
	return newUpgradeClusterOf(t, upgradeClusterSize(t), e2e.Binary)
}

func newUpgradeClusterOf(t *testing.T, size int, program string) *upgradeCluster {
	c, dir := &upgradeCluster{t: t, size: size}, t.TempDir()
	e2e.NoError(t, hosts.Bridge("wan", e2e.InternetGateway+"/24"))
	for i := range size {
		m := e2e.NewUnpluggedMachine(t, dir, fmt.Sprintf("node%02d", i), fmt.Sprint("198.18.0.", i+1))
		m.Node.Muster = program
		l := &e2e.Site{Machine: m, Gateway: e2e.InternetGateway}
		c.nodes, l.Args = append(c.nodes, l), []string{"--no-mdns"}
		c.boot(l)
		t.Cleanup(l.ShutDown)
		switch {
		case i == 0:
			l.InitCluster()
			l.Args = append(l.Args, "--ingress")
		case i < 3:
			l.Join(c.nodes[0].Machine)
		default:
			l.Join(c.nodes[0].Machine, "--role", "worker")
		}
		l.Start(l.Args...)
	}
	c.awaitHealthy("")
	return c
}

// boot adds permanent neighbors, because all network namespaces share the kernel's limit of 1,024 dynamic ones.
func (c *upgradeCluster) boot(l *e2e.Site) {
	l.PowerOn()
	script := fmt.Sprintf("ip -batch - <<END\nlink set eth0 address 02:00:00:00:00:%02x\n", slices.Index(c.nodes, l)+1)
	for i := 1; i <= c.size; i++ {
		script += fmt.Sprintf("neigh replace 198.18.0.%d lladdr 02:00:00:00:00:%02x dev eth0 nud permanent\n", i, i)
	}
	e2e.NoError(c.t, l.Shell(script+fmt.Sprintf(`END
nft add table inet test
nft add chain inet test out '{ type filter hook output priority 0; }'
nft add rule inet test out oifname eth0 meta skgid %d drop`, blockedGroup)))
}

// awaitHealthy waits until there are three voters, and all nodes are registered and run a version, if that is not "".
func (c *upgradeCluster) awaitHealthy(version string) {
	c.t.Helper()
	e2e.AwaitFor(c.t, 10*time.Minute, "all nodes to be healthy with the version "+version, func() bool {
		members, err := c.nodes[0].Node.Members(c.t.Context())
		if err != nil || len(members.Voters()) != 3 {
			return false
		}
		return !slices.ContainsFunc(c.nodes, func(l *e2e.Site) bool {
			registered, err := l.Node.Metric(c.t.Context(), "slave/registered")
			return err != nil || registered != 1 || !strings.Contains(l.HTTPGet("/version"), version)
		})
	})
}

// underTraffic fails the test if a request is lost or a task is restarted while do runs.
func (c *upgradeCluster) underTraffic(do func()) {
	c.withServices(func(clients map[string]*http.Client) {
		ctx, stop := context.WithCancel(c.t.Context())
		var load sync.WaitGroup
		defer load.Wait()
		defer stop()
		for url, client := range clients {
			load.Go(func() { e2e.PostSteadily(ctx, c.t, client, url) })
		}
		do()
	})
}

// withServices calls do with the clients of running services, by URL. It fails the test if a task is restarted.
func (c *upgradeCluster) withServices(do func(map[string]*http.Client)) {
	t, first, last := c.t, c.nodes[0].Machine, c.nodes[c.size-1].Machine
	e2e.DeployVersion(t, first, 0)
	for _, fields := range []string{
		`id: /everywhere, args: [sleep, 1d]`,
		// ClientByName needs a node that has a container.
		`id: /clients, args: [tail, -f, /dev/null], constraints: [[hostname, LIKE, "node0[13]"]], ` +
			`networks: [{mode: container, name: muster}]`,
	} {
		file := filepath.Join(t.TempDir(), "service.yaml")
		e2e.NoError(t, os.WriteFile(file, []byte("{mode: global, cpus: 0.01, mem: 32, "+fields+"}"), 0o644))
		first.AsRoot("service", "run", file)
	}
	e2e.Await(t, "all instances to start", func() bool { return len(c.tasks()) == 2*c.size+2*len(e2e.UpdatedServices)+2 })
	before := c.tasks()
	clients := map[string]*http.Client{
		"http://bridged.muster": e2e.ClientByName(t, c.nodes[3].Machine),
		"http://host.muster":    e2e.ClientByName(t, c.nodes[1].Machine),
		"http://shop.test":      e2e.IngressClient(t, first, nil),

		"http://" + last.Address + ":8080": {Timeout: e2e.Timeout, Transport: &http.Transport{DisableKeepAlives: true}},
	}
	for url, client := range clients {
		e2e.AwaitBody(t, client, url, "")
	}
	do(clients)
	if after := c.tasks(); !slices.Equal(before, after) {
		t.Errorf("tasks were restarted:\nbefore: %v\nafter:  %v", before, after)
	}
}

// tasks returns the IDs of the running tasks, and the PIDs of the global service.
func (c *upgradeCluster) tasks() (ids []string) {
	var list struct{ Tasks []struct{ ID, State string } }
	e2e.ParseJSON(c.t, []byte(c.nodes[0].HTTPGet("/tasks?limit=1000")), &list)
	for _, task := range list.Tasks {
		if task.State == "TASK_RUNNING" {
			ids = append(ids, task.ID)
		}
	}
	for _, l := range c.nodes {
		for _, pid := range l.PIDsOf("sleep") {
			ids = append(ids, fmt.Sprint(l.Name, ":", pid))
		}
	}
	slices.Sort(ids)
	return ids
}

func (c *upgradeCluster) status() (s release.Status) {
	e2e.Await(c.t, "the upgrade's status", func() bool {
		return json.Unmarshal([]byte(c.nodes[0].HTTPGet(release.Path)), &s) == nil
	})
	return s
}

// tryBadRelease gives a bad release to the whole cluster, where a worker gets it first, and then to the leader.
func (c *upgradeCluster) tryBadRelease(binary, cause, version string) {
	members, err := c.nodes[0].Node.Members(c.t.Context())
	e2e.NoError(c.t, err)
	command := []string{"upgrade", writeRelease(c.t, "99.0.0", []byte(binary)), "--health-timeout", "30s"}
	for _, selector := range [][]string{nil, {"--node", members.LeaderName()}} {
		_, err := tryRollout(c.t, c.nodes[0].Node, slices.Concat(command, selector)...)
		c.t.Logf("%.500v", err)
		if s := c.status(); !strings.Contains(fmt.Sprint(err), cause) || s.Count(release.Failed) != 1 {
			c.t.Fatalf("want one failure with the cause %q, got %+v", cause, s)
		}
		c.awaitHealthy(version)
	}
}

// cutPowerAtEachStep alternates a node between two binaries, and ends with the second. The power fails as soon as a
// step has left its trace on the disk, or else at the end.
func (c *upgradeCluster) cutPowerAtEachStep(programs ...string) {
	for _, l := range []*e2e.Site{c.nodes[c.size-1], c.nodes[1]} {
		for i, step := range []struct{ name, file, content string }{
			{"downloading", "images/blobs/*.partial", ""},
			{"unpacking", "trial/.*incoming*", ""},
			{"staged", "trial/staged.json", ""},
			{"on trial", "trial/staged.json", `"attempts":1`},
			{"confirmed", "trial/state.json", ""},
			{"done", "none", ""},
		} {
			tarball, version := releaseOf(c.t, programs[i%2])
			began := time.Now()
			c.nodes[0].AsRoot("upgrade", tarball, "--node", l.Name, "--wait=false")
			reached, polls := false, 0
			e2e.AwaitFor(c.t, 10*time.Minute, "the step "+step.name, func() bool {
				reached, polls = wasWritten(filepath.Join(l.Node.Dir, step.file), step.content, began), polls+1
				return reached || polls%50 == 0 && c.status().State == waves.Complete
			})
			l.Node.Kill()
			e2e.NoError(c.t, l.PowerOff())
			c.t.Logf("cut the power of %s at the step %q (seen on disk: %v)", l.Name, step.name, reached)
			c.boot(l)
			l.StartDaemon(l.Args...)
			e2e.AwaitFor(c.t, 10*time.Minute, l.Name+" to run "+version, func() bool {
				c.runRollout("rollout", "status", "upgrade", "--wait")
				return c.status().State == waves.Complete && strings.Contains(l.HTTPGet("/version"), version)
			})
			c.awaitHealthy("")
		}
	}
}

// wasWritten reports whether a file that matches a pattern has changed since a time, and contains a text.
func wasWritten(pattern, content string, since time.Time) bool {
	files, _ := filepath.Glob(pattern) // the pattern is valid
	return slices.ContainsFunc(files, func(file string) bool {
		if info, err := os.Stat(file); err != nil || info.ModTime().Before(since) {
			return false
		}
		text, err := os.ReadFile(file)
		return err == nil && strings.Contains(string(text), content)
	})
}

// runRollout is like tryRollout for a command that must succeed.
func (c *upgradeCluster) runRollout(args ...string) []byte {
	c.t.Helper()
	out, err := tryRollout(c.t, c.nodes[0].Node, args...)
	e2e.NoError(c.t, err)
	return out
}
