package node

import (
	"context"
	"errors"
	"net/http"
	"sync"

	"muster/isolate"
	"muster/isolate/volume/csi/protocol"
	"muster/node/admin"
	"muster/node/frameworks/app"
	"muster/node/secrets"
	"muster/node/secrets/catalog"
	"muster/node/storage"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/p2p/identity"
	"muster/telemetry/metrics"
)

// csiTerm connects the catalog of CSI volumes to the cluster for one term as leader. It implements storage.Cluster.
type csiTerm struct {
	n       *Node
	catalog *storage.Catalog
	api     func() http.Handler

	mu    sync.RWMutex // held for reading while a proposal is submitted
	ended bool
}

// beginCSITerm loads the catalog. The returned function runs it until the term ends.
func (n *Node) beginCSITerm(term uint64, facts *registry.State) (run func(context.Context)) {
	t := &csiTerm{n: n}
	t.catalog = storage.New(t, term, facts.Entries(storage.StoreName), n.log)
	t.api = sync.OnceValue(t.catalog.Handler)
	n.csiTerm.Store(t)
	return func(ctx context.Context) {
		t.catalog.Run(ctx)
		n.csiTerm.Store(nil)
		t.mu.Lock()
		defer t.mu.Unlock()
		t.ended = true
	}
}

// Propose fails after the term has ended. A slow request could otherwise store an outdated record when this node leads
// again.
func (t *csiTerm) Propose(ctx context.Context, op *registry.Op) error {
	return admin.Commit(ctx, func(done func(error)) {
		t.mu.RLock()
		defer t.mu.RUnlock()
		if t.ended {
			done(admin.ErrNotLeading)
			return
		}
		t.n.quorum.Propose(op, done)
	})
}

func (t *csiTerm) ID() string { return t.n.mesh.ClusterID() }

func (t *csiTerm) Alive(peer string) bool {
	m, _ := t.n.mesh.Directory().Node(identity.PeerID(peer))
	return m.Alive || m.Peer == t.n.mesh.ID()
}

func (t *csiTerm) Gone(m storage.Node) (gone bool) {
	t.n.quorum.Read(func(s *registry.State) {
		gone = s.MemberRemoved(m.Peer) || s.Agent(m.Agent).GetStatus() == registry.Agent_GONE
	})
	return gone
}

// Secret ignores the secret's scope, because only administrators can name the secrets of a volume.
func (t *csiTerm) Secret(name string) ([]byte, error) {
	name, err := catalog.CleanName(name)
	if err != nil {
		return nil, nil // it may still name a file in secret_dir
	}
	content, err := t.n.secrets.Content(catalog.Secret, name, 0)
	if errors.Is(err, secrets.ErrUnknown) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return content[0].Data, nil
}

func (t *csiTerm) Holds(ctx context.Context, peer, container string) (bool, error) {
	return callCSI[bool](ctx, t.n, peer, "holds", isolate.ID(container))
}

func (t *csiTerm) CallController(ctx context.Context, peer string, call protocol.ControllerCall) ([]byte, error) {
	return callCSI[[]byte](ctx, t.n, peer, "controller", call)
}

// checkCSIVolume implements placement.VolumeCheck.
func (n *Node) checkCSIVolume(agent string, v *app.CSIVolume) string {
	t := n.csiTerm.Load()
	if t == nil {
		return admin.ErrNotLeading.Error()
	}
	return t.catalog.Unavailable(agent, protocol.ClaimRequest{
		Plugin: v.PluginName, Volume: v.Name, ReadOnly: v.ReadOnly, Capability: protocol.Capability{
			AccessMode: protocol.AccessMode(v.Capability.AccessMode), Block: v.Capability.AccessType == "block",
		},
	})
}

// serveCSI serves the operator API on the leader.
func (n *Node) serveCSI(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet {
		if err := n.acls.Authorize(r.Header.Get(principalHeader), acl.ManageCluster); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
	}
	if t := n.csiTerm.Load(); t != nil {
		t.api().ServeHTTP(w, r)
	} else {
		http.Error(w, admin.ErrNotLeading.Error(), http.StatusServiceUnavailable)
	}
}

// csiGauges reports only on the leader, and only if CSI is in use.
func (n *Node) csiGauges(emit metrics.Emit) {
	t := n.csiTerm.Load()
	if t == nil {
		return
	}
	all := t.catalog.List()
	if len(all.Volumes)+len(all.Plugins) == 0 {
		return
	}
	var blocked, unhealthy float64
	for _, v := range all.Volumes {
		if v.Problem != "" {
			blocked++
		}
	}
	for _, p := range all.Plugins {
		if p.Problem != "" {
			unhealthy++
		}
	}
	emit("csi/volumes", float64(len(all.Volumes)))
	emit("csi/volumes_with_problems", blocked)
	emit("csi/plugins", float64(len(all.Plugins)))
	emit("csi/plugins_unhealthy", unhealthy)
}
