package allocator

import (
	"fmt"
	"testing"
	"time"

	"muster/offers/resource"
)

// TestFiltersPerAgentAreLimited launches tasks of varying sizes and declines each remainder for days. The number of
// filters must stay limited, and the latest filter must still apply.
func TestFiltersPerAgentAreLimited(t *testing.T) {
	set := func(text string) resource.Set {
		s, err := resource.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	now, long, short := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC), 240*time.Hour, 5*time.Second
	a := New(Config{})
	a.AddFramework(now, "f", FrameworkOptions{Roles: []string{"r"}, Active: true})
	a.AddAgent(now, "a", AgentOptions{Total: set("cpus:4;mem:10000")}, nil)
	for i := range 1000 {
		offers := a.Allocate(now)
		if len(offers) != 1 {
			t.Fatalf("got %d offers after %d tasks, want 1", len(offers), i)
		}
		task := set(fmt.Sprint("mem:", i+1)).Allocate("r")
		a.RecoverResources(now, "f", "a", offers[0].Resources.Sub(task), &long)
		a.RecoverResources(now, "f", "a", task, nil)
		now = now.Add(time.Second)
	}
	if n := len(a.agents["a"].refusals); n > maxRefused+1 {
		t.Errorf("the agent stores %d declined resource sets, want at most %d", n, maxRefused+1)
	}
	a.RecoverResources(now, "f", "a", a.Allocate(now)[0].Resources, &short)
	if again := a.Allocate(now); len(again) > 0 {
		t.Errorf("declined resources were offered again immediately: %v", again)
	}
}
