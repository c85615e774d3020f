//go:build release

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"muster/isolate/isolatetest"
)

func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

func TestTwentyWorkersPassAllPhases(t *testing.T) {
	isolatetest.NeedRoot(t)
	output := filepath.Join(t.TempDir(), "rig.json")
	err := run(t.Context(), []string{
		"-muster", "../../../bin/muster", "-nodes", "20", "-per-process", "12", "-idle", "200ms", "-timeout", "2m",
		"-o", output, "-phases", defaultPhases + ",global,update,load,small", "-small", "5",
		"-services", "3", "-volumes", "1", "-replicated", "1", "-worker-cores", "0.5",
	})
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(output)
	if err != nil {
		t.Fatal(err)
	}
	var list []measurement
	if err := json.Unmarshal(text, &list); err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, m := range list {
		got[m.Name] = m.Value
	}
	for _, name := range []string{
		"join/time", "join/worker-cpu", "service/time", "reads/worker-state", "dns/time", "leader-killed/time",
		"restart/time", "idle/leader-memory", "idle/voter-memory", "idle/worker-memory", "join/networked",
		"settings/time", "churn/worker-traffic", "churn/worker-live-memory", "global/time", "update/time",
		"update/leader-cpu-per-instance", "load/status-slowest", "load/restart-slowest", "small/time",
	} {
		if got[name] <= 0 {
			t.Errorf("%s = %v, want a positive value", name, got[name])
		}
	}
	if got["idle/leader-sockets"] < 20 {
		t.Errorf("the leader has %v sockets, want at least one for each of the 20 workers", got["idle/leader-sockets"])
	}
	if before, after := got["join/raft-term"], got["leader-killed/raft-term"]; after <= before {
		t.Errorf("expected the Raft term to increase after killing the leader, but it went from %v to %v",
			before, after)
	}
}
