package network

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"syscall"
	"testing"
	"time"

	"muster/isolate/isolatetest"
	"muster/isolate/lib/durable"
	"muster/node/netmap"
	"muster/node/network/replica"
)

func TestWatchersFollowTheMapWhileTheDiskIsFull(t *testing.T) {
	isolatetest.NeedRoot(t)
	dir := t.TempDir()
	mount := func(flags uintptr, size string) {
		if err := syscall.Mount("tmpfs", dir, "tmpfs", flags, size); err != nil {
			t.Fatal(err)
		}
	}
	mount(0, "nr_blocks=1")
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	if err := os.WriteFile(dir+"/"+netmap.File, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	substitute := netmap.SubstitutePath(dir)
	defer os.Remove(substitute)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	next := map[netmap.NodeID]netmap.NodeID{"": "full", "full": "still full", "still full": "freed"}
	err := netmap.Watch(ctx, dir, func(m *netmap.Map, err error) {
		var want error = syscall.ENOSPC
		switch {
		case err != nil:
			t.Fatal(err)
		case m.Self == "freed":
			cancel()
			return
		case m.Self == "still full":
			mount(syscall.MS_REMOUNT, "size=1m")
			want = nil
		}
		if err := save(dir, &netmap.Map{Self: next[m.Self]}, nil); !errors.Is(err, want) {
			t.Fatalf("saving the map %q returned %v, want %v", next[m.Self], err, want)
		}
	})
	if err != nil || !errors.Is(ctx.Err(), context.Canceled) {
		t.Fatalf("the watcher has missed a map: %v", err)
	}
	if _, err := os.Stat(substitute); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s remains: %v", substitute, err)
	}
}

func TestSaveFailureIsLoggedAgainWhenTheSubstituteFailsToo(t *testing.T) {
	full := error(syscall.ENOSPC)
	notShared := fmt.Errorf("%w; %w", full, errMapNotShared)
	for _, test := range []struct {
		previous, err error
		want          bool
	}{{nil, nil, false}, {nil, full, true}, {full, full, false}, {full, notShared, true}, {notShared, notShared, false}} {
		if got := isWorse(test.err, test.previous); got != test.want {
			t.Errorf("%v after %v is logged: %v", test.err, test.previous, got)
		}
	}
}

func TestSaveReportsAMapThatItCouldNotShare(t *testing.T) {
	isolatetest.NeedRoot(t)
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", syscall.MS_RDONLY, ""); err != nil {
		t.Fatal(err)
	}
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	m := &netmap.Map{Nodes: map[netmap.NodeID]*netmap.Node{"a": {}}}
	if err := save(dir, m, nil); !errors.Is(err, errMapNotShared) || !errors.Is(err, syscall.EROFS) {
		t.Errorf("got %v, want both the cause and the consequence", err)
	}
}

func TestDeleteStateDeletesTheSubstitute(t *testing.T) {
	isolatetest.NeedRoot(t)
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/"+netmap.File, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	substitute := netmap.SubstitutePath(dir)
	defer os.Remove(substitute)
	if err := errors.Join(os.WriteFile(substitute, []byte("{}"), 0o600), DeleteState(t.Context(), dir)); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(substitute); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s remains: %v", substitute, err)
	}
}

func TestStreamedMapFileHasTheSameBytesAndAValidChecksum(t *testing.T) {
	dir, m := t.TempDir(), newFleet(t, 30).builder.Map()
	want, err := json.Marshal(m)
	if err := errors.Join(err, save(dir, m, nil)); err != nil {
		t.Fatal(err)
	}
	got, err := durable.ReadVerified(filepath.Join(dir, netmap.File))
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes and the error %v, want the %d bytes of json.Marshal", len(got), err, len(want))
	}
}

// replicate returns a map as a follower has it, and its entries.
func replicate(t *testing.T, m *netmap.Map) (*netmap.Map, *replica.Table) {
	entries, err := replica.Diff(&netmap.Map{}, m)
	if err != nil {
		t.Fatal(err)
	}
	m, err = replica.Apply(&netmap.Map{Self: "self", SignedEntry: []byte("signed")}, entries)
	if err != nil {
		t.Fatal(err)
	}
	return m, new(replica.Table).WithChanges(entries)
}

func TestMapFileThatIsWrittenFromEntriesHasTheSameMap(t *testing.T) {
	m := newFleet(t, 30).builder.Map()
	m.Services[`"empty"`] = &netmap.Service{Name: `"empty"`, VIP: m.Services["s0.muster"].VIP}
	m.Groups = map[string]*netmap.Group{"/a": {Isolated: true}}
	m.Scope = &netmap.Scope{Cells: 2}
	m, table := replicate(t, m)

	for name, table := range map[string]*replica.Table{"all entries": table, "missing entries": {}} {
		dir := t.TempDir()
		if err := save(dir, m, table); err != nil {
			t.Fatal(err)
		}
		if got, err := netmap.Load(dir); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%s: the file has another map (error: %v)", name, err)
		}
	}
}

func TestWritingAMapFromEntriesAllocatesNothingPerEntry(t *testing.T) {
	m, table := replicate(t, newFleet(t, 30).builder.Map())
	allocations := testing.AllocsPerRun(10, func() {
		if err := table.WriteMap(io.Discard, m); err != nil {
			t.Fatal(err)
		}
	})
	if allocations > 25 {
		t.Errorf("got %v allocations for %d entries, want at most 25", allocations, table.Len())
	}
}

func TestMapFileHasTheKeysThatAVoterHasAnswered(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		key := netmap.NameKey("missing.muster")
		a, _ := c.joinPartial("a", func(cfg *FollowerConfig) {
			cfg.Lookup = func(_ context.Context, keys []netmap.Key) (replica.Entries, error) {
				return replica.Part{replica.ScopeEntry(&netmap.Scope{Keys: keys})}.Entries(), nil
			}
		})
		c.resign()
		c.settle()
		if err := c.fetch(a, key); err != nil {
			c.Fatal(err)
		}

		dir, m := c.TempDir(), mapOf(a)
		if err := save(dir, m, a.Local.entriesOf(m)); err != nil {
			c.Fatal(err)
		}
		if saved, err := netmap.Load(dir); err != nil || !saved.Covers(key) {
			c.Errorf("the file lacks the key %s (error: %v)", key, err)
		}
	})
}

func TestFollowerProvidesTheEntriesOfAnUncorrectedMapOnly(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		a := c.join("a")
		m := mapOf(a)
		if _, table := a.replica(); a.Local.entriesOf(m) != table {
			c.Error("the leader's map has no entries")
		}
		a.Local.Correct(m, new(*m))
		if a.Local.entriesOf(mapOf(a)) != nil {
			c.Error("a corrected map has the entries of the leader's")
		}
	})
}
