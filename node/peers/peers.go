package peers

import (
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"muster/consensus"
	"muster/p2p"
)

// Peers are the nodes of the cluster as one of them knows them: it has heard of them, and asks
// them for what only they can tell.
type Peers struct {
	name   string // of this node
	mesh   *p2p.Mesh
	quorum *consensus.Quorum
	log    *slog.Logger
	asks   *http.Transport // to what other members tell

	leaderless atomic.Pointer[time.Time] // since when this voter sees no leader; nil: it sees one, or is none
}

// New returns what the node of a name knows by its mesh and its part in the quorum.
func New(name string, mesh *p2p.Mesh, quorum *consensus.Quorum, log *slog.Logger) *Peers {
	p := &Peers{name: name, mesh: mesh, quorum: quorum, log: log}
	p.asks = p.Transport(TellProtocol)
	p.asks.MaxConnsPerHost = askEach
	return p
}
