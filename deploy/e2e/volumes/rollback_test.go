//go:build release

package volumes

import (
	"fmt"
	"os"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/release"
	"muster/deploy/testbed/hosts"
)

const (
	// A slow link holds the transfers: it needs more than five minutes for the new ballast of the two volumes.
	ballastSize  = 20 << 20  // bytes
	slowLinkRate = 128 << 10 // bytes per second

	ballastProgress = 128 << 10 // bytes; more than a pass has that carries only the log
	transferTimeout = 3 * e2e.Timeout
)

// Each change of the release interrupts a move and a pass of the standby copy, for a persistent and a group volume.
// The other release must finish both.
func TestMovesAndPassesSurviveUpgradeAndRollback(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c := startRollbackCluster(t)
	ledgers := c.deployLedgers()

	source, target := c.east, c.west
	for _, change := range releaseChanges(t) {
		t.Log("starting", change.name)
		c.network.LimitRate(slowLinkRate)
		for _, l := range ledgers {
			l.addBallast()
			l.startMove(target)
		}

		// As in a rollout, the leader is last. The transfers are running on both sides of its restart.
		for _, machines := range [][]*e2e.Machine{{source}, {target, c.spare}, {c.leader}} {
			for _, l := range ledgers {
				l.expectRunningTransfers()
			}
			c.restartWith(change.binary, machines...)
		}
		for _, l := range ledgers {
			l.expectRunningTransfers()
		}

		c.network.LimitRate(0)
		for _, l := range ledgers {
			l.awaitSwitch(target)
			l.writes.expectNoLoss(change.name)
			l.expectIntactFiles(change.name)
			l.awaitPass()
		}
		source, target = target, source
	}

	c.leader.AsRoot("upgrade", "finish", "--yes")
	var copied []int
	for _, l := range ledgers {
		copied = append(copied, l.writes.lastAck())
		l.awaitPass()
	}
	source.Node.Kill()
	source.Purge() // its tasks would otherwise keep acknowledging writes
	for n, l := range ledgers {
		l.expectRecovery(copied[n])
	}
}

// One move waits for its task to stop while the releases alternate. No second task may start on its volume.
func TestStoppingMovesSurviveUpgradeAndRollback(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c := startRollbackCluster(t)
	ledgers := c.deployLedgers()
	for _, l := range ledgers {
		l.addBallast()
		e2e.Touch(t, l.holdFile())
		l.startMove(c.west)
		l.awaitPhase("stopping")
	}

	for _, change := range releaseChanges(t) {
		t.Log("starting", change.name)
		c.restartWith(change.binary, c.east, c.west, c.spare)
		c.restartWith(change.binary, c.leader)
		for _, l := range ledgers {
			l.writes.expectNoLoss(change.name)
			l.awaitPhase("stopping")
		}
	}

	for _, l := range ledgers {
		e2e.NoError(t, os.Remove(l.holdFile()))
		l.awaitSwitch(c.west)
		l.writes.expectNoLoss("the move")
		l.expectIntactFiles("the move")
		l.awaitPass()
	}
}

type releaseChange struct{ name, binary string }

func releaseChanges(t *testing.T) []releaseChange {
	return []releaseChange{
		{"the upgrade", e2e.Binary},
		{"the rollback", e2e.Release(t, release.Last)},
		{"the second upgrade", e2e.Binary},
	}
}

// rollbackCluster has one voter, so the leader's release changes exactly when that node restarts. The volumes move
// between the workers east and west, and the worker spare has their standby copies.
type rollbackCluster struct {
	t       *testing.T
	network *hosts.WAN
	shared  string // parent of the ledgers' host paths

	all                       []*e2e.Machine
	leader, east, west, spare *e2e.Machine
}

// startRollbackCluster starts the last release.
func startRollbackCluster(t *testing.T) *rollbackCluster {
	last := e2e.Release(t, release.Last)
	c := &rollbackCluster{t: t, network: hosts.NewWAN(0, 0), shared: t.TempDir()}
	dir := t.TempDir()
	t.Cleanup(func() { e2e.NoError(t, c.network.Close()) })
	newMachine := func(name string) *e2e.Machine {
		m := e2e.NewUnpluggedMachine(t, dir, name, fmt.Sprint("198.18.0.", len(c.all)+1))
		m.Node.Muster = last
		m.Args = []string{"--host-path-volumes", c.shared, "--cluster-network", "off", "--no-mdns"}
		e2e.NoError(t, c.network.Connect(m.Host, m.Address+"/24"))
		c.all = append(c.all, m)
		return m
	}
	c.leader = newMachine("leader")
	c.east = newMachine("east")
	c.west = newMachine("west")
	c.spare = newMachine("spare")

	c.leader.InitCluster()
	c.leader.Start(c.leader.Args...)
	for _, m := range e2e.AllBut(c.all, c.leader) {
		m.Join(c.leader, "--role", "worker")
		m.Start(m.Args...)
	}
	e2e.AwaitLeader(t, c.all)
	return c
}

// restartWith replaces the binary of some machines by hand. A rollout would have to send it over the slow links.
func (c *rollbackCluster) restartWith(binary string, machines ...*e2e.Machine) {
	c.t.Helper()
	for _, m := range machines {
		m.StopDaemon()
		m.Node.Muster = binary
		m.StartDaemon(m.Args...)
	}
	e2e.AwaitLeader(c.t, c.all)
}

func (c *rollbackCluster) deployLedgers() []*standbyLedger {
	return []*standbyLedger{
		c.deployLedger("persistent", "persistent: {size: 128}"),
		c.deployLedger("group", "groupVolume: data"),
	}
}
