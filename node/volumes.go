package node

import (
	"context"
	"net"
	"net/http"
	"net/url"

	"muster/node/api"
	"muster/node/frameworks/services/marathon"
	"muster/node/peers"
	"muster/node/secrets/catalog"
	"muster/node/volumes/worker"
	"muster/offers/registry"
	"muster/telemetry/metrics"
)

func (n *Node) newVolumeWorker(s *schedulers) *worker.Worker {
	return worker.New(worker.Config{
		Do: s.run.Do, Go: func(run func(context.Context)) { s.inTerm(run) }, Dial: n.volumes.Dial, Log: n.log,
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
