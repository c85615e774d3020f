package node

import (
	"errors"
	"net/http"

	"muster/node/api/logapi"
	"muster/node/api/logreader"
	"muster/node/peers"
)

// newLogAPI returns the API for the output of tasks.
func (n *Node) newLogAPI() *logapi.API {
	return logapi.New(logapi.Config{
		Files:  func(r *http.Request) logreader.Source { return n.files.ForRequest(r) },
		Agents: logAgents{n.peers.NewAgentForwarder()},
		Watch:  n.views.Watch,
		ACLs:   n.acls,
	})
}

// logAgents implements logapi.Agents.
type logAgents struct{ forwarder peers.AgentForwarder }

func (a logAgents) Forward(caller *http.Request, agent string, request *http.Request) (*http.Response, error) {
	response, err := a.forwarder.Forward(caller, agent, request)
	if errors.Is(err, peers.ErrOwnAgent) {
		return nil, logapi.ErrOwnAgent
	}
	return response, err
}
