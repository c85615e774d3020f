package allocator

import (
	"fmt"
	"testing"
	"time"

	"muster/offers/resource"
)

func TestSelectionLimitsCandidatesUntilDisconnection(t *testing.T) {
	const agents = 100
	total, err := resource.Parse("cpus:1")
	if err != nil {
		t.Fatal(err)
	}
	a, now := New(Config{}), time.Unix(1, 0)
	a.AddFramework(now, "f", FrameworkOptions{Roles: []string{"r"}, Suppressed: []string{"r"}, Active: true})
	for n := range agents {
		a.AddAgent(now, fmt.Sprint(n), AgentOptions{Total: total}, nil)
	}
	a.Allocate(now)
	a.ReviveAgents(now, "f", "r", []string{"7"}, nil)
	if n := len(a.candidates()); n != 1 {
		t.Errorf("reviving one agent makes %d agents candidates, want 1", n)
	}
	a.DeactivateFramework(now, "f")
	a.ActivateFramework(now, "f")
	if n := len(a.Allocate(now)); n != agents {
		t.Errorf("got %d offers after a disconnection, want %d", n, agents)
	}
}
