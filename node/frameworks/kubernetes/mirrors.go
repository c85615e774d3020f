package kubernetes

import (
	"maps"

	"muster/node/frameworks/kubernetes/protocol"
)

// mirrorState is stored with a node.
type mirrorState struct {
	ReloadsMirrors     bool `json:"reloadsMirrors,omitempty"`     // the executor accepts Message.Mirrors
	MirrorsUnconfirmed bool `json:"mirrorsUnconfirmed,omitempty"` // it may use other mirrors than node.Mirrors
}

// needsRestartForMirrors reports whether a node has other mirrors and an image that cannot reload them.
func (s *Scheduler) needsRestartForMirrors(n *node) bool {
	return !n.ReloadsMirrors && !maps.Equal(n.Mirrors, s.cluster.RegistryMirrors)
}

// syncMirrors sends changed mirrors to each node until it confirms them.
func (s *Scheduler) syncMirrors() {
	for _, n := range sorted(s.nodes) {
		if !n.ReloadsMirrors || !n.running() {
			continue
		}
		if !n.MirrorsUnconfirmed && !maps.Equal(n.Mirrors, s.cluster.RegistryMirrors) {
			n.MirrorsUnconfirmed = true
			s.driver.Write(nodeKey+n.Name, n)
		}
		if n.MirrorsUnconfirmed && s.attempt("send mirrors", n.ID) {
			s.sendMessage(n, protocol.Message{Mirrors: &protocol.Mirrors{URLs: s.cluster.RegistryMirrors}})
		}
	}
}

// observeMirrors handles the parts of an executor's message that concern mirrors. A node cannot cause repeated writes.
func (s *Scheduler) observeMirrors(n *node, m protocol.Message) {
	switch {
	case m.CertificateRequest != nil && m.CertificateRequest.ReloadsMirrors && !n.ReloadsMirrors:
		n.ReloadsMirrors = true
	case m.Mirrors != nil && n.MirrorsUnconfirmed && maps.Equal(m.Mirrors.URLs, s.cluster.RegistryMirrors):
		n.Mirrors, n.MirrorsUnconfirmed = s.cluster.RegistryMirrors, false
	default:
		return
	}
	s.driver.Write(nodeKey+n.Name, n)
}
