package sim

import (
	"context"
	"net"
	"testing"
	"time"
)

func TestHeartbeatsAreAnswered(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	attending, leave := context.WithCancel(ctx)
	defer leave()
	w := Heartbeats{Agents: 20, Interval: 200 * time.Millisecond}
	w.OnResponse = func(n int) { // n is the total over all agents
		if n == 2*w.Agents {
			leave()
		}
	}
	led := make(chan error, 1)
	go func() { led <- w.Lead(ctx, l) }()
	report, err := w.RunAgents(attending, l.Addr().String(), func() {})
	if err != nil {
		t.Fatal(err)
	}
	if len(report.Answered) < 2*w.Agents || report.Broken > 0 {
		t.Errorf("got %d heartbeat responses for %d agents and %d broken links, want 2 per agent and 0",
			len(report.Answered), w.Agents, report.Broken)
	}
	stop()
	if err := <-led; err != nil {
		t.Error(err)
	}
}

func TestLeaderlessFleetReportsMissingAgents(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	stop()
	if _, err := (Heartbeats{Agents: 2}).RunAgents(ctx, "127.0.0.1:1", func() { t.Error("ready without a leader") }); err == nil {
		t.Fatal("RunAgents() succeeded without a leader, want an error")
	}
}
