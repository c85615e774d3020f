package volumes

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// differences returns the IDs in the recovery report, by kind. It returns nil while the cluster has no leader.
func (l *ledger) differences() map[string][]string {
	var report struct{ Differences []struct{ ID, Kind string } }
	if l.Running()[0].GetJSON(l.t.Context(), "/muster/v1/recovery", &report) != nil {
		return nil
	}
	ids := map[string][]string{}
	for _, d := range report.Differences {
		ids[d.Kind] = append(ids[d.Kind], d.ID)
	}
	return ids
}

// The snapshot is saved during a move. Before it is restored, the move finishes and another service is created.
func TestRestoredSnapshotAdoptsNewerInstances_Long(t *testing.T) {
	t.Parallel()
	l := newLedger(t, 3)
	source, saved, hold := l.host(), filepath.Join(t.TempDir(), "snapshot"), filepath.Join(l.shared, "hold")
	target := l.otherThan(source)
	e2e.NoError(t, os.WriteFile(hold, nil, 0o644))
	moved := make(chan error, 1)
	go func() {
		_, err := e2e.TryCLI("service", "move", "db", "--to", target.Name, "--api", source.API())
		moved <- err
	}()
	l.awaitPhase(source, "stopping")
	l.run("cluster", "snapshot", "save", "--unencrypted", saved)
	e2e.NoError(t, os.Remove(hold))
	e2e.NoError(t, <-moved)
	web := l.file("{id: /web, cmd: sleep 1000, cpus: 0.1, mem: 32, portDefinitions: [{port: 0}, {port: 0}]}")
	l.run("service", "run", web)
	type task struct {
		ID, State string
		Ports     [2]int
	}
	tasks := func() []task {
		var all struct{ Tasks []task }
		e2e.NoError(t, source.GetJSON(t.Context(), "/v2/tasks", &all))
		return all.Tasks
	}
	before := tasks()

	for _, d := range l.Nodes {
		d.Kill()
	}
	e2e.CLI(t, "cluster", "snapshot", "restore", saved, "--dir", source.Dir, "--confirm", "muster")
	for _, d := range l.Nodes {
		d.MustStart()
	}
	e2e.Await(t, "the report", func() bool {
		found := l.differences()
		return found["adopted"] != nil && found["service"] != nil && found["orphan"] != nil
	})
	l.AwaitLeader()
	t.Log("\n" + l.run("cluster", "recovery"))
	held := l.differences()["move"][0]
	out, _ := exec.Command(e2e.Binary, "doctor", "--api", l.api()).CombinedOutput() // fails because of the differences
	if text := string(out); !strings.Contains(text, held) || !strings.Contains(text, "no instance uses the volumes") {
		t.Errorf("doctor does not report the held move and the orphan:\n%s", text)
	}
	l.reject("has since switched", "cluster", "recovery", "confirm", held)
	l.run("cluster", "recovery", "discard", held)
	l.reject("does not exist", "cluster", "recovery", "discard", held)
	l.run("service", "run", web)
	e2e.Await(t, "the same tasks as before the recovery", func() bool { return slices.Equal(tasks(), before) })
	l.run("service", "restart", "db")
	if l.expectNoLoss("the recovery"); l.host() != target {
		t.Errorf("the instance runs on %s, want %s", l.host().Name, target.Name)
	}
}
