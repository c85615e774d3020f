package node

import (
	"net/http"

	"muster/node/api/logapi"
	"muster/node/api/logreader"
)

// newLogAPI returns the API for the output of tasks.
func (n *Node) newLogAPI() *logapi.API {
	return logapi.New(logapi.Config{
		Files:  func(r *http.Request) logreader.Source { return n.files.ForRequest(r) },
		Agents: n.peers.NewAgentForwarder(),
		Watch:  n.views.Watch,
		ACLs:   n.acls,
	})
}
