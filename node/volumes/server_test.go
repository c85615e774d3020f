package volumes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"muster/isolate/volume/lineage"
	"muster/node/agent/trash"
	"muster/node/agent/volume"
	"muster/node/volumes/mirror"
	"muster/node/volumes/wire"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testNode has the volumes "old", which a container uses, and "new". Its leader has the term 1.
type testNode struct {
	*Server
	t        *testing.T
	dir      string
	onFreeze func(frozen bool) error
	quota    atomic.Int64 // the last one applied
}

func newTestNode(t *testing.T) *testNode {
	n := &testNode{t: t, dir: t.TempDir(), onFreeze: func(bool) error { return nil }}
	for _, name := range []string{"old", "new", "backups", "volumes"} {
		check(t, os.Mkdir(n.path(name), 0o755))
		check(t, lineage.Write(n.path(name), lineage.New(name)))
	}
	n.Server = New(Config{
		Dir: n.dir, Agent: n, Log: slog.New(slog.DiscardHandler), OpenHostPath: func(path string, _ bool) (*os.Root, error) {
			return os.OpenRoot(path)
		},
		Freeze:  func(_ string, frozen bool) error { return n.onFreeze(frozen) },
		MayLead: func(peer string) bool { return peer == "leader" },
		Pace:    func(_ context.Context, _ string, c io.ReadWriter) (io.ReadWriter, func()) { return c, func() {} },
	})
	return n
}

func (n *testNode) path(name string) string { return filepath.Join(n.dir, name) }

func (n *testNode) Volume(_, id string) (volume.Volume, error) {
	h, err := lineage.Read(n.path(id))
	return volume.Volume{Key: id, Dir: n.path(id), Disk: n.path("volumes"), Size: 1 << 20, History: h}, err
}

func (n *testNode) DeletedVolumes() ([]trash.Entry, error) { return nil, nil }

func (n *testNode) SetVolumeLineage(v volume.Volume, lineageID string) error {
	v.History.Lineage = lineageID
	return lineage.Write(v.Dir, v.History)
}

func (n *testNode) AdvanceVolume(v volume.Volume, to uint64) error {
	v.History.Generation = to
	return lineage.Write(v.Dir, v.History)
}

func (n *testNode) VolumeUsers(_ context.Context, term uint64, volumes []volume.Volume) ([]volume.User, error) {
	switch {
	case term != 1:
		return nil, errors.New("other leader")
	case len(volumes) > 0 && volumes[0].Key == "old":
		return []volume.User{{Container: "c", Outermost: "c", PID: 1}}, nil
	}
	return nil, nil
}

func (n *testNode) ApplyVolumeQuota(v volume.Volume) { n.quota.Store(v.Size) }

// open sends a request, by default with the term 1.
func (n *testNode) open(peer, id string, r wire.Request) net.Conn {
	near, far := net.Pipe()
	var serving sync.WaitGroup
	serving.Go(func() { _ = n.Serve(context.Background(), far, peer) }) // the response has the error
	n.t.Cleanup(func() { near.Close(); serving.Wait() })
	r.Term, r.Volumes = max(r.Term, 1), []wire.Volume{{ID: id, Path: "data"}}
	check(n.t, wire.NewWriter(near).Send(r))
	return near
}

func (n *testNode) call(id string, r wire.Request, data io.Writer) (wire.Result, error) {
	return wire.NewReader(n.open("leader", id, r)).Await(nil, data)
}

func TestBackupHasTheDataAtTheFreezeAndCanBeRestored(t *testing.T) {
	n := newTestNode(t)
	check(t, os.WriteFile(n.path("old/log"), []byte("before"), 0o600))
	n.onFreeze = func(frozen bool) error {
		return os.WriteFile(n.path("old/log"), fmt.Append(nil, "frozen: ", frozen), 0o600)
	}
	var archive bytes.Buffer
	_, err := n.call("old", wire.Request{Operation: wire.Backup}, &archive)
	check(t, errors.Join(err, os.WriteFile(n.path("backups/b.tar.zst"), archive.Bytes(), 0o600)))
	if left, err := os.ReadDir(n.recordsDir()); err != nil || len(left) > 0 {
		t.Errorf("the backup has left %v behind (%v)", left, err)
	}

	store := &wire.Store{Location: n.path("backups/b.tar.zst")}
	restore := wire.Request{Operation: wire.Restore, Sequence: 5, Store: store}
	_, err = n.call("new", restore, nil)
	check(t, err)
	for name, want := range map[string]string{"new/log": "frozen: true", "old/log": "frozen: false"} {
		if got, err := os.ReadFile(n.path(name)); string(got) != want {
			t.Errorf("%s has %q (%v), want %q", name, got, err, want)
		}
	}

	delayed, deposed := restore, restore
	delayed.Sequence, deposed.Term = 4, 2
	for want, c := range map[string]net.Conn{
		"a later request": n.open("leader", "new", delayed), "other leader": n.open("leader", "new", deposed),
		"still uses": n.open("leader", "old", restore), "only the leader": n.open("worker", "new", restore),
	} {
		if _, err := wire.NewReader(c).Await(nil, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want %q", err, want)
		}
	}
}

func TestOnlyTheNamedPeerCanReadAnExport(t *testing.T) {
	n := newTestNode(t)
	_, err := n.call("old", wire.Request{Operation: wire.Publish, Peer: "target", Ticket: "t"}, nil)
	check(t, err)
	read := func(peer, volume, ticket string) error {
		conn, target := n.open(peer, volume, wire.Request{Operation: wire.Read, Ticket: ticket}), mirror.Target{}
		target.Replicas = make([]*mirror.Replica, 1)
		_, err := target.Connect(conn, "", "1")
		return err
	}
	for c, allowed := range map[[3]string]bool{
		{"target", "old", "t"}: true, {"other", "old", "t"}: false,
		{"target", "new", "t"}: false, {"target", "old", ""}: false,
	} {
		if err := read(c[0], c[1], c[2]); (err == nil) != allowed {
			t.Errorf("%v: got error %v, want allowed=%v", c, err, allowed)
		}
	}
	if read("target", "old", "t") == nil {
		t.Error("the ticket works twice")
	}
}

func TestRecoverThawsAndCleansUpAfterACrash(t *testing.T) {
	n, disk := newTestNode(t), t.TempDir()
	n.onFreeze = func(frozen bool) error {
		if !frozen {
			return nil
		}
		return os.CopyFS(disk, os.DirFS(n.recordsDir())) // what a crash during the freeze would leave
	}
	_, err := n.call("old", wire.Request{Operation: wire.Backup}, io.Discard)
	check(t, errors.Join(err, os.CopyFS(n.recordsDir(), os.DirFS(disk))))
	var calls []bool
	n.onFreeze = func(frozen bool) error { calls = append(calls, frozen); return nil }
	n.Recover()()
	if left, err := os.ReadDir(n.recordsDir()); !slices.Equal(calls, []bool{false}) || err != nil || len(left) > 0 {
		t.Errorf("got the freeze calls %v and the files %v (%v), want one thaw and no files", calls, left, err)
	}
}
