package certs

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/node/feature"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
	"muster/node/tlscert"
	"muster/offers/registry"
)

// StoreName is the name under which the ingress certificates are kept in the replicated state.
const StoreName = "ingress"

// Keys of the stored entries. Certificates are stored as chains with their private keys, in PEM form.
const (
	accountKey   = "account"   // the ACME account key, in SEC 1 form
	holderKeys   = "holder/"   // prefix, followed by the ID of a node that has had access to the private keys
	authorityKey = "authority" // the cluster's CA certificate at the time when the account key was created
	seriesKey    = "series"    // see Cluster.series
	fileKeys     = "file/"     // prefix, followed by the uploading node, a slash and the file name
	acmeKeys     = "acme/"     // prefix, followed by a digest of the directory URL and the series, "/" and the host
	clusterKeys  = "cluster/"  // prefix, followed by the host name
)

// Request is an ingress node's request to the leader.
type Request struct {
	Have      string            `json:"have,omitempty"`      // Response.Digest of the node's current bundle
	Files     map[string]string `json:"files,omitempty"`     // all of the operator's certificates on the node, by name
	Directory string            `json:"directory,omitempty"` // directory URL of the node's ACME CA
	CanOrder  bool              `json:"can_order,omitempty"` // the node is ready to order a certificate
	Ordered   map[string]string `json:"ordered,omitempty"`   // new certificates from the ACME CA, by host name

	Schedule Schedule `json:"schedule,omitzero"`
}

// Response is the leader's response to a Request.
type Response struct {
	Digest     string  `json:"digest"`
	Bundle     *Bundle `json:"bundle,omitempty"`     // nil if Digest equals Request.Have
	Restricted bool    `json:"restricted,omitempty"` // the node's role allows only certificates of the ingress CA
	Order      string  `json:"order,omitempty"`      // a host for which the node should order a certificate now
	AccountKey []byte  `json:"account_key,omitempty"`
	Replaces   string  `json:"replaces,omitempty"` // ARI identifier of the certificate that Order renews

	// AcceptsSchedule is true if the request has a Directory. Without it, a node of 0.7.0 sends no Schedule.
	AcceptsSchedule bool `json:"accepts_schedule,omitempty"`
}

// Member is the ingress node that has sent a Request.
type Member struct {
	Peer    string
	Trusted bool // whether the node may receive secrets, and upload and receive file and ACME certificates
}

// Cluster is the cluster state that the certificate store needs to handle a request.
type Cluster struct {
	entries   map[string][]byte                  // the content of the store; Sync sets it
	Hosts     map[string]route.CertificateSource // all exposed hosts
	Secrets   Secrets
	Authority *tlscert.CA // the cluster CA, which signs no host
	IngressCA *tlscert.IngressCA
	NodeNames NodeNames
	Upgrading bool // nodes of 0.7.0 may still lead
	IsIngress func(peer string) bool

	MayHoldKeys func(peer string) bool // reports whether a peer is a member that may receive file and ACME certificates
}

// Store runs on the leader and is the only writer of the stored certificates.
type Store struct {
	table  *feature.Table[[]byte]
	read   func() (Cluster, error)
	orders *orderQueue // used only within an update of table
}

// NewStore returns a Store that calls read for each request.
func NewStore(terms feature.TermSource, read func() (Cluster, error)) *Store {
	return &Store{table: feature.NewTable[[]byte](terms, StoreName), read: read, orders: newOrderQueue()}
}

// DeleteAll removes the private keys from a copy of the replicated state. After a restore, the ingress nodes upload or
// order their certificates again, and the leader reads those of Kubernetes again. Kubernetes's Services retain their
// ports and hosts, so that no tenant can take them first.
func DeleteAll(s *registry.State) error {
	records, _ := exposed.Decode(s.Entries(exposed.Store)) // an unreadable record is only deleted
	var retained []*registry.Entry
	for _, r := range records {
		r.Certificates, r.Endpoints = nil, nil // the pods' addresses will be outdated
		value, err := json.Marshal(r)
		if err != nil {
			return err
		}
		retained = append(retained, &registry.Entry{Store: new(exposed.Store), Key: &r.Name, Value: value})
	}
	var deletions []*registry.Entry
	for _, store := range []string{StoreName, exposed.Store} {
		for key := range s.Entries(store) {
			deletions = append(deletions, &registry.Entry{Store: &store, Key: &key})
		}
	}
	if len(deletions) == 0 {
		return nil
	}
	if err := s.Apply(registry.UpdateEntriesOp(deletions...)); err != nil || len(retained) == 0 {
		return err
	}
	return s.Apply(registry.UpdateEntriesOp(retained...))
}

// Sync handles a request from an ingress node. It stores the certificates that the node has sent, issues any
// certificates that are due from the ingress CA, and returns the certificates that the node should serve.
func (s *Store) Sync(ctx context.Context, from Member, r Request) (out Response, err error) {
	err = s.table.Update(ctx, func(tx *feature.Tx[[]byte]) error {
		out, err = s.exchange(ctx, tx, from, r)
		return err
	})
	return out, err
}

func (s *Store) exchange(ctx context.Context, tx *feature.Tx[[]byte], from Member, r Request) (Response, error) {
	c, err := s.read()
	if err != nil {
		return Response{}, err
	}
	if !from.Trusted {
		r = Request{Have: r.Have}
	}
	c.entries = tx.Encoded()
	u := update{Cluster: c, tx: tx, now: time.Now()}
	if err := u.apply(from, r); err != nil {
		return Response{}, err
	}
	if err := tx.Commit(ctx); err != nil {
		return Response{}, fmt.Errorf("store ingress certificates: %w", err)
	}
	bundle, err := c.bundleFor(from)
	if err != nil {
		return Response{}, err
	}
	encoded, err := json.Marshal(bundle)
	if err != nil {
		return Response{}, err
	}
	out := Response{Digest: fmt.Sprintf("%x", sha256.Sum256(encoded)), Restricted: !from.Trusted}
	if out.Digest != r.Have {
		out.Bundle = &bundle
	}
	s.orders.recordSync(c, from.Peer, bundle.Thumbprint, r.Schedule, u.now)
	out.AcceptsSchedule = r.Directory != ""
	if r.CanOrder && r.Directory != "" && s.orders.allKnow(bundle.Thumbprint, u.now) {
		if out.Order = s.orders.assign(c, r, u.now); out.Order != "" {
			out.AccountKey = c.entries[accountKey]
			out.Replaces = renewalID(leafOf(c.entries[c.acmeKey(r.Directory, out.Order)]))
		}
	}
	return out, nil
}

func (c Cluster) bundleFor(m Member) (b Bundle, err error) {
	b = Bundle{PEM: map[string]string{}, Failures: c.issuanceFailures()}
	for key, value := range c.entries {
		public := strings.HasPrefix(key, fileKeys) || strings.HasPrefix(key, acmeKeys)
		if strings.HasPrefix(key, clusterKeys) || (public && m.Trusted) {
			b.PEM[key] = string(value)
		}
	}
	if m.Trusted {
		c.Secrets.addTo(&b)
	}
	if usesACME(c.entries) { // otherwise the proxies pass challenges on to the services
		b.Thumbprint, err = thumbprint(c.entries[accountKey])
	}
	return b, err
}

// acmeKey returns the store key of a host's ACME certificate. The key depends on the directory URL and the series,
// so changing either triggers new orders. The old certificates stay in use until the new orders succeed.
func (c Cluster) acmeKey(directory, host string) string {
	digest := sha256.Sum256(append([]byte(directory), c.series()...))
	return fmt.Sprintf("%s%x/%s", acmeKeys, digest[:4], host)
}

// leafOf returns the first certificate of a stored entry, or nil if there is none.
func leafOf(entry []byte) *x509.Certificate {
	if block, _ := pem.Decode(entry); block != nil {
		if leaf, err := x509.ParseCertificate(block.Bytes); err == nil {
			return leaf
		}
	}
	return nil
}

// update collects the writes to the certificate store that result from one request. It also applies them to the
// in-memory copy in entries.
type update struct {
	Cluster
	now time.Time
	tx  *feature.Tx[[]byte]
}

// set writes an entry. An empty value deletes the entry.
func (u *update) set(key string, value []byte) {
	if len(value) == 0 {
		delete(u.entries, key)
		u.tx.Delete(key)
		return
	}
	u.entries[key] = value
	u.tx.Put(key, value)
}

func (u *update) apply(from Member, r Request) error {
	peer := from.Peer
	if r.Directory != "" {
		u.set(holderKeys+peer, []byte(orderingHolder))
	} else if from.Trusted {
		u.set(holderKeys+peer, []byte(servingHolder))
	}
	if err := u.updateAccountKey(); err != nil {
		return err
	}
	for name, text := range r.Files {
		u.set(fileKeys+peer+"/"+name, []byte(text))
	}
	u.deleteOutranking(r.Ordered)
	for host, text := range r.Ordered {
		u.set(u.acmeKey(r.Directory, host), []byte(text))
	}
	for key := range u.entries {
		if u.obsolete(key, peer, r.Files) {
			u.set(key, nil)
		}
	}
	return u.issue()
}

// deleteOutranking deletes the ACME certificates that the proxies would prefer to newly ordered ones. A stolen node could
// otherwise leave postdated certificates that are served long after its removal.
func (u *update) deleteOutranking(ordered map[string]string) {
	if len(ordered) == 0 {
		return
	}
	for key, value := range u.entries {
		if !strings.HasPrefix(key, acmeKeys) {
			continue
		}
		stored, err := parsePair(string(value)) // as the proxies do, which skip an invalid entry
		if err == nil && slices.ContainsFunc(stored.Leaf.DNSNames, func(name string) bool {
			leaf := leafOf([]byte(ordered[strings.ToLower(name)]))
			return leaf != nil && !stored.Leaf.NotBefore.Before(leaf.NotBefore)
		}) {
			u.set(key, nil)
		}
	}
}

// obsolete reports whether a stored certificate should be deleted. An unused ACME certificate is kept until it expires,
// because CAs limit how often they issue certificates for a host.
func (u *update) obsolete(key, peer string, files map[string]string) bool {
	if rest, ok := strings.CutPrefix(key, fileKeys); ok {
		owner, name, _ := strings.Cut(rest, "/")
		return owner == peer && files[name] == "" || !u.IsIngress(owner)
	}
	if host, ok := strings.CutPrefix(key, clusterKeys); ok {
		return !u.mayIssue(host) && !u.isCurrent(host)
	}
	if strings.HasPrefix(key, acmeKeys) {
		leaf := leafOf(u.entries[key])
		return leaf == nil || u.now.After(leaf.NotAfter)
	}
	return false
}
