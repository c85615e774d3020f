package simulation

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"muster/node/agent/diskspace"
	"muster/node/agent/trash"
	agentvolume "muster/node/agent/volume"
	"muster/node/volumes"
	"muster/node/volumes/wire"
	"muster/offers/acl"
	"muster/offers/mesos"
)

// This file has the two kinds of node that contract_test.go compares.

// A contractNode serves requests, and lets a test act as its tasks and its disk.
type contractNode interface {
	peer() string
	open(r wire.Request) contractStream
	// setUser starts or stops a task on a volume. The task raises a persistent volume to a generation.
	setUser(v wire.Volume, generation uint64, running bool)
	disk(v wire.Volume) contractDisk
}

type contractStream interface {
	await(data io.Writer) (wire.Result, error)
	Close()
}

// A contractDisk is a volume that holds one number.
type contractDisk interface {
	write(value uint64)
	read() uint64 // 0 if it is empty
	damage()
}

func persistentResource(v wire.Volume) *mesos.Resource {
	return &mesos.Resource{
		Reservations: []*mesos.Resource_ReservationInfo{{Role: &v.Role}},
		Disk: &mesos.Resource_DiskInfo{
			Persistence: &mesos.Resource_DiskInfo_Persistence{Id: &v.ID, Principal: new(acl.BuiltInPrincipal)},
		},
	}
}

type simulatedNode struct {
	n     *node
	users map[wire.Volume]*process
}

func newSimulatedNodes(*testing.T) (source, target contractNode) {
	w := newWorld(scenario{settings: []string{"data", "project"}}, nil)
	for _, n := range w.nodes {
		for _, v := range contractVolumes {
			n.volumes[v.ID] = w.newVolume(persistentResource(v))
		}
	}
	return simulatedNode{w.nodes[0], map[wire.Volume]*process{}}, simulatedNode{w.nodes[1], map[wire.Volume]*process{}}
}

func (s simulatedNode) peer() string { return s.n.id }

func (s simulatedNode) open(r wire.Request) contractStream {
	return simulatedStream{s.n.w.sendVolumeRequest(context.Background(), s.n.id, r)}
}

func (s simulatedNode) setUser(v wire.Volume, generation uint64, running bool) {
	if !running {
		s.n.processes = slices.DeleteFunc(s.n.processes, func(p *process) bool { return p == s.users[v] })
		return
	}

	info := &mesos.TaskInfo{}
	p := &process{attempt: &attempt{}, node: s.n, tasks: []*task{{info: info}}, state: mesos.TaskState_TASK_RUNNING}
	if v.Role == "" {
		mount := &mesos.Volume_Source_DockerVolume{Driver: new(mesos.GroupVolumeDriver), Name: new(keyOf(v.ID))}
		info.Container = &mesos.ContainerInfo{Volumes: []*mesos.Volume{{Source: &mesos.Volume_Source{DockerVolume: mount}}}}
	} else {
		p.mounts = []*mesos.Resource{persistentResource(v)}
		s.n.volumes[v.ID].generation = generation
	}
	s.users[v] = p
	s.n.processes = append(s.n.processes, p)
}

func (s simulatedNode) disk(v wire.Volume) contractDisk {
	return simulatedDisk{s.n.findVolume(v.Role, v.ID)}
}

type simulatedStream struct{ *volumeCall }

func (s simulatedStream) await(data io.Writer) (wire.Result, error) {
	for len(s.responses) == 0 {
		s.w.advance(requestLatency)
	}
	return s.takeResponse(data)
}

type simulatedDisk struct{ v *volume }

func (d simulatedDisk) write(value uint64) { d.v.content = append(slices.Clip(d.v.content), value) }
func (d simulatedDisk) read() uint64       { return d.v.lastWrite() }
func (d simulatedDisk) damage()            { d.v.integrity = decayed }

// realNode is a volumes.Server with a real store in a temporary directory. It stands in for the agent.
type realNode struct {
	t      *testing.T
	name   string
	server *volumes.Server
	store  *agentvolume.Store
	users  sync.Map // the agentvolume.Location of each volume in use
}

func newRealNodes(t *testing.T) (source, target contractNode) {
	peers, backupDir := map[string]*realNode{}, t.TempDir()
	for _, name := range []string{"source", "target"} {
		n := &realNode{t: t, name: name}
		dir, groupDir := t.TempDir(), t.TempDir()
		n.openStore(dir, groupDir)
		n.server = volumes.New(volumes.Config{
			Dir: dir, GroupDir: groupDir, Agent: n, Groups: n, Log: slog.New(slog.DiscardHandler),
			Freeze:       func(string, bool) error { return nil },
			MayLead:      func(peer string) bool { return peer == "leader" },
			Dial:         func(_ context.Context, peer string) (net.Conn, error) { return peers[peer].connect(name), nil },
			Pace:         func(_ context.Context, _ string, c io.ReadWriter) (io.ReadWriter, func()) { return c, func() {} },
			OpenHostPath: func(string, bool) (*os.Root, error) { return os.OpenRoot(backupDir) },
		})
		n.store.DetachCopy = n.server.DetachCopy
		peers[name] = n
	}
	return peers["source"], peers["target"]
}

func (n *realNode) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *realNode) openStore(dir, groupDir string) {
	cfg := agentvolume.Config{WorkDir: dir, GroupDir: groupDir, Log: slog.New(slog.DiscardHandler)}
	n.store = must(agentvolume.Open(cfg))
	for _, v := range contractVolumes {
		n.check(n.store.Create(agentvolume.FromResource(dir, persistentResource(v))))
	}
}

func (n *realNode) peer() string { return n.name }

func (n *realNode) connect(peer string) net.Conn {
	near, far := net.Pipe()
	var serving sync.WaitGroup
	serving.Go(func() { _ = n.server.Serve(context.Background(), far, peer) }) // the response has the error
	n.t.Cleanup(func() {
		near.Close()
		serving.Wait()
	})
	return near
}

func (n *realNode) open(r wire.Request) contractStream {
	conn := n.connect("leader")
	n.check(wire.NewWriter(conn).Send(r))
	return realStream{conn, wire.NewReader(conn)}
}

func (n *realNode) setUser(named wire.Volume, generation uint64, running bool) {
	v := must(n.store.Lookup(named.Role, named.ID))
	if !running {
		n.users.Delete(locationOf(v))
		return
	}
	if named.Role != "" {
		n.check(n.store.AdvanceForTask([]agentvolume.Volume{v}, generation))
	}
	n.users.Store(locationOf(v), true)
}

func locationOf(v agentvolume.Volume) agentvolume.Location {
	if v.Installed.Group != "" {
		return v.Installed
	}
	return v.Location()
}

func (n *realNode) disk(v wire.Volume) contractDisk {
	return realDisk{n, filepath.Join(must(n.store.Lookup(v.Role, v.ID)).Dir, "value")}
}

func (n *realNode) Volume(role, id string) (agentvolume.Volume, error) {
	return n.store.Lookup(role, id)
}
func (n *realNode) DeletedVolumes() ([]trash.Entry, error)    { return nil, nil }
func (n *realNode) ApplyVolumeQuota(agentvolume.Volume)       {}
func (n *realNode) FreeSpace(diskspace.Request) (bool, error) { return false, nil }
func (n *realNode) CachedBytes(string) int64                  { return 0 }
func (n *realNode) GroupCopies() *agentvolume.Store           { return n.store }

func (n *realNode) SetVolumeLineage(v agentvolume.Volume, lineage string) error {
	return n.store.SetLineage(v, lineage)
}

func (n *realNode) AdvanceVolume(v agentvolume.Volume, to uint64) error {
	return n.store.AdvanceGeneration(v, to)
}

func (n *realNode) LocateVolume(at agentvolume.Location) (agentvolume.Volume, error) {
	return n.store.Locate(at)
}

func (n *realNode) usersAt(locations ...agentvolume.Location) []agentvolume.User {
	for _, at := range locations {
		if _, used := n.users.Load(at); used {
			return []agentvolume.User{{Container: "task", Outermost: "task", PID: os.Getpid()}}
		}
	}
	return nil
}

func (n *realNode) VolumeUsers(_ context.Context, _ uint64, all []agentvolume.Volume) ([]agentvolume.User, error) {
	var locations []agentvolume.Location
	for _, v := range all {
		locations = append(locations, locationOf(v))
	}
	return n.usersAt(locations...), nil
}

func (n *realNode) LocationUsers(_ context.Context, at agentvolume.Location) ([]agentvolume.User, error) {
	return n.usersAt(at), nil
}

func (n *realNode) WhileUnused(_ context.Context, change func() error, locations ...agentvolume.Location) error {
	if n.usersAt(locations...) != nil {
		return agentvolume.ErrInUse
	}
	return change()
}

func (n *realNode) ReplaceGroupVolume(_ context.Context, at agentvolume.Location, g uint64, staged, lineage string) error {
	return n.store.ReplaceGroupVolume(at, g, staged, lineage)
}

type realStream struct {
	conn net.Conn
	in   *wire.Reader
}

func (s realStream) await(data io.Writer) (wire.Result, error) { return s.in.Await(nil, data) }
func (s realStream) Close()                                    { wire.Abort(s.conn) }

type realDisk struct {
	n    *realNode
	file string
}

// write also changes the file's size, so that a pass finds the change whatever the resolution of its timestamps.
func (d realDisk) write(value uint64) { d.n.check(os.WriteFile(d.file, make([]byte, value), 0o600)) }

func (d realDisk) read() uint64 {
	data, err := os.ReadFile(d.file)
	if !errors.Is(err, fs.ErrNotExist) {
		d.n.check(err)
	}
	return uint64(len(data))
}

func (d realDisk) damage() { d.n.check(os.Remove(d.file)) }
