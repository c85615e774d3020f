package link

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/offers/protocol"
)

func agentHeartbeat(cpus float64) up {
	beat := &protocol.Heartbeat{MarginOffsets: &protocol.Lessons{Cpus: &cpus}}
	return &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Heartbeat{Heartbeat: beat}}
}

func agentProbe() up {
	m := agentHeartbeat(1)
	m.GetHeartbeat().Probe = new(true)
	return m
}

func masterHeartbeat(cpus float64) down {
	beat := agentHeartbeat(cpus).GetHeartbeat()
	return &protocol.MasterToAgent{Message: &protocol.MasterToAgent_Heartbeat{Heartbeat: beat}}
}

func TestOnlyRepeatedHeartbeatsGoThroughTheMesh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var via string
		var meshInterval time.Duration
		f := &HeartbeatFilter{
			Next:             func(up) error { via = "link"; return nil },
			ReportAgentAlive: func(within time.Duration) bool { via = "mesh"; return meshInterval <= within },
		}
		for _, step := range []struct {
			name         string
			m            up
			meshInterval time.Duration
			want         string
		}{
			{"first", agentHeartbeat(1), time.Second, "link"},
			{"repeated", agentHeartbeat(1), time.Second, "mesh"},
			{"probe", agentProbe(), time.Second, "link"},
			{"repeated probe", agentProbe(), time.Second, "link"},
			{"changed", agentHeartbeat(2), time.Second, "link"},
			{"repeated, but the mesh is too slow", agentHeartbeat(2), 10 * time.Second, "link"},
			{"registration", upward("v"), time.Second, "link"},
			{"first after the registration", agentHeartbeat(2), time.Second, "link"},
		} {
			synctest.Sleep(15 * time.Second)
			via, meshInterval = "", step.meshInterval
			if err := f.Send(step.m); err != nil || via != step.want {
				t.Errorf("%s: sent via %q, %v; want %q", step.name, via, err, step.want)
			}
		}
	})
}

// countingSender counts the messages to an agent.
type countingSender struct{ sent int }

func (s *countingSender) Send(down) error { s.sent++; return nil }
func (s *countingSender) Close(error)     {}

func TestLeaderRepeatsTheLatestHeartbeatOfAnOpenLink(t *testing.T) {
	master, agent := &port{term: 1}, &countingSender{}
	r := &HeartbeatRepeater{Acceptor: master}
	_, l, err := r.Open("a", agent)
	if err != nil {
		t.Fatal(err)
	}
	check := func(step string, err error, wantReceived, wantSent int) {
		t.Helper()
		if _, got, _ := master.state(); err != nil || len(got) != wantReceived || agent.sent != wantSent {
			t.Fatalf("%s: the master received %d messages and the agent %d, err = %v; want %d and %d",
				step, len(got), agent.sent, err, wantReceived, wantSent)
		}
	}
	check("repeat before the first heartbeat", r.Repeat("a"), 0, 0)
	check("heartbeat", l.Receive(agentHeartbeat(1)), 1, 0)
	check("response", master.down().Send(masterHeartbeat(5)), 1, 1)
	check("repeat for another peer", r.Repeat("b"), 1, 1)
	check("repeat", r.Repeat("a"), 2, 1)
	check("same response", master.down().Send(masterHeartbeat(5)), 2, 1)
	check("changed response", master.down().Send(masterHeartbeat(6)), 2, 2)
	toAgent := master.down()
	_, abandoned, err := r.Open("a", &countingSender{})
	check("abandoned link arrives late", err, 2, 2)
	abandoned.Closed(ErrClosed)
	check("repeat after the abandoned link", r.Repeat("a"), 3, 2)
	check("probe", l.Receive(agentProbe()), 4, 2)
	check("same response to a probe", toAgent.Send(masterHeartbeat(6)), 4, 3)
	l.Closed(ErrClosed)
	check("repeat after closing", r.Repeat("a"), 4, 3)
}
