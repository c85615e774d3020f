package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/egress"
	"muster/isolate/lib/backoff"
	"muster/node/agent/diskspace"
	"muster/node/agent/trash"
	"muster/node/agent/volume"
	"muster/node/volumes/mirror"
	"muster/node/volumes/tree"
	"muster/node/volumes/wire"
	"muster/offers/extension/generation"
)

// Agent is the agent that owns the volumes.
type Agent interface {
	// Volume returns a volume after verifying its directory. The error is volume.ErrUnknown if there is none.
	Volume(role, id string) (volume.Volume, error)
	// DeletedVolumes returns the entries of the trash. On error, it returns those that it could read.
	DeletedVolumes() ([]trash.Entry, error)
	// VolumeUsers returns the containers that have any of the volumes. It fails unless the agent is registered with the
	// leader of the given term.
	VolumeUsers(ctx context.Context, term uint64, volumes []volume.Volume) ([]volume.User, error)
	// ApplyVolumeQuota puts an empty volume under its quota.
	ApplyVolumeQuota(v volume.Volume)
	// FreeSpace deletes data that the node can do without, and reports whether that was enough.
	FreeSpace(r diskspace.Request) (bool, error)
	// CachedBytes returns how much FreeSpace can free on the disk of dir by evicting caches.
	CachedBytes(dir string) int64
	// SetVolumeLineage and AdvanceVolume change a volume's history. See volume.Store.
	SetVolumeLineage(v volume.Volume, lineage string) error
	AdvanceVolume(v volume.Volume, to uint64) error
}

// Config configures a Server. All fields are required.
type Config struct {
	Dir      string // the agent's work directory
	Agent    Agent
	Groups   GroupAgent
	GroupDir string // holds the directories of all groups
	Freeze   func(container string, frozen bool) error
	MayLead  func(peer string) bool
	Dial     func(ctx context.Context, peer string) (net.Conn, error)
	// Pace limits the traffic with a peer, so that control traffic is not delayed. done ends the pacing.
	Pace func(ctx context.Context, peer string, c io.ReadWriter) (paced io.ReadWriter, done func())
	// OpenHostPath opens a directory for backups, if the node's settings let tasks access it.
	OpenHostPath func(path string, write bool) (*os.Root, error)
	// Reserve is the fraction of a disk that must stay free.
	Reserve float64
	Log     *slog.Logger

	// EnforcesSize is set if tasks cannot outgrow the sizes of their volumes.
	EnforcesSize bool
	// Egress returns the limits of the connections that are made for a service. It may be nil.
	Egress func(service string) *egress.Policy
}

// Server serves wire.Protocol. It is safe for concurrent use.
type Server struct {
	cfg      Config
	space    spaceLedger
	forecast forecast
	freezing sync.RWMutex // see guardFreeze
	frozen   lockTable    // held while the users of volumes are frozen
	standby  lockTable    // held while a standby copy is read or written, and while its source is published
	journals lockTable    // held while a journal is resolved, by the key of the volume that has it
	seeded   sync.Map     // whether a first pass has begun with a seed and not finished, by the key of its first volume

	beforeWrite func() // lets tests crash a pass at each step

	mu      sync.Mutex
	exports map[string]*export // by ticket
	writers map[string]*writer // the latest request that wrote to each volume, by volume.Volume.Key
	backups map[string]chan struct{}
	indexes map[string]*cachedIndex // by the key of the first published volume
}

// New returns a Server. It starts nothing.
func New(cfg Config) *Server {
	return &Server{
		cfg: cfg, exports: map[string]*export{}, writers: map[string]*writer{}, backups: map[string]chan struct{}{},
		indexes: map[string]*cachedIndex{}, beforeWrite: func() {},
	}
}

// call is a request that is being served.
type call struct {
	wire.Request
	in       *wire.Reader
	out      *wire.Writer
	volumes  []volume.Volume
	roots    []*os.File       // the open directories of the volumes
	held     *copySet         // the volumes, while holdCopy holds them
	digests  []mirror.Digests // those that a backup of the volumes must have, if they are known
	snapshot *snapshot        // of a Snapshot
	cancel   context.CancelCauseFunc
	progress atomic.Pointer[func() wire.Progress]
}

// report sets the function that the progress events come from.
func (c *call) report(progress func() wire.Progress) { c.progress.Store(&progress) }

const (
	requestTimeout   = time.Minute
	progressInterval = 250 * time.Millisecond
)

// Serve serves one stream, and closes it.
func (s *Server) Serve(ctx context.Context, conn net.Conn, peer string) error {
	defer conn.Close()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	c := &call{in: wire.NewReader(conn), out: wire.NewWriter(conn), cancel: cancel}
	defer context.AfterFunc(ctx, func() { wire.Abort(conn) })()
	late := time.AfterFunc(requestTimeout, func() { cancel(errors.New("no request")) })
	var err error
	c.Request, err = c.in.Request()
	if late.Stop(); err != nil {
		return err
	}
	if c.Operation == wire.EncryptedBackup && c.Recipient != "" {
		c.Operation = wire.Backup
	}
	if c.Operation == wire.Read {
		return s.serveRead(ctx, conn, peer, c.Request)
	}
	stop := c.sendProgress(ctx)
	result, err := s.serveLeader(ctx, c, peer)
	stop()
	last := wire.Event{Result: &result}
	if err != nil {
		last = wire.Event{Error: &wire.Error{Message: err.Error()}}
		if known, ok := errors.AsType[*wire.Error](err); ok {
			*last.Error = *known
			last.Error.Message = err.Error()
		}
	}
	err = errors.Join(err, c.out.Send(last))
	// Wait for the leader to close the stream. Closing it while an upload is arriving could discard the response.
	late.Reset(requestTimeout)
	defer late.Stop()
	_, _ = io.Copy(io.Discard, conn)
	return err
}

// sendProgress sends progress events until stop is called. If the leader has gone, it cancels the call.
func (c *call) sendProgress(ctx context.Context) (stop func()) {
	c.report(func() wire.Progress { return wire.Progress{} })
	ctx, cancel := context.WithCancel(ctx)
	var sending sync.WaitGroup
	sending.Go(func() {
		for backoff.Sleep(ctx, progressInterval) {
			if err := c.out.Send(wire.Event{Progress: (*c.progress.Load())()}); err != nil {
				c.cancel(err)
			}
		}
	})
	return func() { cancel(); sending.Wait() }
}

func (s *Server) serveLeader(ctx context.Context, c *call, peer string) (result wire.Result, err error) {
	if !s.cfg.MayLead(peer) {
		return result, errors.New("only the leader may send this request")
	}
	if s.cfg.Egress != nil {
		ctx = egress.NewContext(ctx, s.cfg.Egress(c.Service))
	}
	if c.Operation == wire.List || c.Operation == wire.Verify || c.Operation == wire.Fetch { // these change nothing, and need no agent
		return s.serveStored(ctx, c)
	}
	if _, err := s.cfg.Agent.VolumeUsers(ctx, c.Term, nil); err != nil {
		return result, err
	}
	if c.Group != nil {
		return s.serveGroup(ctx, c)
	}
	if c.Operation == wire.Arrange {
		return s.serveArrange(ctx, c)
	}
	defer func() { closeAll(c.roots) }()
	if err := s.openVolumes(c); err != nil {
		return result, err
	}
	release, err := s.guardCopy(ctx, c)
	if err != nil {
		return result, err
	}
	defer release()
	switch c.Operation {
	case wire.Check:
		return c.serveCheck(), nil
	case wire.Measure:
		result.Usage, err = measure(ctx, c.roots)
		return result, err
	case wire.Idle:
		return s.serveIdle(ctx, c)
	case wire.Follow:
		return s.serveFollow(ctx, c)
	case wire.Fill:
		return s.serveFill(ctx, c)
	case wire.Settle:
		return s.serveSettle(ctx, c)
	case wire.VerifyCopy:
		return c.serveVerifyCopy(ctx)
	case wire.Publish:
		return result, s.serveExport(ctx, c)
	case wire.Backup:
		return s.serveBackup(ctx, c)
	case wire.Snapshot:
		return result, s.serveSnapshot(ctx, c)
	case wire.Restore:
		return s.serveRestore(ctx, c)
	case "export", "copy":
		// A leader of 0.7.0 sends these while it lacks the record of one of the nodes, so its next attempt can succeed.
		return result, errors.New("the leader does not know the releases of both nodes yet")
	}
	return result, permanent(fmt.Errorf("unknown operation %q", c.Operation))
}

func permanent(err error) error { return &wire.Error{Message: err.Error(), Permanent: true} }

func (s *Server) openVolumes(c *call) error {
	if len(c.Volumes) == 0 {
		return permanent(errors.New("the request names no volume"))
	}
	for _, other := range c.With {
		c.Volumes = append(c.Volumes, other.Volume)
	}
	for n, named := range c.Volumes {
		v, err := s.cfg.Agent.Volume(named.Role, named.ID)
		if err != nil {
			return &wire.Error{Message: err.Error(), Missing: errors.Is(err, volume.ErrUnknown), Volume: named.ID}
		}
		if err := generation.Check(named.ID, v.History.Generation, c.expectedGeneration(n)); err != nil {
			return outdatedVolume(named.ID, err)
		}
		root, err := openVolume(v)
		if err != nil {
			return err
		}
		c.volumes, c.roots = append(c.volumes, v), append(c.roots, root)
	}
	return nil
}

func openDirectory(dir string) (*os.File, error) {
	return os.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
}

func closeAll(directories []*os.File) {
	for _, d := range directories {
		d.Close()
	}
}

func measure(ctx context.Context, roots []*os.File) (usage []int64, err error) {
	for _, root := range roots {
		bytes, err := tree.Usage(ctx, root)
		if err != nil {
			return nil, err
		}
		usage = append(usage, bytes)
	}
	return usage, nil
}

// idleTimeout is how long a container may take to release its volumes after its task has terminated.
const idleTimeout = 20 * time.Second

var errInUse = errors.New("a task still uses the volume")

func (s *Server) awaitIdle(ctx context.Context, c *call) error {
	ctx, cancel := context.WithTimeoutCause(ctx, idleTimeout, errInUse)
	defer cancel()
	for {
		if err := s.checkIdle(ctx, c); !errors.Is(err, errInUse) || !backoff.Sleep(ctx, 20*time.Millisecond) {
			return err
		}
	}
}

func (s *Server) checkIdle(ctx context.Context, c *call) error {
	users, err := s.cfg.Agent.VolumeUsers(ctx, c.Term, c.volumes)
	if err == nil && len(users) > 0 {
		err = errInUse
	}
	return err
}
