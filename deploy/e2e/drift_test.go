package e2e

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e/cluster"
	"muster/deploy/e2e/drift"
	"muster/deploy/e2e/hosts"
	"muster/isolate/isolatetest"
	"muster/isolate/reconcile"
)

const repairLimit = 10 * time.Second

// driftTest has a machine that is changed under two tasks, and a second machine with a task that talks to them.
type driftTest struct {
	*company
	container drift.Container
}

func newDriftTest(t *testing.T) driftTest {
	dir, c := t.TempDir(), &company{t: t}
	noError(t, hosts.Bridge("wan", internetGateway+"/24"))
	for i, name := range []string{"cloud", "office"} {
		l := &location{machine: unplugged(t, dir, name, fmt.Sprint("198.18.0.", i+1)), gateway: internetGateway}
		l.boot()
		t.Cleanup(l.shutDown)
		noError(t, drift.IsolateEtc(l.Host))
		c.all = append(c.all, l)
	}
	c.cloud, c.office = c.all[0], c.all[1]
	// The tasks start with a symlink, as under systemd-resolved.
	noError(t, c.office.Shell("touch /etc/stub.conf; ln -sf stub.conf /etc/resolv.conf"))
	foundCluster(t, []*machine{c.cloud.machine, c.office.machine})
	c.settle()
	c.deploy("1", c.cloud.containerPeer(), c.office.containerPeer(), c.office.hostPeer())
	container, found := drift.FindContainer(c.office.Host, c.office.dir)
	if !found {
		t.Fatal("no container is running")
	}
	return driftTest{c, container}
}

// checkTraffic uses names, virtual IPs, the tunnel in both directions, and a host port.
func (d driftTest) checkTraffic() error {
	if err := d.container.Verify(); err != nil { // also fails if the task has restarted
		return err
	}
	box, remote := d.office.containerPeer(), d.cloud.containerPeer()
	for _, pair := range [][2]peer{{box, remote}, {remote, box}, {d.office.hostPeer(), remote}} {
		if _, err := pair[0].fetch(pair[1].shortName(), time.Second); err != nil {
			return fmt.Errorf("%s to %s: %w", pair[0].name, pair[1].name, err)
		}
	}
	_, err := getBody((&net.Dialer{Timeout: time.Second}).DialContext, "http://"+d.office.address+":31000/", "")
	return err
}

// awaitTraffic waits until ready succeeds and all traffic flows. An attempt that starts after limit must succeed.
func (d driftTest) awaitTraffic(after string, limit time.Duration, ready func() error) {
	d.t.Helper()
	start := time.Now()
	noError(d.t, cluster.Await(d.t.Context(), "traffic after "+after, func() bool {
		late, err := time.Since(start) > limit, ready()
		if err == nil {
			err = d.checkTraffic()
		}
		if err != nil && late {
			d.t.Fatalf("%v after %s: %v", limit, after, err)
		}
		return err == nil
	}))
	d.t.Logf("%s: %v", after, time.Since(start).Round(time.Millisecond))
}

// countRepairs returns how often the daemon has logged a repair of an entry, or of any entry if it is empty.
func (d driftTest) countRepairs(entry reconcile.Name) (count int) {
	log, err := os.ReadFile(d.office.log)
	noError(d.t, err)
	for line := range strings.Lines(string(log)) {
		if strings.Contains(line, "repaired a change") && strings.Contains(line, string(entry)) {
			count++
		}
	}
	return count
}

func (d driftTest) checkChange(change drift.Change) {
	before := d.countRepairs(change.Entry)
	noError(d.t, change.Apply(d.container))
	if change.Undo != nil {
		d.office.awaitOutput("doctor", anyExit, string(change.Entry))
		d.cloud.awaitOutput("network check cloud /shop/office-box", fails)
		noError(d.t, change.Undo(d.container))
	}
	if change.Entry == reconcile.NamespaceMounts {
		d.office.awaitOutput("doctor", anyExit) // the kernel does not report these changes
	}
	limit := repairLimit
	if change.Entry == reconcile.BridgeSysctls {
		limit *= 2 // the next poll can take most of repairLimit; package reconcile tests that in virtual time
	}
	d.awaitTraffic(fmt.Sprintf("%s (%s)", change.Entry, change.Name), limit, func() error {
		// A new network map may repair the cluster network first, which is not logged.
		byMap := change.Entry == reconcile.ClusterRules || strings.HasPrefix(string(change.Entry), "tunnel-")
		if change.Undo == nil && !byMap && d.countRepairs(change.Entry) == before {
			return errors.New("no repair was logged")
		}
		return nil
	})
}

func TestMachineChangesAreRepairedOrReported_Long(t *testing.T) {
	t.Parallel()
	changes, err := drift.All()
	noError(t, err)
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	d := newDriftTest(t)
	expect := func(change, result string) {
		noError(t, d.container.Run(change))
		d.awaitTraffic(change, repairLimit, func() error { return d.container.Run(result) })
	}
	expect("touch /etc/new; mv /etc/new /etc/stub.conf", "")
	expect("ip route add 10.0.0.0/8 dev eth0", "")
	if count := d.countRepairs(""); count > 0 {
		t.Errorf("%d repairs on an intact machine", count)
	}
	for _, change := range changes {
		d.checkChange(change)
	}
	expect("ip link set eth0 mtu 1400", "nsenter --net=$NS ip link show eth0 | grep 'mtu 1400'")

	d.office.stopDaemon()
	noError(t, d.container.Run("ip link del $BRIDGE; touch /etc/new; mv /etc/new /etc/resolv.conf"))
	d.settle()
	expect(": restart the daemon", "")
	d.cloud.awaitOutput("network check cloud /shop/office-box", succeeds, "connect ok")
}
