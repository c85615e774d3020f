package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/google/go-containerregistry/pkg/name"

	"muster/isolate"
	"muster/isolate/image/blob"
)

// locateExternal finds an image that was not pushed to the cluster. A digest is immutable, so it comes from the site
// first. A tag comes from the site only if the image registry is unavailable.
func (p *pull) locateExternal(
	ctx context.Context, ref name.Reference, auth credentials, query Query,
) (f *sourceImage, err error) {
	if auth == nil {
		auth = p.store.credentialsFor(ctx, ref.Context().RegistryStr())
	}
	if query.Access, err = accessProof(ref.Context(), auth); err != nil {
		return nil, err
	}
	if digest, ok := ref.(name.Digest); ok && !p.forceResolve {
		query.Digest = digest.DigestStr()
		// If the image is cached here, the request lacks the right to use it, which a worker cannot grant.
		query.AskUntrusted = query.Access == "" && p.cachedDigest == ""
		if f = p.openAtSite(ctx, ref, query); f != nil {
			f.openAt = p.connectOnDemand(ctx, ref, auth, f.verified)
		} else {
			f, err = p.openAtRegistry(ctx, ref, auth)
		}
	} else if f, err = p.openAtRegistry(ctx, ref, auth); err != nil && !errors.Is(err, isolate.ErrStart) {
		if f = p.openAtSite(ctx, ref, query); f != nil {
			p.progress(fmt.Sprintf("using the copy of image %q at this site: %v", p.name, err))
			err = nil
		}
	}
	if err == nil {
		f.access = query.Access
	}
	return f, err
}

// openAtSite returns nil unless a node at this site has a copy that the request may use.
func (p *pull) openAtSite(ctx context.Context, ref name.Reference, query Query) (f *sourceImage) {
	s := p.store
	if s.cluster == nil || !p.mayAskSite || ctx.Err() != nil || s.transport.checkEgress(ctx, ref.Context().Registry) != nil {
		return nil
	}
	var err error
	switch found := s.lookupAtSite(ctx, query); {
	case found == nil || found.isPushed():
	case found.Untrusted: // use only the size, which the digest verifies
		size := cmp.Or(found.Index, found.Manifest).Size
		root := blob.Ref{Scope: scopeOf(ref.Context(), nil), Digest: query.Digest, Size: size}
		f, err = openRoot(ctx, root, s.readFromNodes(found.Holders))
	default:
		f, err = s.openSource(ctx, found)
	}
	if err != nil {
		s.log.Warn("failed to read the copy of an image at this site", "image", p.name, "err", err)
		return nil
	}
	return f
}

// connectOnDemand returns a sourceImage.openAt for the layers that the site has evicted.
func (p *pull) connectOnDemand(ctx context.Context, ref name.Reference, auth credentials, trusted bool) blobOpener {
	if !trusted {
		auth = nil // the blobs are in the scope that all members may read
	}
	connect := sync.OnceValues(func() (*repository, error) { return p.store.resolve(ctx, p.name, ref, auth) })
	return func(ctx context.Context, digest string) (io.ReadCloser, error) {
		r, err := connect()
		if err != nil {
			return nil, err
		}
		return r.openBlob(ctx, digest)
	}
}

// fallbackTimeout is how long a registry may take to resolve a name if the cached image can be used instead.
const fallbackTimeout = 20 * time.Second

func (p *pull) openAtRegistry(ctx context.Context, ref name.Reference, auth credentials) (*sourceImage, error) {
	if p.hasFallback {
		timer := time.AfterFunc(fallbackTimeout, func() { p.cancel(errStalled) })
		defer timer.Stop()
	}
	r, err := p.store.resolve(ctx, p.name, ref, auth)
	if err != nil {
		return nil, err
	}
	if r.root.Digest == p.cachedDigest {
		return &sourceImage{unchanged: true}, nil
	}
	read := p.store.readOncePerSite(r.read)
	f, err := openRoot(ctx, r.root, read)
	if errors.Is(err, isolate.ErrStart) && r.rawRoot == nil { // some proxies respond to HEAD with a wrong size or digest
		if err := r.fetchRoot(ctx); err != nil {
			return nil, err
		}
		f, err = openRoot(ctx, r.root, read)
	}
	if err != nil {
		return nil, fmt.Errorf("image %s: %w", p.name, err)
	}
	f.openAt = r.openBlob
	return f, nil
}
