package node

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"os"
	"sync"

	"muster/isolate"
	"muster/node/api"
	"muster/node/frameworks/services/marathon"
	"muster/node/peers"
	"muster/node/secrets/catalog"
	"muster/node/volumes"
	"muster/node/volumes/wire"
	"muster/node/volumes/worker"
	"muster/offers/registry"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/telemetry/metrics"
)

// newVolumeServer returns the server that copies, backs up and restores this node's volumes. See volumes/DESIGN.md.
func (n *Node) newVolumeServer() *volumes.Server {
	rules, _ := n.cfg.DiskRules() // validated by Defaults
	return volumes.New(volumes.Config{
		Dir: n.cfg.AgentDir(), Agent: n.agent, Freeze: n.freezeContainer, Dial: n.dialVolumes, Log: n.log,
		Groups: n.agent, GroupDir: n.cfg.Volumes().Groups,
		Reserve: *rules.WithDefaults().Reserve,
		MayLead: func(peer string) bool { return peer == string(n.mesh.ID()) || n.mayVote(peer) },
		Pace:    n.images.Pace,
		OpenHostPath: func(path string, write bool) (*os.Root, error) {
			if n.machine.OpenHostDirectory == nil {
				return nil, errors.New("this node allows no host paths")
			}
			return n.machine.OpenHostDirectory(path, write)
		},
	})
}

// freezeContainer freezes or thaws a container. Its health checks do not count while it is frozen.
func (n *Node) freezeContainer(id string, frozen bool) error {
	if n.machine.Control == nil {
		return errors.New("this node cannot freeze containers: scale the service to 0 for the backup")
	}
	if frozen {
		n.agent.Frozen().Set(id, true)
		return n.machine.Control.Freeze(isolate.ID(id))
	}
	defer n.agent.Frozen().Set(id, false)
	if err := n.machine.Control.Thaw(isolate.ID(id)); !errors.Is(err, isolate.ErrUnknownContainer) {
		return err
	}
	return nil
}

func (n *Node) serveVolumes(ctx context.Context, s host.Stream) {
	n.logStreamClosed(wire.Protocol, s, n.volumes.Serve(ctx, s, string(s.RemotePeer())))
}

// dialVolumes opens a stream to the volume server of a node, which may be this one.
func (n *Node) dialVolumes(ctx context.Context, peer string) (net.Conn, error) {
	if peer == "" {
		return nil, errors.New("the node is unreachable, or no longer in the cluster")
	}
	if peer == string(n.mesh.ID()) {
		near, far := net.Pipe()
		ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		c := &localStream{Conn: near, cancel: cancel}
		c.serving.Go(func() { _ = n.volumes.Serve(ctx, far, peer) }) // the caller gets the error in the response
		return c, nil
	}
	c, err := n.mesh.Dial(ctx, identity.PeerID(peer), wire.Protocol)
	if errors.Is(err, host.ErrNoProtocol) {
		return nil, &wire.Error{Message: "the node runs an earlier release: upgrade it first", Permanent: true}
	}
	if errors.Is(err, host.ErrUnreachable) {
		n.log.Debug("failed to dial a node for a volume transfer", "peer", peer, "err", err)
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

func (n *Node) newVolumeWorker(s *schedulers) *worker.Worker {
	return worker.New(worker.Config{
		Do: s.run.Do, Go: func(run func(context.Context)) { s.inTerm(run) }, Dial: n.dialVolumes, Log: n.log,
		Term: func() uint64 { _, term := n.master.Leading(); return term },
		Peer: func(agent string) (peer string) {
			if agent == "" {
				return string(n.mesh.ID())
			}
			n.quorum.Read(func(s *registry.State) { peer = s.Agent(agent).GetPeerId() })
			return peer
		},
		Secret: func(name, service, role string) ([]byte, error) {
			return n.secrets.Value(name, 0, catalog.Consumer{Service: service, Role: role})
		},
	})
}

// volumeGauges reports moves and backups. The values are 0 on all nodes but the leader.
func (n *Node) volumeGauges(emit metrics.Emit) {
	s := n.services.volumes.Stats()
	emit("services/moves_active", float64(s.Moving))
	emit("services/moves_failing", float64(s.MovesFailing))
	emit("services/volumes_retained", float64(s.Retained))
	emit("services/backups_failing", float64(s.BackupsFailing))
}

// serviceUpload is like serviceCall, but streams the request body. It therefore cannot retry; the client does.
func (n *Node) serviceUpload(w http.ResponseWriter, r *http.Request) {
	r.Header.Set(principalHeader, api.Principal(r))
	if n.services.run.Leading() {
		n.serveSchedulers(w, r)
		return
	}
	l, ok := n.mesh.Directory().Leadership()
	if !ok || l.Leader == n.mesh.ID() {
		writeUnavailable(w, peers.ErrNoLeader.Error())
		return
	}
	u := url.URL{Scheme: "http", Host: net.JoinHostPort(string(l.Leader), "0"), Path: r.URL.Path, RawQuery: r.URL.RawQuery}
	request, err := http.NewRequestWithContext(r.Context(), r.Method, u.String(), marathon.Unhurried(w, r))
	var response *http.Response
	if err == nil {
		request.Header = r.Header.Clone()
		response, err = n.services.away.RoundTrip(request)
	}
	if err != nil {
		writeUnavailable(w, "the upload to the leader was interrupted: "+err.Error())
		return
	}
	peers.PassOn(w, response)
}
