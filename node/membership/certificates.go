package membership

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"muster/node/config"
	"muster/node/feature"
	"muster/node/peers"
	"muster/node/tlscert"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

const certifyPath = "/muster/v1/certify"

// certifyOrder is a member's request for a TLS certificate, and certified is the response.
type (
	certifyOrder struct {
		Key   []byte   `json:"key"` // public key in PKIX form
		Names []string `json:"names"`
	}
	certified struct {
		Certificate []byte `json:"certificate"`
		Roots       []byte `json:"roots"` // PEM-encoded CA certificates for clients to trust
	}
)

// RequestCertificate asks the leader to issue a TLS certificate for this node's HTTP APIs. key is the public key in
// PKIX form. It returns the certificate, and the PEM-encoded CA certificates that clients should trust.
func (l *Leader) RequestCertificate(ctx context.Context, key []byte, names []string) (certificate, roots []byte, err error) {
	request := feature.Request{Method: http.MethodPost, Path: certifyPath}
	got, err := feature.Call[certified](ctx, l.client, request, certifyOrder{Key: key, Names: names})
	return got.Certificate, got.Roots, err
}

// certify signs a certificate for a member's APIs.
func (l *Leader) certify(r *http.Request, o certifyOrder) (any, error) {
	names, err := l.grantNames(r.Context(), feature.SenderOf(r), o.Names)
	if err != nil {
		return nil, err
	}
	issuing, err := l.TLSAuthority()
	if err != nil {
		return nil, err
	}
	trusted, err := l.TLSAuthorities()
	if err != nil {
		return nil, err
	}

	out := certified{Roots: issuing.PEM()}
	for _, a := range trusted {
		if !bytes.Equal(a.DER(), issuing.DER()) {
			out.Roots = append(out.Roots, a.PEM()...)
		}
	}
	out.Certificate, err = issuing.IssueForNode(o.Key, names, time.Now())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", feature.ErrRefused, err)
	}
	return out, nil
}

// grantNames returns the requested names that a member's API certificate may have.
func (l *Leader) grantNames(ctx context.Context, member feature.Sender, names []string) ([]string, error) {
	if !member.Trusted {
		clusterNames, err := l.clusterNames()
		if err != nil {
			return nil, err
		}
		names = slices.DeleteFunc(names, func(name string) bool { return coversAny(name, clusterNames) })
	}
	var secured bool
	if l.terms.Read(func(s *registry.State) { secured = s.Secured() }); secured {
		return l.tlsNames.claim(ctx, l.terms.Current(), member.Peer, tlscert.ValidNames(names))
	}
	if member.Trusted {
		return names, nil
	}
	return withoutOthersNames(l.mesh.Directory(), identity.PeerID(member.Peer), names), nil
}

// TLSAuthority returns the CA that currently signs TLS certificates. It must be called on the leader.
func (l *Leader) TLSAuthority() (*tlscert.CA, error) {
	var authority identity.CA
	l.terms.Read(func(s *registry.State) { authority = IssuingCA(s) })
	return l.tlsAuthorities.Get(l.mesh.ClusterName(), authority.Generation(), authority.CAKey)
}

// TLSAuthorities returns the CA that is not retired yet, and then its successor if a rotation is in progress. It must
// be called on the leader.
func (l *Leader) TLSAuthorities() (all []*tlscert.CA, _ error) {
	var keys []identity.CA
	l.terms.Read(func(s *registry.State) {
		keys = append(keys, identity.CA{CACertificate: s.Cluster().GetCaCertificate(), CAKey: s.Cluster().GetCaKey()})
		if r := s.Rotation(); r != nil {
			keys = append(keys, nextOf(r))
		}
	})
	for _, one := range keys {
		a, err := l.tlsAuthorities.Get(l.mesh.ClusterName(), one.Generation(), one.CAKey)
		if err != nil {
			return nil, err
		}
		all = append(all, a)
	}
	return all, nil
}

// APINames returns the lower-case names under which clients reach the API of the cluster or of a node, except for
// localhost. A confined member contributes only the names that it has been granted. It must be called on the leader.
func (l *Leader) APINames() []string {
	stored, _ := l.clusterNames() // Announce logs the error, and the directory keeps the last known names
	names := slices.Concat(stored, l.mesh.Directory().ClusterNames(), l.tlsNames.listGranted(l.terms.Current()))
	for _, d := range l.mesh.Directory().Nodes() {
		if node := peers.IdentifiersOf(d); !node.Confined {
			names = append(names, strings.ToLower(node.Name), strings.ToLower(node.Hostname))
		}
	}
	return slices.DeleteFunc(names, isLoopbackName)
}

// coversAny reports whether a certificate for host, which may be a wildcard, is valid for one of the lower-case names.
func coversAny(host string, names []string) bool {
	host = config.CanonicalName(host)
	return slices.ContainsFunc(names, func(name string) bool {
		_, parent, _ := strings.Cut(name, ".")
		return host == name || host == "*."+parent
	})
}

// withoutOthersNames filters the names requested for a certificate. It removes leader.mesos and the names and addresses
// of other members, so that the requester cannot impersonate those nodes. Voter-eligible members are exempt, because
// they can obtain the CA key anyway.
func withoutOthersNames(members *directory.Directory, peer identity.PeerID, names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool {
		if strings.EqualFold(name, "leader.mesos") {
			return true
		}
		ip, err := netip.ParseAddr(name)
		return (err != nil || !ip.IsLoopback()) && slices.ContainsFunc(members.FindByName(name), func(d directory.Node) bool {
			c := peers.IdentifiersOf(d)
			return d.Peer != peer && (strings.EqualFold(c.Name, name) || strings.EqualFold(c.Hostname, name) || c.Address == name)
		})
	})
}
