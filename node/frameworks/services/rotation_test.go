package services

import (
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/netmap/mapdelay"
	"muster/offers/extension/tasklabel"
	"muster/offers/registry"
)

const rotationOffer = "offer a cpus:4;mem:4096;ports:[31000-32000]"

// playLines runs scenario commands and returns their output.
func (w *world) playLines(lines ...string) string {
	w.out.Reset()
	return w.play("> " + strings.Join(lines, "\n> ") + "\n")
}

func TestOldInstanceServesUntilItsReplacementListens(t *testing.T) {
	w := newWorld(t)
	w.playLines(`run :: {"id":"/web","cmd":"a"}`, rotationOffer, "is web#1 RUNNING listening", `change /web :: {"cmd":"b"}`)
	launch := w.s.placer(w.now, w.s.services["/web"], nil).nextLaunch(w.s.App("/web"), 0, nil)
	if got := launch.Labels[tasklabel.AwaitPorts]; got != "1" {
		t.Errorf("the replacement must open %q ports, want 1", got)
	}
	if out := w.playLines(rotationOffer, "is web#2 RUNNING waiting", "wait 10s"); strings.Contains(out, "kill") {
		t.Errorf("the old instance was killed too early:\n%s", out)
	}
	if out := w.playLines("is web#2 RUNNING listening", "wait 10s"); !strings.Contains(out, "kill web#1") {
		t.Errorf("the old instance was not killed:\n%s", out)
	}
}

func TestInstanceIsDrainedOnlyIfAnotherServes(t *testing.T) {
	for change, want := range map[string]bool{
		`{"instances":1}`:                          true,
		`{"instances":0}`:                          false,
		`{"instances":1,"shutdownDelaySeconds":2}`: false,
		`{"cmd":"b","upgradeStrategy":{"minimumHealthCapacity":0,"maximumOverCapacity":0}}`: false,
	} {
		w := newWorld(t)
		w.playLines(`run :: {"id":"/web","cmd":"a","instances":2}`, rotationOffer, "is web#1 web#2 RUNNING",
			"change /web :: "+change)
		if p := w.s.drainPolicy(w.s.tasks[w.ids["web#2"]]); (p.GetDrainTimeout() != nil) != want {
			t.Errorf("after %s: got the kill policy %v", change, p)
		}
	}
}

func TestDrainDoesNotKeepANodeLocalPortClosed(t *testing.T) {
	for nodes, want := range map[string]bool{"all": true, "instances": false} {
		w := newWorld(t)
		w.playLines(`run :: {"id":"/web","cmd":"a","instances":2,"constraints":[["hostname","UNIQUE"]],`+
			`"networks":[{"mode":"container","name":"muster"}],"publish":[{"port":80,"nodes":"`+nodes+`"}]}`,
			"offer a,b cpus:4;mem:4096;ports:[31000-32000]", "is web#1 web#2 RUNNING")
		i := w.s.tasks[w.ids["web#2"]]
		i.Killed = i.Started
		if p := w.s.drainPolicy(i); (p.GetDrainTimeout() != nil) != want {
			t.Errorf("with nodes: %s, got the kill policy %v", nodes, p)
		}
	}
}

func TestOneNodeCannotRaiseTheRequiredPorts(t *testing.T) {
	w := newWorld(t)
	w.playLines(`run :: {"id":"/web","cmd":"a","instances":2}`, rotationOffer, "is web#1 web#2 RUNNING listening")
	w.s.tasks[w.ids["web#2"]].OpenPorts = 9
	if got := w.s.services["/web"].countOpenPorts(); got != 1 {
		t.Errorf("got %d ports, want 1", got)
	}
}

func TestUnhealthyInstanceIsNotDrained(t *testing.T) {
	w := newWorld(t)
	w.playLines(`run :: {"id":"/web","cmd":"a","instances":2}`, rotationOffer, "is web#1 web#2 RUNNING")
	i := w.s.tasks[w.ids["web#2"]]
	i.Failing = true
	if p := w.s.drainPolicy(i); p != nil {
		t.Errorf("got the kill policy %v", p)
	}
}

func TestNewShutdownDelayAppliesToOldInstances(t *testing.T) {
	w := newWorld(t)
	w.playLines(`run :: {"id":"/web","cmd":"a"}`, rotationOffer, "is web#1 RUNNING",
		`change /web :: {"shutdownDelaySeconds":7}`)
	if p := w.s.drainPolicy(w.s.tasks[w.ids["web#1"]]); p.GetShutdownDelay().GetNanoseconds() != 7e9 {
		t.Errorf("got the kill policy %v, want a delay of 7 s", p)
	}
}

func TestListeningInstanceWaitsForBatchedNetworkMaps(t *testing.T) {
	for _, c := range []struct {
		nodes int
		state string
		want  time.Duration
	}{{32, "RUNNING listening", 0}, {33, "RUNNING listening", 5 * time.Second}, {33, "RUNNING", 0}} {
		w := newWorld(t)
		w.playLines(`run :: {"id":"/web","cmd":"a","instances":2}`, rotationOffer, "is web#1 web#2 "+c.state)
		w.members = make([]*registry.Agent, c.nodes)
		if p := w.s.drainPolicy(w.s.tasks[w.ids["web#2"]]); p.GetShutdownDelay().GetNanoseconds() != int64(c.want) {
			t.Errorf("%+v: got the kill policy %v", c, p)
		}
	}
}

func TestResidentInstanceHasAShortDrainTimeout(t *testing.T) {
	w := newWorld(t)
	w.playLines(`run :: {"id":"/db","cmd":"a","instances":2}`, rotationOffer, "is db#1 db#2 RUNNING")
	w.s.App("/db").Container = &definition.Container{Volumes: []definition.Volume{{Persistent: &definition.Persistent{}}}}
	if p := w.s.drainPolicy(w.s.tasks[w.ids["db#2"]]); p.GetDrainTimeout().GetNanoseconds() != 10e9 {
		t.Errorf("got the kill policy %v, want a timeout of 10 s", p)
	}
}

func TestStoppingInstanceWaitsUntilNodesFollowANewLeader(t *testing.T) {
	w := newWorld(t)
	w.playLines(`run :: {"id":"/web","cmd":"a","instances":2}`, rotationOffer, "is web#1 web#2 RUNNING listening")
	w.lead()
	w.playLines("is web#1 web#2 RUNNING listening")
	w.members = make([]*registry.Agent, 1000)
	for elapsed, want := range map[time.Duration]time.Duration{0: 25, 12: 13, 30: 5} {
		w.s.lastSettled = w.s.tookOver.Add(elapsed * time.Second)
		p := w.s.drainPolicy(w.s.tasks[w.ids["web#2"]])
		if w.s.tookOver.IsZero() || p.GetShutdownDelay().GetNanoseconds() != int64(want*time.Second) {
			t.Errorf("%d s after the failover at %v: got the kill policy %v, want a delay of %d s", elapsed, w.s.tookOver, p, want)
		}
	}
	w.members, w.cluster.MapIsPaused = nil, func() bool { return true }
	if p := w.s.drainPolicy(w.s.tasks[w.ids["web#2"]]); p.GetShutdownDelay().GetNanoseconds() != int64(mapdelay.MaxFailoverLag) {
		t.Errorf("while the map is paused: got the kill policy %v, want a delay of %v", p, mapdelay.MaxFailoverLag)
	}
}
