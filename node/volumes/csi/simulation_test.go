package csi

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/volume/csi/protocol"
)

var histories = flag.Int("histories", 6, "number of random histories")

var simulatedModes = []protocol.AccessMode{
	protocol.SingleNodeWriter, protocol.MultiNodeSingleWriter, protocol.MultiNodeMultiWriter,
}

// container is a simulated task. Its phase survives a daemon, as in the agent's checkpoint.
type container struct {
	id       string
	node     *testNode
	mode     protocol.AccessMode // also the name of its volume
	byID     bool
	readOnly bool
	phase    phase // guarded by world.mu
}

type phase int

const (
	starting phase = iota
	running
	stopping
	removed
)

type simulation struct {
	*world
	containers []*container // guarded by world.mu
	started    int          // guarded by world.mu
}

// Containers on three nodes compete for three volumes while messages and writes are lost and delayed, leaders change,
// daemons are killed, plugins restart, and nodes are partitioned, rebooted and declared gone. The plugin checks the
// order of the calls, and the simulation checks the running containers.
func TestSingleWriterIsNeverAttachedTwice(t *testing.T) {
	started := 0
	for seed := range uint64(*histories) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &simulation{world: newWorld(t, seed, protocol.Both, protocol.Node, protocol.Node)}
				for _, mode := range simulatedModes {
					s.create(definition(string(mode), mode))
				}
				s.do(func() { s.faulty = true })
				for range 80 {
					s.move(s.nodes[string(rune('a'+s.intN(3)))])
					_ = s.sleep(s.ctx, 5*time.Second)
				}
				s.healAndCheck()
				started += s.started
			})
		})
	}
	if t.Logf("%d containers started", started); started == 0 {
		t.Error("no container ever started")
	}
}

func (s *simulation) move(n *testNode) {
	switch move := s.intN(24); {
	case move < 14:
		c := &container{node: n, mode: simulatedModes[s.intN(4)%3], byID: s.intN(2) == 0, readOnly: s.intN(4) == 0}
		s.do(func() { c.id, s.containers = fmt.Sprint("c", len(s.containers)), append(s.containers, c) })
		s.supervise(c)
	case move < 16:
		s.elect()
	case move < 18:
		s.restart(n, func() {})
	case move == 18:
		s.do(func() { n.cut = true })
		s.running.Go(func() { _ = s.sleep(s.ctx, time.Minute); s.do(func() { n.cut = false }) })
	case move == 19:
		s.do(func() { n.pluginDown = true })
		_ = s.sleep(s.ctx, 5*time.Second)
		s.do(func() { n.pluginDown = false })
	case move < 22:
		s.restart(n, func() { s.powerOff(n) })
	case n.name != "a": // node a runs the controller
		s.restart(n, func() {
			s.powerOff(n)
			s.do(func() { s.gone[n.agent] = true })
			_ = s.sleep(s.ctx, 20*time.Second)
		})
		_ = s.sleep(s.ctx, 5*time.Second) // the node tries to restart its tasks before it learns that it is gone
		s.restart(n, func() {
			s.setPhases(n, stopping, starting, running)
			s.do(func() { n.agent += "'" })
		})
	}
}

// powerOff stops a node's containers. They restart under the same IDs.
func (s *simulation) powerOff(n *testNode) {
	s.do(func() { s.storage.PowerOff(n.name) })
	s.setPhases(n, starting, running)
}

func (s *simulation) setPhases(n *testNode, to phase, from ...phase) {
	s.do(func() {
		for _, c := range s.containers {
			if c.node == n && slices.Contains(from, c.phase) {
				c.phase = to
			}
		}
	})
}

func (s *simulation) restart(n *testNode, whileDown func()) {
	n.killDaemon()
	whileDown()
	_ = s.sleep(s.ctx, 3*time.Second)
	n.startDaemon()
	for _, c := range s.containers {
		if c.node == n {
			s.supervise(c)
		}
	}
}

// supervise takes a container through its remaining phases, unless the daemon is killed.
func (s *simulation) supervise(c *container) {
	d := locked(s.world, func() *daemon { return c.node.daemon })
	d.running.Go(func() {
		for at := locked(s.world, func() phase { return c.phase }); at != removed; {
			switch at {
			case starting:
				volume := string(c.mode)
				if c.byID {
					volume = "vol/" + volume
				}
				if at = running; d.Prepare(d.ctx, specOf(c.id, sourceOf(volume, c.mode), c.readOnly)) != nil {
					at = stopping
				}
			case running:
				_ = s.sleep(d.ctx, 30*time.Second)
				at = stopping
			case stopping:
				if d.Cleanup(d.ctx, isolate.ID(c.id)) == nil {
					at = removed
				} else {
					_ = s.sleep(d.ctx, 5*time.Second)
				}
			}
			if d.ctx.Err() != nil {
				return
			}
			s.do(func() { c.phase = at; s.checkStart(c) })
		}
	})
}

// checkStart requires world.mu.
func (s *simulation) checkStart(c *container) {
	if c.phase != running {
		return
	}
	s.started++
	if s.entries["test/vol/"+string(c.mode)] == nil ||
		!slices.Contains(s.storage.AttachedTo("vol/"+string(c.mode)), c.node.name) {
		s.t.Errorf("container %s runs on %s without its volume %s", c.id, c.node.name, c.mode)
	}
	for _, other := range s.containers {
		bothWrite := c.mode == protocol.MultiNodeSingleWriter && !c.readOnly && !other.readOnly
		if other != c && other.phase == running && other.mode == c.mode && (c.mode.Exclusive() || bothWrite) {
			s.t.Errorf("containers %s and %s both use the volume %s", c.id, other.id, c.mode)
		}
	}
}

// healAndCheck ends the faults, and checks that every claim, attachment and record disappears.
func (s *simulation) healAndCheck() {
	s.do(func() { s.faulty = false })
	time.Sleep(3 * time.Minute)
	s.elect() // a write that was reported as failed may have stored a claim
	time.Sleep(protocol.WaitForStorage)
	for _, v := range s.catalog().List().Volumes {
		if attached := locked(s.world, func() []string { return s.storage.AttachedTo(v.ID) }); len(v.Claims)+len(attached) > 0 {
			s.t.Errorf("volume %s still has the claims %v and is attached to %v: %s", v.Name, v.Claims, attached,
				v.Problem)
		}
	}
	for _, n := range s.nodes {
		if left, err := n.daemon.List(); err != nil || !slices.Equal(left, []isolate.ID{"plugin"}) {
			s.t.Errorf("node %s still has the records %v, %v", n.name, left, err)
		}
	}
}
