package consensus

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"muster/offers/registry"
	"muster/offers/registry/gate"
)

// clusterUsing returns three voters that have applied an operation of a format. The nodes in the returned map report
// that they lack the format.
func clusterUsing(t *testing.T, format gate.Format) (*cluster, *sync.Map) {
	downgraded, op := &sync.Map{}, registry.UpdateEntriesOp(format)
	c := newCluster(t, func(cfg *Config) {
		cfg.SupportedKind = func(node string) int {
			if _, ok := downgraded.Load(node); ok {
				return op.Kind() - 1
			}
			return registry.NewestKind()
		}
	})
	c.grow(3, 3, 0)
	if err := propose(c.leader(time.Second), op); err != nil {
		t.Fatal(err)
	}
	time.Sleep(3 * highWaterInterval)
	return c, downgraded
}

func TestNewFormatWaitsUntilUpgradeIsFinished(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, func(cfg *Config) { cfg.InitialFormat = gate.OnDemand })
		c.grow(3, 3, 0)
		l := c.leader(time.Second)
		if err := propose(l, registry.UpdateEntriesOp(gate.OnDemand)); err != nil {
			t.Fatal(err)
		}
		err := propose(l, registry.UpdateEntriesOp(gate.Current))
		if !errors.Is(err, registry.ErrTooNew) || registry.FormatOfKind(l.AcceptedKind()) != gate.OnDemand {
			t.Fatalf("got %v and the accepted kind %d before the upgrade was finished", err, l.AcceptedKind())
		}
		finish := &registry.Entry{Store: new(registry.VersionStore), Key: new("format"), Value: []byte("6")}
		if err := propose(l, registry.UpdateEntriesOp(gate.Current, finish)); err != nil {
			t.Fatal(err)
		}
		c.kill(l.cfg.Node)
		if err := propose(c.leader(time.Minute), registry.UpdateEntriesOp(gate.Current)); err != nil {
			t.Errorf("after the upgrade was finished: %v", err)
		}
	})
}

func TestDowngradedVoterIsRemovedAndBlocksNoWrites(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, downgraded := clusterUsing(t, gate.V3)
		l := c.leader(time.Second)
		downgraded.Store("n3", true)
		if err := propose(l, registry.UpdateEntriesOp(gate.V3)); err != nil {
			t.Errorf("a feature that is in use became unavailable: %v", err)
		}
		c.until(10*time.Second, "the removal of n3", func() bool { return !l.replica.member("n3") })
		if !l.IsOutdated("n3") || l.IsOutdated("n2") {
			t.Error("want only n3 to be reported as outdated")
		}
		downgraded.Clear()
		c.settled(time.Minute, 3, 0)
	})
}

// After a restart of all voters, the format is known only from entries that are not applied yet.
func TestDowngradedVoterGetsNoVotes(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, downgraded := clusterUsing(t, gate.V3)
		for _, id := range []string{"n3", "n2", "n1"} {
			c.kill(id)
		}
		downgraded.Store("n3", true)
		c.run("n2")
		old := c.run("n3")
		time.Sleep(10 * time.Millisecond)
		run := old.running.Load()
		old.standForElection(run.raft, run.contacts)
		if got := c.leader(time.Minute).cfg.Node; got != "n2" || len(old.leads) > 0 {
			t.Errorf("the downgraded node was elected; the leader is %s", got)
		}
	})
}

func TestLogOfNewFormatLooksLostOnlyToOlderReleases(t *testing.T) {
	for format, want := range map[gate.Format]bool{gate.V3: false, gate.V4: true} {
		virtual(t, func(t *testing.T) {
			c, _ := clusterUsing(t, format)
			for _, n := range c.all() {
				if err := n.running.Load().raft.Snapshot().Error(); err != nil {
					t.Fatal(err)
				}
			}
			for _, id := range []string{"n3", "n2", "n1"} {
				c.kill(id)
				if _, err := os.Stat(filepath.Join(c.dir(id), lostFile)); (err == nil) != want {
					t.Errorf("format %d: the fence of %s: %v", format, id, err)
				}
			}
			c.run("n1")
			c.run("n2")
			c.leader(10 * time.Second)
		})
	}
}

// withStore calls f with an open data directory.
func withStore(t *testing.T, dir string, f func(*store) error) {
	t.Helper()
	s, err := openStore(dir, newRaftLog(slog.New(slog.DiscardHandler)))
	if err == nil {
		err = errors.Join(f(s), s.close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestFenceDoesNotHideLostOrNewerLog(t *testing.T) {
	lost, newer := t.TempDir(), t.TempDir()
	withStore(t, newer, func(s *store) error { return s.raiseFence(registry.NewestKind()+1, 1) })
	withStore(t, lost, func(s *store) error { return s.raiseFence(firstFencedKind, 1) })
	if _, err := MoveLogAside(lost); err != nil {
		t.Fatal(err)
	}
	withStore(t, lost, func(s *store) error { return s.raiseFence(firstFencedKind, 1) })
	for name, dir := range map[string]string{"lost": lost, "newer": newer} {
		withStore(t, dir, func(s *store) error {
			if !s.lost.Load() {
				t.Errorf("the node may vote with a %s log", name)
			}
			return nil
		})
	}
}

func TestSnapshotWrittenAfterDowngradeIsRejected(t *testing.T) {
	dir := t.TempDir()
	write := func(to raft.SnapshotStore, index uint64) error {
		sink, err := to.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, nil)
		if err != nil {
			return err
		}
		return snapshot{registry.NewState()}.Persist(sink)
	}
	withStore(t, dir, func(s *store) error {
		return errors.Join(write(s.snaps.FileSnapshotStore, 1), s.raiseFence(firstFencedKind, 2),
			s.checkSnapshotAuthor(), write(s.snaps, 3), s.checkSnapshotAuthor(), write(s.snaps.FileSnapshotStore, 4))
	})
	if _, err := Read(dir); !errors.Is(err, ErrDamaged) {
		t.Errorf("Read: got %v, want ErrDamaged", err)
	}
	if _, err := ReadIncomplete(dir); err != nil {
		t.Errorf("ReadIncomplete: %v", err)
	}
	virtual(t, func(t *testing.T) {
		q, err := New(Config{Node: "n1", Dir: dir}, newNetwork().transport("n1"))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := q.Run(ctx); !errors.Is(err, ErrDamaged) {
			t.Errorf("got %v, want ErrDamaged", err)
		}
	})
}
