package usage

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
)

// oversubscriptionNode is a node in /muster/v1/oversubscription.
type oversubscriptionNode struct {
	Node string
	Now  struct{ Total struct{ CPUs float64 } }
	Past []struct{ Time time.Time }
}

// An operator exports task usage through any node and replays it to estimate the savings from oversubscription.
func TestUsageIsExportedAndReplayed(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	other := c.OtherNode(leader)
	f := e2e.Subscribe(t, leader, client.Protobuf, nil)
	f.AwaitState(mesos.TaskState_TASK_RUNNING, f.Launch(other.IP, "run", 2, "sleep 1000")...)
	other.Kill()
	remember(t, filepath.Join(other.Dir, "agent", "usage"), 30)
	other.MustStart()
	c.AwaitLeader()
	api := []string{"--api", leader.API()}
	file := filepath.Join(t.TempDir(), "usage.csv.gz")
	export := func(args ...string) ([]byte, error) {
		return e2e.TryCLI(append(append([]string{"task", "usage", "export"}, args...), api...)...)
	}
	var shape struct {
		Groups []struct {
			Resource string
			Shape    struct {
				Tasks, Machines int
				Recorded        bool
			}
			Rows []struct {
				Estimator string
				Savings   struct{ Value float64 }
			}
		}
	}
	e2e.Await(t, "the running tasks in the history", func() bool {
		if _, err := export("--file", file, "--node", other.Name); err != nil {
			t.Fatal(err)
		}
		e2e.ParseJSON(t, e2e.CLI(t, "cluster", "simulate", "oversubscription", "--trace", file, "-o", "json"), &shape)
		return shape.Groups[0].Shape.Tasks == 32
	})
	for _, g := range shape.Groups {
		if !g.Shape.Recorded || g.Shape.Machines != 1 {
			t.Errorf("%s: %+v", g.Resource, g.Shape)
		}
		for _, r := range g.Rows {
			// Every task uses a quarter of its allocation.
			if r.Estimator == "oracle" && (r.Savings.Value < .7 || r.Savings.Value > .8) {
				t.Errorf("%s: savings = %.3f, want 0.7 to 0.8", g.Resource, r.Savings.Value)
			}
		}
	}

	var all struct {
		Nodes []oversubscriptionNode
		Away  []struct{ Node, Reason string }
	}
	for _, address := range []string{leader.API(), other.AgentAPI()} {
		for _, d := range c.Nodes {
			var one oversubscriptionNode
			if err := leader.ClientAt(address, client.JSON).GetJSON(t.Context(), "/muster/v1/oversubscription?node="+d.Name, &one); err != nil || one.Node != d.Name || one.Now.Total.CPUs != 8 {
				t.Errorf("%s through %s: %+v, %v", d.Name, address, one, err)
			}
		}
		if err := leader.ClientAt(address, client.JSON).GetJSON(t.Context(), "/muster/v1/oversubscription?node=*&points=1", &all); err != nil || len(all.Nodes) != 3 || len(all.Away) != 0 || len(all.Nodes[0].Past) != 1 {
			t.Errorf("usage of all nodes via %s: unexpected result %+v, %v", address, all, err)
		}
	}
	if text := string(e2e.CLI(t, append([]string{"node", "oversubscription", "--since", "1h"}, api...)...)); strings.Count(text, "CPUs predicted peak") != 3 {
		t.Errorf("%s", text)
	}

	other.Kill()
	e2e.Await(t, "the export from the stopped node to fail", func() bool {
		_, err := export("--node", other.Name)
		return err != nil && strings.Contains(err.Error(), "node "+other.Name+" has been unresponsive since")
	})
	if _, err := export("--file", file); err == nil || !strings.Contains(err.Error(), "no node has usage history") || !strings.Contains(err.Error(), "skipped: node "+other.Name) {
		t.Errorf("export from nodes without tasks: got %v, want them reported as skipped", err)
	}
	if _, err := export("--node", "nobody"); err == nil || !strings.Contains(err.Error(), `none is called "nobody"`) {
		t.Errorf("export from an unknown node: unexpected result %v", err)
	}
	if kept, err := filepath.Glob(filepath.Join(filepath.Dir(file), ".*")); err != nil || len(kept) > 0 {
		t.Errorf("temporary files were left behind: %v %v", kept, err)
	}
	if err := leader.GetJSON(t.Context(), "/muster/v1/oversubscription?node=*", &all); err != nil || len(all.Nodes) != 2 || len(all.Away) != 1 || all.Away[0].Node != other.Name {
		t.Errorf("without %s: %+v, %v", other.Name, all, err)
	}
	other.MustStart()
	c.AwaitLeader() // wait for a leader, so that cleanup can stop the tasks
}

// remember writes a fake usage history, in which each task ran for a day and has finished.
func remember(t *testing.T, file string, tasks int) {
	t.Helper()
	var text bytes.Buffer
	text.WriteString(`{"muster_usage_history":1}` + "\n")
	for i := range tasks {
		var steps [][4]float32
		for s := range 288 {
			cpus := .25 + .01*float32((s+i)%7)
			steps = append(steps, [4]float32{cpus, cpus, 250e6, 260e6})
		}
		line, err := json.Marshal(map[string]any{
			"id": fmt.Sprintf("container-%d", i), "last": time.Now().Add(-5 * time.Minute).Truncate(5 * time.Minute), "steps": steps, "ended": true,
			"use": map[string]any{"CPUs": .25, "Mem": 250e6, "CPUsLimit": 1, "MemLimit": 1e9, "Task": fmt.Sprintf("job-%d", i)},
		})
		if err != nil {
			t.Fatal(err)
		}
		text.Write(append(line, '\n'))
	}
	if err := os.WriteFile(file, text.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
}
