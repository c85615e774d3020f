package image

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/google/go-containerregistry/pkg/name"

	"muster/isolate"
	"muster/isolate/image/blob"
	"muster/isolate/image/format"
)

// Cluster gives a Store access to the other nodes.
type Cluster interface {
	// Fill completes a download from the nodes at this site. If none has the blob, it uses holders, and then upstream,
	// which may be nil.
	Fill(ctx context.Context, d *blob.Download, holders []string, upstream blob.Upstream) error
	// LookupPushed returns the image that was pushed under a name in the form of PushedName, or nil if there is none.
	// If wait is false, it fails immediately while the cluster has no leader. The error is isolate.ErrStart if the
	// image exists and this node may not use it.
	LookupPushed(ctx context.Context, name string, wait bool) (*Source, error)
	// LookupAtSite returns the newest result of Store.Lookup among the nodes at this site, or nil.
	LookupAtSite(ctx context.Context, q Query) *Source
	// HasTenants reports whether some deployers are limited to a group.
	HasTenants() bool
}

// Source describes an image whose blobs can be fetched from other nodes.
type Source struct {
	Manifest blob.Ref  `json:"manifest"`
	Digest   string    `json:"digest"` // what the name resolved to: the manifest, or an index that lists it
	Resolved time.Time `json:"resolved"`
	Holders  []string  `json:"holders,omitempty"` // the nodes that store a pushed image
	// PushedAs is the canonical name of a cached pushed image. An entry may lack it until its next pull.
	PushedAs string `json:"pushed_as,omitempty"`
	// Blobs, if set, are the only blobs that the manifest may name. The leader authorizes a push by this list, without
	// reading the manifest.
	Blobs []blob.Ref `json:"blobs,omitempty"`
	// Index is the blob of Digest, if that is an index and the node has read it.
	Index blob.Ref `json:"index,omitzero"`

	Untrusted    bool `json:"-"` // reported by a node that may not vote; see Query.AskUntrusted
	cachedAtSite bool // a node that may vote has completed a pull of the image
}

// Query asks another node what a name resolved to when that node pulled it.
type Query struct {
	Name         string `json:"name"`
	Architecture string `json:"architecture"`
	Access       string `json:"access,omitempty"` // see accessProof
	Digest       string `json:"digest,omitempty"` // if set, what the name must have resolved to

	// AskUntrusted includes the nodes that may not vote. The caller must verify their result, and leave Access empty.
	AskUntrusted bool `json:"-"`
}

// SetCluster connects the store to the other nodes. It must be called before the first pull.
func (s *Store) SetCluster(c Cluster) { s.cluster = c }

// Blobs returns the store's compressed layers, manifests and configurations.
func (s *Store) Blobs() *blob.Store { return s.blobs }

// Lookup answers another node's query. An image that was pulled with credentials is reported only to a node whose task
// has the same credentials.
func (s *Store) Lookup(q Query) *Source {
	s.mu.Lock()
	n, found := s.catalog.Names[cacheKey(q.Name, q.Digest)]
	if !found {
		n = s.catalog.Names[q.Name]
	}
	s.mu.Unlock()
	if q.Digest != "" && n.Manifest != q.Digest {
		return nil
	}
	if n.Source == nil || q.Architecture != runtime.GOARCH || !s.blobs.Has(n.Source.Manifest.Key()) {
		return nil
	}
	if n.Access != "" && subtle.ConstantTimeCompare([]byte(n.Access), []byte(q.Access)) != 1 {
		return nil
	}
	return n.Source
}

// scopeOf returns the scope of the blobs that are pulled from a repository. Blobs that need no credentials are shared
// by all repositories of their registry. Other blobs are shared only with tasks that the registry has given a manifest
// of the same repository.
func scopeOf(repository name.Repository, accounts credentials) string {
	if _, ok := accounts.of(repository.Name()); ok {
		return blob.RepositoryScope + repository.Name()
	}
	return blob.RegistryScope + repository.RegistryStr()
}

// accessProof returns a value that is equal for equal credentials, or "" if there are none for the repository. It is a
// slow salted hash, because it is stored and sent to other nodes.
func accessProof(repository name.Repository, accounts credentials) (string, error) {
	a, ok := accounts.of(repository.Name())
	if !ok {
		return "", nil
	}
	const iterations = 100_000
	secret := fmt.Sprintf("%q %q %q %q", a.Username, a.Password, a.IdentityToken, a.RegistryToken)
	key, err := pbkdf2.Key(sha256.New, secret, []byte("muster image "+repository.Name()), iterations, sha256.Size)
	return hex.EncodeToString(key), err
}

// lookupPushed returns the pushed image with the given name, or nil if there is none.
func (s *Store) lookupPushed(ctx context.Context, text string, wait bool) (*Source, error) {
	canonical, err := format.PushedName(text)
	if s.cluster == nil || err != nil {
		return nil, nil // such a name cannot have been pushed
	}
	return s.cluster.LookupPushed(ctx, canonical, wait)
}

// locate finds the image that a name refers to. A pushed image takes precedence over the image registry. If the leader
// or the image registry is unavailable, the nodes at this site are asked instead.
func (p *pull) locate(ctx context.Context, ref name.Reference, auth credentials) (*sourceImage, error) {
	if p.pin.Digest != "" {
		return p.locatePinned(ctx, ref, auth)
	}
	s, query := p.store, Query{Name: ref.Name(), Architecture: runtime.GOARCH}
	pushed, err := s.lookupPushed(ctx, p.name, !p.hasFallback)
	if err != nil {
		if p.wasPushed || errors.Is(err, isolate.ErrStart) {
			return nil, fmt.Errorf("image %s: %w", p.name, err)
		}
		if found := s.lookupAtSite(ctx, query); found.isPushed() && !found.hasOtherName(p.name) {
			pushed = found
		} else {
			p.progress(fmt.Sprintf("cannot check whether image %q was pushed to the cluster: %v", p.name, err))
		}
	}
	if pushed != nil {
		return s.openSource(ctx, pushed)
	}
	if s.origin.isLocal(p.name) {
		return s.origin.open(p.name, ref)
	}
	return p.locateExternal(ctx, ref, auth, query)
}

// lookupAtSite checks the digest of the result, because the node that has responded may be untrusted.
func (s *Store) lookupAtSite(ctx context.Context, q Query) *Source {
	if found := s.cluster.LookupAtSite(ctx, q); found != nil && (q.Digest == "" || q.Digest == found.Digest) {
		source := *found
		source.cachedAtSite = !found.Untrusted
		return &source
	}
	return nil
}

func (s *Source) isPushed() bool { return s != nil && s.Manifest.Scope == blob.PushedScope }

// hasOtherName reports whether the image was pushed under a name other than text. NAME and REGISTRY/NAME share a cache
// entry if that is the default registry, but a group that may push or run one has no right to the other.
func (s *Source) hasOtherName(text string) bool {
	if s == nil || s.PushedAs == "" {
		return false
	}
	canonical, err := format.PushedName(text)
	return err != nil || canonical != s.PushedAs
}
