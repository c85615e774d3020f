package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/isolate/isolatetest"
	"muster/node/agent/diskspace"
	"muster/node/agent/trash"
	"muster/node/agent/volume"
	"muster/node/volumes/wire"
	"muster/offers/mesos"
)

// copyNode is a Server with a real volume.Store, which has the volumes "a" and "b".
type copyNode struct {
	*Server
	t        testing.TB
	dir      string
	store    *volume.Store
	own      []volume.Volume
	pid      atomic.Int64 // of the task; 0 if there is none
	onFreeze func(frozen bool) error
	sequence atomic.Uint64

	traffic  atomic.Int64 // bytes to and from the source in the last pass
	cutAfter int64        // bytes after which that connection breaks; 0 for never
}

var copyVolumes = []wire.Volume{{Role: copyRole, ID: "a", Path: "a"}, {Role: copyRole, ID: "b", Path: "b"}}

const copyRole = "web" // only the copies of group volumes have no role

func reservedVolume(dir, id string) volume.Volume {
	return volume.FromResource(dir, &mesos.Resource{
		Reservations: []*mesos.Resource_ReservationInfo{{Role: new(copyRole)}},
		Disk:         &mesos.Resource_DiskInfo{Persistence: &mesos.Resource_DiskInfo_Persistence{Id: &id}},
	})
}

func startCopyNode(t testing.TB, dir string) *copyNode {
	n := &copyNode{t: t, dir: dir, onFreeze: func(bool) error { return nil }}
	for _, v := range copyVolumes {
		n.own = append(n.own, reservedVolume(dir, v.ID))
	}
	n.restart()
	return n
}

// newCopyNode creates a node in dir, or on a disk of 16 MiB if that is "".
func newCopyNode(t testing.TB, dir string) *copyNode {
	if dir == "" {
		dir = t.TempDir()
		isolatetest.SmallDisk(t, dir, "size=16m")
	}
	n := startCopyNode(t, dir)
	check(t, errors.Join(n.store.Create(n.own[0]), n.store.Create(n.own[1])))
	return n
}

func newSourceNode(t testing.TB, dir string) *copyNode {
	n := newCopyNode(t, dir)
	n.pid.Store(1)
	check(t, errors.Join(n.store.AdvanceForTask(n.own, 1), n.write("first")))
	return n
}

func (n *copyNode) restart() {
	log := slog.New(slog.DiscardHandler)
	var err error
	n.store, err = volume.Open(volume.Config{WorkDir: n.dir, Volumes: n.own, Log: log})
	check(n.t, err)
	n.Server = New(Config{
		Dir: n.dir, Agent: n, Log: log, MayLead: func(peer string) bool { return peer == "leader" },
		Freeze: func(_ string, frozen bool) error { return n.onFreeze(frozen) },
		Pace:   func(_ context.Context, _ string, c io.ReadWriter) (io.ReadWriter, func()) { return c, func() {} },
	})
	n.store.DetachCopy = n.DetachCopy
}

func (n *copyNode) Volume(role, id string) (volume.Volume, error) { return n.store.Lookup(role, id) }
func (n *copyNode) ApplyVolumeQuota(volume.Volume)                {}

func (n *copyNode) DeletedVolumes() ([]trash.Entry, error) {
	return n.store.Trash.List(n.store.TrashDirs()...)
}

func (n *copyNode) SetVolumeLineage(v volume.Volume, lineage string) error {
	return n.store.SetLineage(v, lineage)
}

func (n *copyNode) AdvanceVolume(v volume.Volume, to uint64) error {
	return n.store.AdvanceGeneration(v, to)
}

func (n *copyNode) FreeSpace(r diskspace.Request) (bool, error) {
	if r.UpTo != diskspace.Caches {
		n.t.Error("a standby copy may delete only caches")
	}
	return false, nil
}

func (n *copyNode) CachedBytes(string) int64 { return 0 }

func (n *copyNode) VolumeUsers(context.Context, uint64, []volume.Volume) ([]volume.User, error) {
	if pid := n.pid.Load(); pid != 0 {
		return []volume.User{{Container: "c", Outermost: "c", PID: int(pid)}}, nil
	}
	return nil, nil
}

func (n *copyNode) path(name string) string {
	return filepath.Join(n.dir, "volumes", "roles", copyRole, name)
}

var versionFiles = []string{"a/1", "a/2", "b/1"}

func (n *copyNode) write(version string) (err error) {
	for _, name := range versionFiles {
		err = errors.Join(err, os.WriteFile(n.path(name), []byte(version), 0o600))
	}
	return err
}

// version returns the argument of write. It fails the test unless all files agree.
func (n *copyNode) version() (version string) {
	n.t.Helper()
	for i, name := range versionFiles {
		text, err := os.ReadFile(n.path(name))
		if err != nil || i > 0 && string(text) != version {
			n.t.Fatalf("%s has %q (%v), but the files before it have %q", name, text, err, version)
		}
		version = string(text)
	}
	return version
}

// open sends a request as the leader. done closes the stream, and waits for the node.
func (n *copyNode) open(r wire.Request) (_ *wire.Reader, done func()) {
	near, far := net.Pipe()
	var serving sync.WaitGroup
	serving.Go(func() { _ = n.Serve(context.Background(), far, "leader") }) // the response has the error
	if r.Sequence = cmp.Or(r.Sequence, n.sequence.Add(1)); r.Volumes == nil {
		r.Volumes = copyVolumes
	}
	check(n.t, wire.NewWriter(near).Send(r))
	return wire.NewReader(near), func() { near.Close(); serving.Wait() }
}

func (n *copyNode) call(r wire.Request) (wire.Result, error) {
	response, done := n.open(r)
	defer done()
	return response.Await(nil, io.Discard)
}

type meteredConn struct {
	net.Conn
	node *copyNode
}

func (c meteredConn) Write(p []byte) (int, error) {
	c.node.traffic.Add(int64(len(p)))
	return c.Conn.Write(p)
}

func (c meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if excess := c.node.traffic.Add(int64(n)) - c.node.cutAfter; c.node.cutAfter > 0 && excess > 0 {
		return max(0, n-int(excess)), errors.Join(io.ErrClosedPipe, c.Close())
	}
	return n, err
}

// follow runs a pass whose time is the given second.
func (n *copyNode) follow(source *copyNode, second int64) (wire.Result, error) {
	return n.followSome(source, second, copyVolumes)
}

// followSome runs a pass of some volumes, and of those of other instances.
func (n *copyNode) followSome(
	source *copyNode, second int64, volumes []wire.Volume, with ...wire.Companion,
) (wire.Result, error) {
	var serving sync.WaitGroup
	defer serving.Wait()
	n.traffic.Store(0)
	n.cfg.Dial = func(context.Context, string) (net.Conn, error) {
		near, far := net.Pipe()
		serving.Go(func() { _ = source.Serve(context.Background(), far, "target") }) // the pass reports a failure
		return meteredConn{near, n}, nil
	}
	ticket := fmt.Sprint(second)
	response, done := source.open(wire.Request{
		Operation: wire.Publish, Volumes: volumes, With: with, Peer: "target", Ticket: ticket,
	})
	defer done()
	published, err := response.Await(nil, nil)
	if err != nil {
		return published, err
	}
	sources := slices.Clone(volumes)
	for _, other := range with {
		sources = append(sources, other.Volume)
	}
	return n.call(wire.Request{
		Operation: wire.Follow, Volumes: volumes, With: with, Ticket: ticket, Sources: sources,
		Lineages: published.Lineages, Time: time.Unix(second, 0),
	})
}

func (n *copyNode) mustFollow(source *copyNode, second int64) wire.Result {
	n.t.Helper()
	result, err := n.follow(source, second)
	check(n.t, err)
	return result
}

func (n *copyNode) expectSettled(second int64, version string) {
	n.t.Helper()
	result, err := n.call(wire.Request{Operation: wire.Settle})
	if check(n.t, err); result.Time.Unix() != second || n.version() != version {
		n.t.Fatalf("the copy has %q from second %d, want %q from %d", n.version(), result.Time.Unix(), version, second)
	}
}
