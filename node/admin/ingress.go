package admin

import (
	"context"
	"fmt"
	"net/http"

	"muster/node/frameworks/services"
	"muster/node/ingress/certs"
	"muster/node/network/netmap/route"
	"muster/node/peers"
	"muster/offers/registry"
	"muster/p2p/identity"
)

const (
	ingressPath    = "/muster/v1/ingress-certificates" // served only to members
	maxIngressBody = 2 * certs.MaxFileBytes
)

// SyncIngressCertificates exchanges this ingress node's certificates with the leader.
func (l *Leader) SyncIngressCertificates(ctx context.Context, r certs.Request) (certs.Response, error) {
	return callLeader[certs.Response](ctx, l, l.syncIngressCertificates, http.MethodPost, ingressPath, r)
}

// syncIngressCertificates handles a certificate exchange with an ingress node. Any member can claim to be an ingress
// node. Private keys of publicly trusted certificates are therefore not sent to nodes with the worker role. Only the
// operator can grant another role.
func (l *Leader) syncIngressCertificates(r *http.Request) (any, error) {
	var request certs.Request
	if err := decodeRequest(r, &request); err != nil {
		return nil, err
	}
	from := certs.Member{Peer: Forwarder(r.Context())}
	if from.Peer == "" {
		from.Peer = string(l.mesh.ID())
	}
	if ingress, _ := l.announcesIngress(from.Peer); !ingress {
		return nil, fmt.Errorf("%w: it has not announced the setting ingress", errForwardingDenied)
	}
	from.Trusted = l.Registered(from.Peer).GetRole() != registry.RoleWorker
	mayVote := l.isTrustedSource(r)
	from.MayUse = func(host string) bool {
		return mayVote || len(withoutOthersNames(l.mesh.Directory(), identity.PeerID(from.Peer), []string{host})) > 0
	}
	return l.ingressStore.Sync(r.Context(), from, request)
}

func (l *Leader) announcesIngress(peer string) (ingress, known bool) {
	d, known := l.mesh.Directory().Node(identity.PeerID(peer))
	return d.Labels[peers.IngressLabel] != "", known
}

// readIngressState returns the cluster information that the ingress certificate store needs.
func (l *Leader) readIngressState() (c certs.Cluster, err error) {
	var definitions map[string][]byte
	var authority identity.Authority
	l.quorum.Read(func(s *registry.State) {
		c.Entries, definitions, authority = s.Entries(certs.StoreName), s.Entries(services.Store), AuthorityOf(s)
	})
	c.Hosts = map[string]route.CertificateSource{}
	for _, d := range services.NetworkDefinitions(definitions) {
		certs.AddHosts(c.Hosts, d.Routes)
	}
	c.IsIngress = func(peer string) bool { // a new leader may not have the record of a node that is down
		ingress, known := l.announcesIngress(peer)
		return l.Registered(peer) != nil && (ingress || !known)
	}
	c.Authority, err = l.tlsAuthorities.Get(l.mesh.ClusterName(), authority.Number(), authority.CAKey)
	return c, err
}

// deleteIngressCertificates removes the ingress's private keys from a copy of the replicated state. After a restore,
// the ingress nodes upload or order their certificates again.
func deleteIngressCertificates(s *registry.State) error {
	update := &registry.UpdateEntries{}
	for key := range s.Entries(certs.StoreName) {
		update.Entries = append(update.Entries, &registry.Entry{Store: new(certs.StoreName), Key: &key})
	}
	if len(update.Entries) == 0 {
		return nil
	}
	return s.Apply(&registry.Op{Op: &registry.Op_UpdateEntries{UpdateEntries: update}})
}
