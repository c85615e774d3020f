package peers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/api/access"
	"muster/node/feature"
	"muster/node/users/auth"
	"muster/p2p/directory"
)

// agentGossipTimeout is how long the ID of a new agent may take to reach this node's directory.
const agentGossipTimeout = 5 * time.Second

// ErrOwnAgent means that a request concerns this node's agent, and has not been sent.
var ErrOwnAgent = errors.New("the agent runs on this node")

// AgentForwarder lets a handler send requests to other nodes' agent APIs on behalf of its caller. They take the same
// way as those of AgentProxy.
type AgentForwarder struct {
	peers     *Peers
	transport http.RoundTripper
}

// NewAgentForwarder returns an AgentForwarder.
func (p *Peers) NewAgentForwarder() AgentForwarder {
	return AgentForwarder{p, p.Transport(AgentAPIProtocol)}
}

// Forward sends a request, whose URL has only a path and a query, with the credentials of the request caller.
func (f AgentForwarder) Forward(caller *http.Request, agent string, request *http.Request) (*http.Response, error) {
	p := f.peers
	to, err := p.awaitAgent(request.Context(), agent)
	switch {
	case err != nil:
		return nil, err
	case to.Peer == p.mesh.ID():
		return nil, ErrOwnAgent
	case p.SelfConfined() && isRoot(caller):
		return nil, feature.ErrLoginRequired
	case !to.Alive:
		return nil, unresponsiveError(to)
	}
	hop, err := p.nextHop(to.Peer)
	if err != nil {
		return nil, err
	}

	identity := caller.Clone(caller.Context())
	confined := p.IsConfined(string(hop))
	if confined {
		p.replaceCredentials(identity)
	}
	out := request.Clone(request.Context())
	out.Header = selectHeaders(identity.Header, []string{"Authorization", access.ClientHeader, auth.ForwardedRootHeader})
	out.Host = caller.Host
	out.URL.Scheme = "http"
	out.URL.Host = net.JoinHostPort(string(hop), "0")
	if hop != to.Peer {
		out.URL.Path = AgentsPath + "/" + string(to.Peer) + out.URL.Path
	}

	response, err := f.transport.RoundTrip(out)
	if err != nil {
		return nil, forwardingError(to, err)
	}
	if confined {
		sanitizeResponse(response)
	}
	return response, nil
}

// awaitAgent returns the node that runs an agent.
func (p *Peers) awaitAgent(ctx context.Context, agent string) (directory.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, agentGossipTimeout)
	defer cancel()
	for {
		if to, err := p.Find(ctx, agent); err == nil {
			return to, nil
		}
		if !backoff.Sleep(ctx, agentGossipTimeout/20) {
			return directory.Node{}, fmt.Errorf("cannot reach agent %.100s: no known node runs it", agent)
		}
	}
}
