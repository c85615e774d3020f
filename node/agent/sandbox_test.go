package agent

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/node/agent/sandbox"
)

// fakeGC makes sandbox garbage collection see the given disk usage. It returns a clock offset; setting the offset makes
// all sandboxes appear that much older.
func (r *rig) fakeGC(usage float64) *atomic.Int64 {
	var older atomic.Int64
	begin := realNow
	r.cfg.GC = sandbox.GCConfig{
		Now:   func() time.Time { return begin.Add(time.Duration(older.Load())) },
		Usage: func(string) (float64, error) { return usage, nil },
	}
	return &older
}

var realNow = time.Now() // file timestamps use the real clock, not synctest's

func TestSandboxesAreRemovedWhenOldEnough(t *testing.T) {
	for name, c := range map[string]struct {
		usage float64
		keep  time.Duration
	}{
		"empty disk": {0, 151 * time.Hour},
		"half full":  {.5, 67 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, nil)
				older := r.fakeGC(c.usage)
				r.ready()
				defer r.end()
				r.launch(frameworkInfo(), command("done"), command("runs"))
				done, _ := r.driver.Spec(r.container("done"))
				live, _ := r.driver.Spec(r.container("runs"))
				r.exit("done", isolate.Exit{})
				r.settle()
				other := filepath.Join(r.cfg.Dir, "slaves", "older", "frameworks", "f", "executors", "e", "runs")
				outside := filepath.Join(t.TempDir(), "outside")
				for _, dir := range []string{filepath.Join(other, "c"), outside} {
					if err := os.MkdirAll(dir, 0o755); err != nil {
						t.Fatal(err)
					}
				}
				for from, to := range map[string]string{
					filepath.Join(other, "latest"): "c", filepath.Join(done.Sandbox, "link"): outside,
					filepath.Join(r.cfg.Dir, "slaves", "link"): outside,
				} {
					if err := os.Symlink(to, from); err != nil {
						t.Fatal(err)
					}
				}
				older.Store(int64(c.keep - time.Minute))
				time.Sleep(2 * time.Minute)
				r.settle()
				if got := r.agent.State().GCStats; got != (sandbox.GCStats{Pending: 2}) || !exists(done.Sandbox) {
					t.Fatalf("garbage collection state = %+v, want 2 pending sandboxes and none removed yet", got)
				}
				older.Store(int64(c.keep + time.Hour))
				time.Sleep(2 * time.Minute)
				r.settle()
				if got := r.agent.State().GCStats; got != (sandbox.GCStats{Removed: 2}) {
					t.Errorf("garbage collection state = %+v, want 2 sandboxes removed", got)
				}
				if exists(done.Sandbox) || exists(filepath.Join(r.cfg.Dir, "slaves", "older")) {
					t.Error("an old sandbox was not removed")
				}
				if !exists(live.Sandbox) || !exists(outside) {
					t.Error("a sandbox in use or an unrelated file was removed")
				}
			})
		})
	}
}

func TestSandboxAgeStartsAtTaskExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.fakeGC(1)
		r.cfg.GC.Usage = func(string) (float64, error) { return 0, nil }
		r.ready()
		defer r.end()
		r.launch(frameworkInfo(), command("t"))
		spec, _ := r.driver.Spec(r.container("t"))
		before, err := os.Stat(spec.Sandbox)
		if err != nil {
			t.Fatal(err)
		}
		r.exit("t", isolate.Exit{})
		r.settle()
		after, err := os.Stat(spec.Sandbox)
		if err != nil || !after.ModTime().After(before.ModTime()) {
			t.Errorf("the sandbox's modification time is %v after the task exited, want it later than %v (error %v)",
				after.ModTime(), before.ModTime(), err)
		}
	})
}
