package volumes

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/agent/volume"
	"muster/node/volumes/wire"
)

// groupNode adds the volume /shop/files in a real store to a testNode.
type groupNode struct {
	*testNode
	store       *volume.Store
	users       []volume.User
	startsHeld  bool
	afterLookup func()
}

var shopFiles = volume.Location{Group: "/shop", Path: "files"}

func newGroupNode(t *testing.T) *groupNode {
	n := &groupNode{testNode: newTestNode(t), afterLookup: func() {}}
	n.cfg.Groups, n.cfg.GroupDir = n, n.path("groups")
	var err error
	n.store, err = volume.Open(volume.Config{WorkDir: t.TempDir(), GroupDir: n.cfg.GroupDir, Log: n.cfg.Log})
	check(t, errors.Join(err, n.write("first")))
	return n
}

func (n *groupNode) LocateVolume(at volume.Location) (volume.Volume, error) {
	defer n.afterLookup()
	return n.store.Locate(at)
}

func (n *groupNode) LocationUsers(context.Context, volume.Location) ([]volume.User, error) {
	return n.users, nil
}

func (n *groupNode) WhileUnused(_ context.Context, change func() error, at ...volume.Location) error {
	if len(at) > 0 && len(n.users) > 0 {
		return volume.ErrInUse
	}
	n.startsHeld = true
	defer func() { n.startsHeld = false }()
	return change()
}

func (n *groupNode) GroupCopies() *volume.Store { return n.store }

func (n *groupNode) ReplaceGroupVolume(_ context.Context, at volume.Location, g uint64, staged, lineage string) error {
	return n.store.ReplaceGroupVolume(at, g, staged, lineage)
}

func (n *groupNode) write(text string) error {
	dir := n.path("groups/_shop/files")
	return errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(dir+"/log", []byte(text), 0o600))
}

func (n *groupNode) recreate() error {
	return errors.Join(os.RemoveAll(n.path("groups/_shop")), n.write("recreated"))
}

// expectFile checks the content of the only file that matches a pattern below the directory of the groups.
func (n *groupNode) expectFile(pattern, want string) {
	n.t.Helper()
	names, err := filepath.Glob(n.path("groups/" + pattern))
	check(n.t, err)
	if got, err := os.ReadFile(strings.Join(names, " ")); string(got) != want {
		n.t.Errorf("%s has %q (%v), want %q", pattern, got, err, want)
	}
}

func (n *groupNode) current() wire.GroupVolume {
	v, err := n.store.Locate(shopFiles)
	check(n.t, err)
	return wire.GroupVolume{Group: "/shop", Name: "files", Lineage: v.History.Lineage, Generation: v.History.Generation}
}

// run runs an operation that must fail with the text want, or succeed if that is empty.
func (n *groupNode) run(operation string, v wire.GroupVolume, want string) wire.Result {
	n.t.Helper()
	store := &wire.Store{Location: n.path("backups"), Node: "host"}
	result, err := n.call("", wire.Request{Operation: operation, Service: v.BackupID(), Group: &v, Store: store}, nil)
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		n.t.Fatalf("%s: got error %v, want %q", operation, err, want)
	}
	if left, err := filepath.Glob(n.path("groups/backups/*")); err != nil || len(left) > 0 {
		n.t.Errorf("%s has left %v behind (%v)", operation, left, err)
	}
	return result
}

func TestGroupVolumeIsRestoredAsItWasAtTheFreeze(t *testing.T) {
	n := newGroupNode(t)
	n.users = []volume.User{{Container: "c", Outermost: "c", PID: 1}}
	n.onFreeze = func(frozen bool) error {
		if !n.startsHeld || n.freezing.TryRLock() {
			t.Error("a new container or another backup could interfere with the freeze")
		}
		return n.write(fmt.Sprint("frozen: ", frozen))
	}
	original := n.current()
	n.run(wire.Backup, original, "")
	n.run(wire.Restore, original, "in use")

	n.users = nil
	check(t, n.recreate())
	n.run(wire.Restore, n.current(), "")
	n.expectFile("_shop/files/log", "frozen: true")
	n.expectFile("trash/*/*/log", "recreated")
	if got := n.current(); got.Lineage != original.Lineage || got.Generation != 3 {
		t.Errorf("got %+v, want lineage %s and generation 3", got, original.Lineage)
	}
	n.run(wire.Restore, original, "has changed")
}

func TestUserThatOnlyMountsAVolumeIsNotFrozen(t *testing.T) {
	n := newGroupNode(t)
	n.users = []volume.User{{Container: "kubelet", PID: 1}}
	n.onFreeze = func(bool) error { return errors.New("frozen") }
	n.run(wire.Backup, n.current(), "")
	n.run(wire.Restore, n.current(), "in use")
}

func TestFailedRestoreLeavesTheGroupVolumeUnchanged(t *testing.T) {
	n := newGroupNode(t)
	backup := n.run(wire.Backup, n.current(), "")
	n.run(wire.Restore, wire.GroupVolume{Group: "/shop", Name: "files"}, "has changed")
	for _, name := range []string{"files/a", "compose"} {
		n.run(wire.Restore, wire.GroupVolume{Group: "/shop", Name: name}, "not a whole group volume")
	}
	n.afterLookup = func() {
		if err := n.recreate(); err != nil {
			t.Error(err)
		}
	}
	n.run(wire.Restore, n.current(), "has changed")

	n.afterLookup = func() {}
	check(t, os.Truncate(backup.Location, backup.Bytes-1))
	n.run(wire.Restore, n.current(), "damaged")
	n.expectFile("_shop/files/log", "recreated")
}

func TestBackupFailsIfTheGroupVolumeIsReplaced(t *testing.T) {
	n := newGroupNode(t)
	n.users = []volume.User{{Container: "c", Outermost: "c", PID: 1}}
	n.onFreeze = func(frozen bool) error {
		return errors.Join(os.Rename(n.path("groups/_shop"), n.path(fmt.Sprint(frozen))), n.write("other"))
	}
	n.run(wire.Backup, n.current(), "has changed")
}

func TestShelvedCopiesAreReportedWithTheirLastPass(t *testing.T) {
	const id = "_shop/files#11111111-0000"
	n, pass := newGroupNode(t), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	check(t, n.store.CreateGroupCopy(id))
	dir, err := os.Open(n.path("groups/copies/11111111-0000"))
	check(t, err)
	defer dir.Close()
	check(t, volume.WriteCopy(dir, volume.Copy{First: volume.Location{ID: id}, Pass: "1", Time: pass}))
	check(t, n.store.DiscardGroupCopy(id, 1))
	for _, r := range []wire.Request{
		{Arrangement: &wire.Arrangement{Action: wire.Create, Used: true}},
		{Arrangement: &wire.Arrangement{Action: wire.ListShelved}},
	} {
		r.Operation = wire.Arrange
		result, err := n.call(id, r, nil)
		if got := result.Shelved; err != nil || len(got) == 0 || got[0].ID != id || !got[0].Time.Equal(pass) {
			t.Errorf("%s: got %+v, %v", r.Arrangement.Action, got, err)
		}
	}
}

// The leader would otherwise keep a retained copy that does not exist.
func TestIncompleteCopyInTheTrashIsReportedAsMissing(t *testing.T) {
	const id = "_shop/files#11111111-0000"
	n := newGroupNode(t)
	check(t, n.store.CreateGroupCopy(id))
	dir, err := os.Open(n.path("groups/copies/11111111-0000"))
	check(t, err)
	defer dir.Close()
	check(t, volume.WriteCopy(dir, volume.Copy{First: volume.Location{ID: id}}))
	check(t, n.store.DiscardGroupCopy(id, 1))
	recall := &wire.Arrangement{Action: wire.Create, Used: true}
	_, err = n.call(id, wire.Request{Operation: wire.Arrange, Arrangement: recall}, nil)
	if failure, ok := errors.AsType[*wire.Error](err); !ok || !failure.Missing {
		t.Errorf("got %#v, want a missing copy", err)
	}
}

func TestGroupVolumeIsNotFencedUnderATaskThatHasJustStarted(t *testing.T) {
	n := newGroupNode(t)
	n.users = []volume.User{{Container: "c"}}
	if err := n.advanceUnused(t.Context(), volume.Volume{Installed: shopFiles}, 2); !errors.Is(err, volume.ErrInUse) {
		t.Errorf("got %v", err)
	}
}

func TestDirectoryWithoutACopyIDIsListedOnlyIfItHasData(t *testing.T) {
	n := newGroupNode(t)
	check(t, os.MkdirAll(n.path("groups/_other/empty"), 0o755))
	check(t, os.MkdirAll(n.path("groups/_other/full/data"), 0o755))
	list := wire.Request{Operation: wire.Arrange, Arrangement: &wire.Arrangement{Action: wire.ListShelved}}
	result, err := n.call("_other/full#11111111-0000", list, nil)
	check(t, err)
	got := slices.DeleteFunc(result.Shelved, func(c wire.ShelvedCopy) bool { return !strings.HasPrefix(c.ID, "_other/") })
	if len(got) != 1 || got[0].ID != "_other/full#" || !got[0].Installed {
		t.Errorf("got %+v", got)
	}
}

func TestStreamedListHasAllDirectories(t *testing.T) {
	const count = maxListedCopies + 1
	n := newGroupNode(t)
	for i := range count - 1 { // the node already has one
		check(t, os.MkdirAll(n.path(fmt.Sprintf("groups/_other/volume-%d/data", i)), 0o755))
	}
	var text bytes.Buffer
	list := wire.Request{Operation: wire.Arrange, Arrangement: &wire.Arrangement{Action: wire.ListShelved, Streamed: true}}
	result, err := n.call("", list, &text)
	check(t, err)
	var got []wire.ShelvedCopy
	if err := json.Unmarshal(text.Bytes(), &got); err != nil || len(got) != count {
		t.Errorf("got %d streamed copies (%v) and %d in the result, want %d", len(got), err, len(result.Shelved), count)
	}
}
