package mesos

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
)

// replayed is the output of `muster replay --verify -o json`.
type replayed struct {
	Steps, Effects, Checked uint64
	Truncated               bool
	Difference, End         string
}

// Replaying a leader's recording reproduces that leader's decisions byte for byte, even if the leader was under load or
// was killed.
func TestRecordedDecisionsReplay_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	dir := t.TempDir()
	for _, d := range c.Machines {
		d.Args = []string{"--record", filepath.Join(dir, d.Name), "--record-effects"}
		d.Kill()
		if err := d.Start(); err != nil {
			t.Fatal(err)
		}
	}
	for round := range 3 {
		leader := c.AwaitLeader()
		f := e2e.Subscribe(t, c.OtherNode(leader), client.JSON, nil)
		var ids []string
		for _, d := range c.Running() {
			ids = append(ids, f.Launch(d.IP, fmt.Sprintf("r%d-%s", round, d.Name), 10, "exit 0")...)
		}
		f.AwaitState(mesos.TaskState_TASK_FINISHED, ids...)
		leader.Kill()
		if err := leader.Start(); err != nil {
			t.Fatal(err)
		}
		f.Teardown() // tear down through the next leader, to free the offers for the next framework
	}
	c.AwaitLeader()
	files, err := filepath.Glob(filepath.Join(dir, "*", "*.000.rec"))
	if err != nil || len(files) < 3 {
		t.Fatalf("recordings: %v, %v", files, err)
	}
	killed := 0
	for _, file := range files {
		out := filepath.Join(t.TempDir(), "effects")
		first := replay(t, file, out)
		if first.Truncated {
			killed++
		}
		if first.Steps == 0 || first.Difference != "" || first.Checked != first.Steps {
			t.Errorf("%s: %+v", file, first)
		}
		again := out + "2"
		replay(t, file, again, "--until", strconv.FormatUint(first.Steps, 10)) // the current leader's recording is still growing
		if a, b := read(t, out), read(t, again); a != b || len(a) == 0 {
			t.Errorf("%s: replaying the recording twice gave different or empty results (%d and %d bytes)",
				file, len(a), len(b))
		}
	}
	if killed == 0 {
		t.Error("expected a recording to show that its leader was killed, but none does")
	}
}

func replay(t *testing.T, file, effects string, more ...string) (r replayed) {
	t.Helper()
	out, err := testbed.Run(t.Context(), e2e.Binary, append([]string{"cluster", "replay", file, "--verify", "--effects", effects, "-o", "json"}, more...)...)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(out, &r); err != nil {
		t.Fatalf("%v in %s", err, out)
	}
	return r
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
