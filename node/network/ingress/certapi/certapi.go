package certapi

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/services"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
	"muster/node/network/ingress/certs"
	"muster/node/peers"
	"muster/node/tlscert"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

const path = "/muster/v1/ingress-certificates"

// TrustedLabel is the label that an admin sets to "true" for a confined node that may serve the ingress.
const TrustedLabel = "ingress"

// CA is the cluster's certificate authority. Its methods are called on the leader.
type CA interface {
	// TLSAuthority returns the CA that currently signs TLS certificates.
	TLSAuthority() (*tlscert.CA, error)
	// TLSAuthorities returns the CA that is not retired yet, and then its successor if a rotation is in progress.
	TLSAuthorities() ([]*tlscert.CA, error)
	// APINames returns the lower-case names under which clients reach the API of the cluster or of a node.
	APINames() []string
}

// Sync returns the certs.Config.Sync of an ingress node.
func Sync(client feature.Client) func(context.Context, certs.Request) (certs.Response, error) {
	return func(ctx context.Context, r certs.Request) (certs.Response, error) {
		return feature.Call[certs.Response](ctx, client, feature.Request{Method: http.MethodPost, Path: path}, r)
	}
}

type server struct {
	terms     *feature.Terms
	nodes     *directory.Directory
	ca        CA
	secrets   *watchedSecrets
	store     *certs.Store
	domains   *feature.Table[[]string] // of the ingress CA, sorted
	revisions revisions
}

// New returns the feature that serves the ingress nodes, and the API of the ingress CA.
func New(terms *feature.Terms, nodes *directory.Directory, ca CA, secrets SecretStore) feature.Feature {
	s := &server{terms: terms, nodes: nodes, ca: ca, secrets: &watchedSecrets{store: secrets}}
	s.store = certs.NewStore(terms, s.readCluster)
	s.domains = feature.NewTable[[]string](terms, domainsStore)
	return s
}

// Routes implements feature.Feature.
func (s *server) Routes() []feature.Route {
	return append(s.caRoutes(), feature.Route{
		Pattern: "POST " + path, Handle: feature.JSONBody(s.serveSync), MaxBody: 2 * certs.MaxFileBytes,
		Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
	}, feature.Route{
		Pattern: "POST " + changesPath, Handle: feature.JSONBody(s.serveChanges), Timeout: maxWait + 5*time.Second,
		Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
	})
}

// Gauges implements feature.Feature.
func (*server) Gauges(func(string, float64)) {}

// serveSync handles a certificate exchange with an ingress node. Any member can claim to be an ingress node. Secrets
// and the private keys of publicly trusted certificates are therefore not sent to nodes with the worker role. Only the
// operator can grant another role.
func (s *server) serveSync(r *http.Request, request certs.Request) (any, error) {
	from := feature.SenderOf(r)
	if err := s.checkIngressNode(from); err != nil {
		return nil, err
	}
	return s.store.Sync(r.Context(), certs.Member{Peer: from.Peer, Trusted: s.mayHoldKeys(from.Peer)}, request)
}

func (s *server) checkIngressNode(from feature.Sender) error {
	if from.Confined && !s.hasIngressLabel(from.Peer) {
		return feature.Errorf(http.StatusForbidden, "in a secured cluster, this node receives the keys of exposed "+
			"hosts only after an admin has run `muster node set %s --label %s=true`", from.Name, TrustedLabel)
	}
	if ingress, _ := s.announcesIngress(from.Peer); !ingress {
		return fmt.Errorf("%w: it has not announced the setting ingress", feature.ErrForwardingDenied)
	}
	return nil
}

func (s *server) hasIngressLabel(peer string) (has bool) {
	s.terms.Read(func(state *registry.State) {
		has = state.Member(peer).GetAssignment().GetLabels()[TrustedLabel] == "true"
	})
	return has
}

func (s *server) announcesIngress(peer string) (ingress, known bool) {
	d, known := s.nodes.Node(identity.PeerID(peer))
	return d.Labels[peers.IngressLabel] != "", known
}

// isIngress also accepts a member without a record, because a new leader may lack that of a node that is down.
func (s *server) isIngress(peer string) bool {
	ingress, known := s.announcesIngress(peer)
	return s.isMember(peer) && (ingress || !known)
}

func (s *server) isMember(peer string) (is bool) {
	s.terms.Read(func(state *registry.State) { is = state.Member(peer) != nil })
	return is
}

// mayHoldKeys reports whether a member may receive the keys of publicly trusted certificates.
func (s *server) mayHoldKeys(peer string) bool {
	var m *registry.AdmitMember
	var secured bool
	s.terms.Read(func(state *registry.State) { m, secured = state.Member(peer), state.Secured() })
	confined := secured && !registry.MayVote(m.GetRole())
	return m != nil && m.GetRole() != registry.RoleWorker && (!confined || s.hasIngressLabel(peer))
}

func (s *server) readCluster() (c certs.Cluster, err error) {
	c = certs.Cluster{
		Hosts: map[string]route.CertificateSource{}, Secrets: certs.NewSecrets(),
		NodeNames: certs.NewNodeNames(s.ca.APINames()), IsIngress: s.isIngress, MayHoldKeys: s.mayHoldKeys,
	}
	var entries, records map[string][]byte
	s.terms.Read(func(state *registry.State) {
		entries = state.EntriesWithPrefix(services.Store, services.DefinitionKeyPrefix)
		records = state.Entries(exposed.Store)
		c.Upgrading = !state.UpgradeFinished() // 0.7.0 lacks the ingress CA
	})

	kubernetes, _ := exposed.Decode(records) // the map's builder reports unreadable records
	for _, k := range kubernetes {
		certs.AddHosts(c.Hosts, k.Routes)
		for host, text := range k.Certificates {
			c.Secrets.AddCertificate(host, text)
		}
	}
	definitions := services.NetworkDefinitions(entries)
	for _, d := range definitions {
		certs.AddHosts(c.Hosts, d.Routes)
	}
	readSecrets(s.secrets, definitions, c.Secrets)

	domains, err := s.readDomains()
	if err != nil {
		return c, err
	}
	ingressCAs, err := s.ingressCAs(domains)
	if err != nil {
		return c, err
	}
	c.IngressCA = ingressCAs[0]
	c.Authority, err = s.ca.TLSAuthority()
	return c, err
}
