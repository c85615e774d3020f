package consensus

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"muster/offers/registry"
	"muster/offers/registry/gate"
)

// clusterUsing returns three voters that have applied an operation of a format. The nodes in the returned map report
// that they lack the format.
func clusterUsing(t *testing.T, format gate.Format) (*cluster, *sync.Map) {
	downgraded, op := &sync.Map{}, registry.RaiseFormatOp(format)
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

// A node of the previous release would skip the operation that finishes an upgrade.
func TestUpgradeIsFinishedOnlyIfAllMembersHaveTheRelease(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var kindOfN2 atomic.Int64
		kindOfN2.Store(int64(registry.PreviousKind()))
		c := newCluster(t, func(cfg *Config) {
			cfg.SupportedKind = func(node string) int {
				switch node {
				case "n2":
					return int(kindOfN2.Load())
				case "n4":
					return registry.PreviousKind()
				}
				return registry.NewestKind()
			}
		})
		c.grow(3, 3, 0)
		l, finish := c.leader(time.Second), registry.RaiseFormatOp(gate.Current)
		if err := propose(l, registry.RaiseFormatOp(gate.Previous)); err != nil {
			t.Fatal(err)
		}
		for _, kind := range []int{registry.PreviousKind(), 0} {
			kindOfN2.Store(int64(kind))
			if err := propose(l, finish); !errors.Is(err, gate.ErrUnfinished) || l.UpgradeFinished() {
				t.Errorf("while a voter announces the kind %d: got %v, want ErrUnfinished", kind, err)
			}
		}
		kindOfN2.Store(int64(registry.NewestKind()))
		if err := propose(l, finish); err != nil || !l.UpgradeFinished() {
			t.Fatalf("after the upgrade: %v", err)
		}

		c.run("n4")
		c.run("n5")
		c.settled(5*time.Second, 3, 1)
		time.Sleep(5 * time.Second)
		if st := l.Status(); len(st.Standbys) != 1 || st.Standbys[0].ID != "n5" {
			t.Errorf("got non-voters %+v, want only n5, because n4 has the previous release", st.Standbys)
		}
	})
}

func TestDowngradedVoterIsRemovedAndBlocksNoWrites(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, downgraded := clusterUsing(t, gate.Current)
		l := c.leader(time.Second)
		downgraded.Store("n3", true)
		if err := propose(l, registry.UpdateEntriesOp()); err != nil {
			t.Errorf("a write failed: %v", err)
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
		c, downgraded := clusterUsing(t, gate.Current)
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
	virtual(t, func(t *testing.T) {
		c, _ := clusterUsing(t, gate.Current)
		for _, n := range c.all() {
			if err := n.running.Load().raft.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
		}
		for _, id := range []string{"n3", "n2", "n1"} {
			c.kill(id)
			if _, err := os.Stat(filepath.Join(c.dir(id), lostFile)); err != nil {
				t.Errorf("the fence of %s: %v", id, err)
			}
		}
		c.run("n1")
		c.run("n2")
		c.leader(10 * time.Second)
	})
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
