package offers

import (
	"fmt"
	"testing"
	"time"

	"muster/offers/core/agents"
	"muster/offers/core/cluster"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// outageWorld is a cluster whose agents send a heartbeat every five seconds, unless they are down.
type outageWorld struct {
	*world
	links    []Link // by agent number; 0 while the agent is down
	lastLink Link
}

func newOutageWorld(t *testing.T, size int) *outageWorld {
	w := &outageWorld{world: newWorld(t, cluster.Config{}), links: make([]Link, size)}
	w.every, w.onEffect = 500, func(cluster.Effect) {}
	w.connect(0, size)
	return w
}

// connect registers the agents from first up to, but not including, end.
func (w *outageWorld) connect(first, end int) {
	for n := first; n < end; n++ {
		w.lastLink++
		name := fmt.Sprint("a", n)
		w.links[n] = w.lastLink
		w.do(AgentConnected{Link: w.lastLink, Peer: name})
		w.do(FromAgent{Link: w.lastLink, Message: registration(name)})
	}
}

func registration(id string) *protocol.AgentToMaster {
	return &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{
		Register: &protocol.Register{Agent: &mesos.AgentInfo{Id: cluster.AgentID(id), Hostname: &id}},
	}}
}

// cut stops the heartbeats of agents, without closing their links.
func (w *outageWorld) cut(first, end int) { clear(w.links[first:end]) }

func (w *outageWorld) sendHeartbeats() {
	beat := &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Heartbeat{Heartbeat: &protocol.Heartbeat{}}}
	for _, l := range w.links {
		if l != 0 {
			w.do(FromAgent{Link: l, Message: beat})
		}
	}
}

// expectAfter lets time pass, and checks the number of unreachable agents.
func (w *outageWorld) expectAfter(d time.Duration, want int) {
	w.t.Helper()
	for range d / (5 * time.Second) {
		w.advance(5 * time.Second)
		w.sendHeartbeats()
	}
	got := 0
	for _, a := range w.registry.Agents() {
		if a.GetStatus() == registry.Agent_UNREACHABLE {
			got++
		}
	}
	if got != want {
		w.t.Fatalf("after %v, %d agents are unreachable, want %d; outage %+v", w.now.Sub(epoch), got, want, w.core.Outage())
	}
}

func (w *outageWorld) expectOutage(unresponsive int) {
	w.t.Helper()
	if o := w.core.Outage(); o.Unresponsive != unresponsive || o.Since.IsZero() != (unresponsive == 0) {
		w.t.Fatalf("got the outage %+v, want %d unresponsive agents", o, unresponsive)
	}
}

// failOver replaces the leader. The first agents have been down since the epoch, and the others re-register.
func (w *outageWorld) failOver(down int) {
	w.cfg.LastHeard = map[string]time.Time{}
	for n := range down {
		w.cfg.LastHeard[fmt.Sprint("a", n)] = epoch
	}
	w.failover()
	w.connect(down, len(w.links))
}

func (w *outageWorld) store(store, key, value string) Input {
	op := registry.UpdateEntriesOp(&registry.Entry{Store: &store, Key: &key, Value: []byte(value)})
	return Committed{Op: op, Err: w.registry.Apply(op)}
}

func (w *outageWorld) storeRelease() Input {
	return w.store(agents.OutageStore, agents.OutageReleaseKey, w.now.Format(time.RFC3339Nano))
}

func TestOnlyOutagesDelayTimeouts(t *testing.T) {
	for _, c := range []struct{ size, down, unreachable int }{{3, 1, 1}, {8, 7, 7}, {32, 8, 8}, {31, 8, 0}, {8, 8, 0}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			w := newOutageWorld(t, c.size)
			w.cut(0, c.down)
			w.expectAfter(75*time.Second, c.unreachable)
			w.expectOutage(c.down - c.unreachable)
		})
	}
}

func TestOutageCoversAgentsThatTimeOutLater(t *testing.T) {
	w := newOutageWorld(t, 12)
	w.cut(0, 1)
	w.expectAfter(15*time.Second, 0)
	w.cut(1, 10)
	w.expectAfter(5*time.Minute, 0)
	if a := w.core.Agents["a0"]; w.core.Offerable(a) {
		t.Error("an unresponsive agent is still offered")
	}
}

func TestTemporaryNodesNeitherStartNorAwaitAnOutage(t *testing.T) {
	w := newOutageWorld(t, 30)
	for n := range 20 {
		w.putMember(&registry.AdmitMember{
			PeerId: new(fmt.Sprint("a", n)), Assignment: &registry.Assignment{RemoveAfter: new(time.Hour.Seconds())},
		})
	}
	w.cut(9, 21) // one of them is not temporary
	w.expectAfter(75*time.Second, 12)
	w.expectOutage(0)

	w.cut(21, 30)
	w.expectAfter(75*time.Second, 12)
	w.cut(0, 9)
	w.expectAfter(75*time.Second, 21)
	w.expectOutage(9)
}

func TestOutageWaitsWhileAgentsReturn(t *testing.T) {
	w := newOutageWorld(t, 20)
	w.cut(0, 20)
	w.expectAfter(5*time.Minute, 0)
	for n := range 18 {
		w.connect(n, n+1)
		w.expectAfter(30*time.Second, 0)
	}
	w.expectAfter(60*time.Second, 1)
	w.expectAfter(10*time.Second, 2)
	w.expectOutage(0)
	w.cut(0, 1)
	w.expectAfter(75*time.Second, 3)
}

func TestLostSiteIsReleasedGradually(t *testing.T) {
	w := newOutageWorld(t, 20)
	w.cut(0, 10)
	w.expectAfter(16*time.Minute+10*time.Second, 0)
	for n := range 10 {
		w.expectAfter(10*time.Second, n+1)
	}
	w.expectOutage(0)
}

func TestLeaderChangeDoesNotRestartOrEndOutage(t *testing.T) {
	w := newOutageWorld(t, 20)
	w.cut(0, 10)
	for range 2 {
		w.expectAfter(5*time.Minute, 0)
		w.failOver(10)
	}
	w.expectAfter(6*time.Minute+10*time.Second, 0)
	w.expectOutage(10)
	w.expectAfter(10*time.Second, 1)
	w.expectAfter(90*time.Second, 10)
}

func TestAdminReleasesOutage(t *testing.T) {
	w := newOutageWorld(t, 20)
	w.cut(0, 10)
	w.expectAfter(2*time.Minute, 0)
	w.connect(0, 1)
	w.do(w.storeRelease())
	w.expectAfter(0, 9)
	w.expectOutage(0)

	w.cut(10, 20)
	w.expectAfter(5*time.Minute, 9)
	w.expectOutage(10)
}

func TestReleaseSurvivesLeaderChange(t *testing.T) {
	w := newOutageWorld(t, 20)
	w.cut(0, 10)
	w.expectAfter(2*time.Minute, 0)
	w.storeRelease()
	w.failOver(10)
	w.expectAfter(10*time.Second, 10)

	w.cut(10, 20)
	w.expectAfter(5*time.Minute, 10)
}

func TestLeaderThatIsBehindMarksNoAgent(t *testing.T) {
	w := newOutageWorld(t, 3)
	for range 120 { // other inputs advance the clock, while the heartbeats stay queued
		w.now = w.now.Add(time.Second)
		w.step(GatewayDisconnected{Link: 99})
		for _, e := range w.core.Step(epoch, Tick{}) {
			if p, ok := e.(Propose); ok {
				t.Fatalf("after %v, the leader proposed %v", w.now.Sub(epoch), p.Op)
			}
		}
	}
	w.cut(0, 1)
	w.sendHeartbeats()
	w.expectAfter(10*time.Second, 1)
}

// tickBehind lets time pass on a leader whose oldest queued input from an agent has arrived at the given time.
func (w *outageWorld) tickBehind(d time.Duration, arrived time.Time) {
	for range d / time.Second {
		now := w.now.Add(time.Second)
		w.now = now
		w.step(GatewayDisconnected{Link: 99})
		w.now = arrived
		w.step(Tick{})
		w.now = now
	}
}

func TestQueuedHeartbeatsDoNotStartAnOutage(t *testing.T) {
	w := newOutageWorld(t, 10)
	w.cut(0, 1)
	w.expectAfter(70*time.Second, 0)
	w.tickBehind(50*time.Second, epoch.Add(70*time.Second))
	w.tickBehind(10*time.Second, epoch.Add(76*time.Second)) // just after the timeout
	w.expectOutage(0)
	w.expectAfter(5*time.Second, 1)
}

func TestBackdatedTickDoesNotShortenTimeouts(t *testing.T) {
	w := newOutageWorld(t, 1)
	larger := registration("a0")
	larger.GetRegister().Agent.Resources = []*mesos.Resource{
		{Name: new("cpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(1.0)}},
	}
	w.step(FromAgent{Link: 1, Message: larger}) // makes an allocation due
	w.now = w.now.Add(30 * time.Second)         // a stall
	w.step(GatewayDisconnected{Link: 99})
	before := w.core.Timers.Next()
	w.now = w.now.Add(-20 * time.Second)
	w.step(Tick{})
	if after := w.core.Timers.Next(); after.Before(before) {
		t.Errorf("the next timer is due %v earlier", before.Sub(after))
	}
}

func TestNodeWithSeveralAgentsCountsOnce(t *testing.T) {
	w := newOutageWorld(t, 4)
	for n := range 15 {
		w.do(FromAgent{Link: w.links[0], Message: registration(fmt.Sprint("earlier", n))})
	}
	w.cut(0, 2)
	w.expectAfter(75*time.Second, 17)
}

func TestFlappingNodeDoesNotProlongOutage(t *testing.T) {
	w := newOutageWorld(t, 20)
	w.cut(0, 10)
	w.expectAfter(80*time.Second, 0)
	w.cut(10, 11)
	w.expectAfter(40*time.Second, 0)
	w.connect(0, 8)
	w.expectAfter(60*time.Second, 0)
	w.connect(10, 11)
	w.expectAfter(40*time.Second, 2)
}

func TestNewLeaderWaitsForAgentsAfterLongLossOfQuorum(t *testing.T) {
	w := newOutageWorld(t, 20)
	w.cut(0, 20)
	w.now = w.now.Add(time.Hour)
	w.failOver(20)
	w.expectAfter(80*time.Second, 0)
	w.connect(0, 19)
	w.expectAfter(15*time.Second, 1)
}

func TestRemovalRateLimitAppliesAfterOutage(t *testing.T) {
	w := newOutageWorld(t, 20)
	w.cut(0, 10)
	w.cfg.AgentRemovalInterval = time.Minute
	w.failOver(10)
	w.expectAfter(17*time.Minute, 1)
	w.expectAfter(time.Minute, 2)
}
