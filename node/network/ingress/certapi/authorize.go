package certapi

import (
	"fmt"
	"net/http"

	"muster/node/feature"
	"muster/p2p/directory"
)

// RequireIngressNode returns a function that rejects the members that may not serve the ingress. It runs on the leader.
func RequireIngressNode(terms *feature.Terms, nodes *directory.Directory) func(feature.Sender) error {
	s := &server{terms: terms, nodes: nodes}
	return func(from feature.Sender) error {
		if from.Confined && !s.hasIngressLabel(from.Peer) {
			return feature.Errorf(http.StatusForbidden, "in a secured cluster, this node counts as an ingress node "+
				"only after an admin has run `muster node set %s --label %s=true`", from.Name, TrustedLabel)
		}
		if ingress, _ := s.announcesIngress(from.Peer); !ingress {
			return fmt.Errorf("%w: it has not announced the setting ingress", feature.ErrForwardingDenied)
		}
		return nil
	}
}
