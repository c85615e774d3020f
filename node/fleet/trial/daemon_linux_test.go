package trial

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

func newDaemon(dir string) *Daemon {
	return &Daemon{store: storeIn(dir), self: handover{InstalledPath: testBinary}, restart: make(chan struct{})}
}

func TestStageAcceptsOneChange(t *testing.T) {
	dir := t.TempDir()
	d, forged := newDaemon(dir), errors.New("wrong digest")
	binary := io.MultiReader(strings.NewReader("binary"), iotest.ErrReader(forged))
	if err := d.Stage(Change{Kind: Binary, ID: "v2", Binary: binary}); !errors.Is(err, forged) {
		t.Errorf("got %v, want the read error", err)
	}
	expectFiles(t, dir, 0)
	check(d.Stage(configure("a").Change))
	check(d.Stage(configure("a").Change))
	onTrial := newDaemon(dir)
	onTrial.self.OnTrial = true
	for _, d := range []*Daemon{d, onTrial} {
		if err := d.Stage(configure("b").Change); !errors.Is(err, ErrBusy) {
			t.Errorf("got %v, want ErrBusy", err)
		}
	}
	if got := d.Status(Settings); got != (Status{ID: "a", Phase: Pending}) {
		t.Errorf("got %+v", got)
	}
}

func TestOnlyNewFaultsFailTrial(t *testing.T) {
	d := newDaemon(t.TempDir())
	h := Health{Faults: map[string]string{"isolated": "no peers"}}
	check(d.WatchHealth(t.Context(), func() Health { return h }, nil))
	check(d.Stage(configure("a").Change))
	_, change, err := d.store.load()
	check(err)
	h.Faults["tasks"] = "no cgroups"
	if got := h.problem(change.Faults); got != "no cgroups" {
		t.Errorf("got the problem %q", got)
	}
}

func TestFlappingDaemonIsNotConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &child{reports: make(chan report, 3*healthyReports)}
		for i := range cap(c.reports) {
			c.reports <- report{Healthy: (i+1)%healthyReports != 0, Problem: "offline"}
		}
		if err := c.awaitHealth(t.Context(), time.Minute); err == nil || !strings.HasSuffix(err.Error(), "offline") {
			t.Errorf("got %v", err)
		}
	})
}
