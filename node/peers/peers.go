package peers

import (
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"muster/consensus"
	"muster/node/users/auth"
	"muster/p2p"
	"muster/p2p/directory"
)

// Peers provides information about the other nodes of the cluster and forwards HTTP requests to them.
type Peers struct {
	// VerifyAgents makes the directory check the agent IDs that members claim, and returns a function that reports for
	// which members it could. It is optional, and must be set before the first request.
	VerifyAgents func() (checked func(directory.Node) bool)

	name      string // this node's name
	mesh      *p2p.Mesh
	quorum    *consensus.Quorum
	callers   *auth.Authenticator
	log       *slog.Logger
	transport *http.Transport    // for requests to other members
	slow      *http.Transport    // for those with a long timeout, which must not take all connections of transport
	services  *http.Transport    // for ServicesProtocol
	reads     *http.Transport    // for MasterAPIProtocol
	gathers   singleflight.Group // queries of all nodes that are in progress, by URL

	leaderless atomic.Pointer[time.Time] // when this voter lost its leader; nil with a leader or on a non-voter
}

// New returns the Peers of the node with the given name.
func New(name string, mesh *p2p.Mesh, quorum *consensus.Quorum, callers *auth.Authenticator, log *slog.Logger) *Peers {
	p := &Peers{name: name, mesh: mesh, quorum: quorum, callers: callers, log: log}
	p.transport = p.Transport(HTTPProtocol)
	p.transport.MaxConnsPerHost, p.transport.MaxIdleConns = maxConnsPerMember, maxIdleConns
	p.slow, p.services = p.Transport(HTTPProtocol), p.Transport(ServicesProtocol)
	p.reads = p.Transport(MasterAPIProtocol)
	return p
}
