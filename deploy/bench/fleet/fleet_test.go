package fleet

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"

	"muster/deploy/testbed"
)

func TestInvalidScenarioIsRejected(t *testing.T) {
	for want, cfg := range map[string]Config{
		"nodes must be between 4 and 1000, got 3": {Nodes: 3},
		`unknown phase "idel"`:                    {Nodes: 9, Phases: []Phase{"idel"}},
		"not supported for Nomad":                 {Nodes: 9, Nomad: true, Phases: []Phase{Starve}},
		"must come first":                         {Nodes: 9, Phases: []Phase{Restart, Idle}},
		"must come last":                          {Nodes: 9, Phases: []Phase{Dead, Restart}},
		"at least 6 nodes":                        {Nodes: 5, Phases: []Phase{Dead}},
		"must be positive":                        {Nodes: 9, Window: -1},
	} {
		if _, err := Run(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Run(%+v) returned %v, want an error containing %q", cfg, err, want)
		}
	}
	if err := (Config{Nodes: 9, Phases: Phases}).validate(); err != nil {
		t.Error(err)
	}
}

func TestPlanDeploysTheServiceOnce(t *testing.T) {
	for want, cfg := range map[string]Config{
		"[join idle]":                        {Phases: []Phase{Idle}},
		"[join idle service leader restart]": {Phases: []Phase{Idle, Leader, Restart}},
		"[join service restart]":             {Phases: []Phase{Service, Restart}},
		"[join restart]":                     {Phases: []Phase{Restart}, Nomad: true},
	} {
		if got := fmt.Sprint(cfg.plan()); got != want {
			t.Errorf("plan() for configuration %+v = %s, want %s", cfg, got, want)
		}
	}
}

const procFiles = `IpExt: InNoRoutes InOctets OutOctets
IpExt: 0 5000 3000
Tcp: MaxConn CurrEstab
Tcp: -1 3
 face |bytes packets errs drop fifo frame compressed multicast|bytes packets
    lo: 1000 10 0 0 0 0 0 0 1000 10
  eth0:4560 40 0 0 0 0 0 0 2280 20
RssAnon:	   14000 kB
`

func TestTrafficExcludesLoopback(t *testing.T) {
	got, err := parseCounters(procFiles)
	if want := (counters{bytes: 6000, packets: 60, connections: 3, privateKB: 14000}); err != nil || got != want {
		t.Errorf("parseCounters() = %+v, %v, want %+v", got, err, want)
	}
	if got, err := parseCounters(strings.Replace(procFiles, "OutOctets", "Other", 1)); err == nil {
		t.Errorf("parseCounters() = %+v, want an error because a counter is missing", got)
	}
}

func FuzzParseCounters(f *testing.F) {
	f.Add(procFiles)
	f.Fuzz(func(t *testing.T, text string) {
		if c, err := parseCounters(text); err == nil && !strings.Contains(text, "InOctets") {
			t.Errorf("parseCounters() = %+v for text without counters, want an error", c)
		}
	})
}

func TestCPUTimeOfOwnProcess(t *testing.T) {
	if used, err := cpuTime(os.Getpid()); err != nil || used <= 0 {
		t.Errorf("got %v, %v", used, err)
	}
}

func TestStagesOfFailedWorkers(t *testing.T) {
	var state clusterState
	if err := json.Unmarshal([]byte(`{
		"slaves": [{"id": "S1", "hostname": "healthy", "active": true}, {"id": "S2", "hostname": "disconnected"}],
		"frameworks": [{"tasks": [
			{"slave_id": "S1", "state": "TASK_RUNNING"}, {"slave_id": "S2", "state": "TASK_RUNNING"}
		]}]
	}`), &state); err != nil {
		t.Fatal(err)
	}
	members := testbed.Members{Nodes: []testbed.Member{{Name: "healthy", Alive: true}, {Name: "disconnected"}}}
	for name, want := range map[string]map[Stage]bool{
		"healthy":      {NotAlive: false, Inactive: false, Unreachable: false},
		"disconnected": {NotAlive: true, Inactive: true, Unreachable: false},
		"unreachable":  {NotAlive: true, Inactive: true, Unreachable: true},
	} {
		if got := state.reached(members, name); !maps.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}
