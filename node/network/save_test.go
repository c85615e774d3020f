package network

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"muster/isolate/isolatetest"
	"muster/isolate/lib/durable"
	"muster/node/netmap"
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
		if err := save(dir, &netmap.Map{Self: next[m.Self]}); !errors.Is(err, want) {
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
	if err := save(dir, m); !errors.Is(err, errMapNotShared) || !errors.Is(err, syscall.EROFS) {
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
	if err := errors.Join(err, save(dir, m)); err != nil {
		t.Fatal(err)
	}
	got, err := durable.ReadVerified(filepath.Join(dir, netmap.File))
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes and the error %v, want the %d bytes of json.Marshal", len(got), err, len(want))
	}
}
