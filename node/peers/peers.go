package peers

import (
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"muster/consensus"
	"muster/p2p"
)

// Peers provides this node's knowledge of the other nodes, and sends them requests for data that only they have.
type Peers struct {
	name      string // this node's name
	mesh      *p2p.Mesh
	quorum    *consensus.Quorum
	log       *slog.Logger
	transport *http.Transport    // for requests to other members
	gathers   singleflight.Group // queries of all nodes that are in progress, by URL

	leaderless atomic.Pointer[time.Time] // since when this voter has had no leader; nil if it has one or is not a voter
}

// New returns the Peers of the node with the given name.
func New(name string, mesh *p2p.Mesh, quorum *consensus.Quorum, log *slog.Logger) *Peers {
	p := &Peers{name: name, mesh: mesh, quorum: quorum, log: log}
	p.transport = p.Transport(HTTPProtocol)
	p.transport.MaxConnsPerHost, p.transport.MaxIdleConns = maxConnsPerMember, maxIdleConns
	return p
}
