package node

import (
	"context"
	"net"
	"net/http"

	"muster/node/admin"
	"muster/node/frameworks/kubernetes/clusters"
	"muster/node/frameworks/placement"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/telemetry/metrics"
)

// beginKubernetesTerm loads the Kubernetes clusters. The returned function runs them until the term ends.
func (n *Node) beginKubernetesTerm() (run func(context.Context)) {
	s := clusters.New(clusters.Config{
		Entries: n.storeReader(clusters.Store), Propose: n.registrar.Propose,
		Services: n.services.run, Secrets: n.secrets, NewController: n.newKubernetesController,
		Agents: n.kubernetesAgents, CheckRole: n.taskPolicy.CheckRole,
		Network: n.network.Local.Map, Dial: new(net.Dialer).DialContext, Log: n.log,
	})
	n.services.clusters.Store(s)
	return func(ctx context.Context) {
		s.Run(ctx)
		n.services.clusters.Store(nil)
	}
}

// storeReader returns a function that reads the current entries of a registry store.
func (n *Node) storeReader(store string) func() map[string][]byte {
	return func() (entries map[string][]byte) {
		n.quorum.Read(func(s *registry.State) { entries = s.Entries(store) })
		return entries
	}
}

func (n *Node) kubernetesAgents(ctx context.Context) (out []clusters.Agent, err error) {
	v, err := n.views.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	unresponsive := n.unresponsiveAgents()
	for _, a := range v.Agents() {
		info := a.GetAgentInfo()
		m := n.withHistories(placement.MachineOf(info, a.GetTotalResources()...))
		out = append(out, clusters.Agent{
			Info: info, Machine: m.InUse(a.GetAllocatedResources(), !a.GetActive() || a.GetDeactivated()),
			Unresponsive: unresponsive[info.GetId().GetValue()],
		})
	}
	return out, nil
}

// serveKubernetes serves the API for Kubernetes clusters on the leader.
func (n *Node) serveKubernetes(w http.ResponseWriter, r *http.Request) {
	principal := r.Header.Get(principalHeader)
	if r.Method != http.MethodGet {
		if err := n.acls.Authorize(principal, acl.ManageCluster); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
	}
	if s := n.services.clusters.Load(); s != nil {
		s.Handler(principal).ServeHTTP(w, r)
	} else {
		http.Error(w, admin.ErrNotLeading.Error(), http.StatusServiceUnavailable)
	}
}

// kubernetesGauges reports only on the leader, and only if there is a Kubernetes cluster.
func (n *Node) kubernetesGauges(emit metrics.Emit) {
	if s := n.services.clusters.Load(); s != nil {
		if all, degraded := s.Count(); all > 0 {
			emit("kubernetes/clusters", float64(all))
			emit("kubernetes/clusters_degraded", float64(degraded))
		}
	}
}
