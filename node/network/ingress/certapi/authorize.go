package certapi

import (
	"muster/node/feature"
	"muster/p2p/directory"
)

// RequireIngressNode returns a function that rejects the members that may not serve the ingress. It runs on the leader.
func RequireIngressNode(terms *feature.Terms, nodes *directory.Directory) func(feature.Sender) error {
	return (&server{terms: terms, nodes: nodes}).checkIngressNode
}
