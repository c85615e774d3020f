package volumenode

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"

	"muster/isolate"
	"muster/isolate/egress"
	"muster/node/agent"
	"muster/node/agent/taskcgroup"
	"muster/node/config"
	"muster/node/feature"
	"muster/node/volumes"
	"muster/node/volumes/wire"
	"muster/offers/registry"
	"muster/p2p"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// Config connects a Server to its node.
type Config struct {
	Settings config.Config
	Mesh     *p2p.Mesh
	Terms    *feature.Terms
	Agent    *agent.Agent
	Pacer    Pacer
	Control  isolate.Control // nil if containers cannot be frozen
	// OpenHostDirectory opens a directory that tasks would be allowed to mount. It may be nil.
	OpenHostDirectory func(dir string, write bool) (*os.Root, error)
	Log               *slog.Logger

	// Egress returns the limits of the connections that are made for a service.
	Egress func(service string) *egress.Policy
}

// Pacer limits the traffic with a peer, so that control traffic is not delayed.
type Pacer interface {
	Pace(ctx context.Context, peer string, c io.ReadWriter) (paced io.ReadWriter, done func())
}

// Server copies, backs up and restores this node's volumes.
type Server struct {
	*volumes.Server
	cfg Config
}

// New returns a Server. It starts nothing.
func New(cfg Config) *Server {
	s := &Server{cfg: cfg}
	rules, _ := cfg.Settings.DiskRules() // validated by Defaults
	s.Server = volumes.New(volumes.Config{
		Dir: cfg.Settings.AgentDir(), Agent: cfg.Agent, Groups: cfg.Agent, GroupDir: cfg.Settings.VolumeConfig().GroupDir,
		Freeze: s.freezeContainer, Dial: s.Dial, MayLead: s.mayLead, Pace: cfg.Pacer.Pace,
		OpenHostPath: s.openHostPath, Reserve: *rules.WithDefaults().Reserve, Egress: cfg.Egress, Log: cfg.Log,
		EnforcesSize: rules.Enforce,
	})
	cfg.Agent.OnDetachCopy(s.DetachCopy)
	return s
}

// ServeStream serves wire.Protocol to a member.
func (s *Server) ServeStream(ctx context.Context, stream host.Stream) {
	err := s.Serve(ctx, stream, string(stream.RemotePeer()))
	s.cfg.Log.Debug("link served", "protocol", wire.Protocol, "peer", stream.RemotePeer(), "err", err)
}

func (s *Server) mayLead(peer string) bool {
	removed := false
	s.cfg.Terms.Read(func(state *registry.State) { removed = state.MemberRemoved(peer) })
	c := s.cfg.Mesh.CertificateOf(identity.PeerID(peer))
	return peer == string(s.cfg.Mesh.ID()) || c != nil && !removed && registry.MayVote(c.Role)
}

func (s *Server) openHostPath(path string, write bool) (*os.Root, error) {
	if s.cfg.OpenHostDirectory == nil {
		return nil, errors.New("this node allows no host paths")
	}
	return s.cfg.OpenHostDirectory(path, write)
}

// freezeContainer freezes or thaws a container, or a pod of Kubernetes. A frozen container's health checks do not count.
func (s *Server) freezeContainer(id string, frozen bool) error {
	if taskcgroup.IsCgroup(id) {
		err := taskcgroup.Freeze(id, frozen)
		if !frozen && errors.Is(err, isolate.ErrUnknownContainer) {
			return nil
		}
		return err
	}
	if s.cfg.Control == nil {
		return errors.New("this node cannot freeze containers: scale the service to 0 for the backup")
	}
	if frozen {
		s.cfg.Agent.FreezeTracker().Set(id, true)
		return s.cfg.Control.Freeze(isolate.ID(id))
	}
	defer s.cfg.Agent.FreezeTracker().Set(id, false)
	if err := s.cfg.Control.Thaw(isolate.ID(id)); !errors.Is(err, isolate.ErrUnknownContainer) {
		return err
	}
	return nil
}

// Dial opens a stream to the volume server of a node, which may be this one.
func (s *Server) Dial(ctx context.Context, peer string) (net.Conn, error) {
	if peer == "" {
		return nil, errors.New("the node is unreachable, or no longer in the cluster")
	}
	if peer == string(s.cfg.Mesh.ID()) {
		near, far := net.Pipe()
		ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		c := &localStream{Conn: near, cancel: cancel}
		c.serving.Go(func() { _ = s.Serve(ctx, far, peer) }) // the caller gets the error in the response
		return c, nil
	}
	c, err := s.cfg.Mesh.Dial(ctx, identity.PeerID(peer), wire.Protocol)
	if errors.Is(err, host.ErrUnreachable) {
		s.cfg.Log.Debug("failed to dial a node for a volume transfer", "peer", peer, "err", err)
		return nil, errors.New("the node is unreachable")
	}
	return c, err
}

// localStream is a stream to this node's own volume server.
type localStream struct {
	net.Conn
	cancel  context.CancelFunc
	serving sync.WaitGroup
}

func (c *localStream) Close() error {
	c.cancel()
	defer c.serving.Wait()
	return c.Conn.Close()
}
