package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"muster/isolate"
	"muster/isolate/image/blob"
	"muster/isolate/image/format"
)

// repository is a session with an image registry that has resolved a reference, and so has accepted the credentials.
type repository struct {
	ref      name.Reference
	accounts credentials
	puller   *remote.Puller

	root    blob.Ref // the manifest or index that ref resolved to
	rawRoot []byte   // nil if a HEAD request was enough
}

// resolve asks the image registry what a name currently refers to. ref is the parsed form of text.
func (s *Store) resolve(ctx context.Context, text string, ref name.Reference, auth credentials) (*repository, error) {
	r, err := s.transport.resolve(ctx, ref, auth)
	if other := s.origin.libraryName(text, ref); errors.Is(err, isolate.ErrStart) && other != nil {
		if r, err := s.transport.resolve(ctx, other, auth); !errors.Is(err, isolate.ErrStart) {
			return r, err
		}
	}
	return r, err
}

// resolve prefers HEAD, which Docker Hub does not count as a pull. Not every registry supports it.
func (w *registryTransport) resolve(ctx context.Context, ref name.Reference, auth credentials) (*repository, error) {
	puller, err := remote.NewPuller(
		remote.WithTransport(w), remote.WithAuthFromKeychain(auth), remote.WithUserAgent(isolate.UserAgent))
	if err != nil {
		return nil, err
	}
	r := &repository{ref: ref, accounts: auth, puller: puller}
	d, err := puller.Head(ctx, ref)
	if _, failed := errors.AsType[*url.Error](err); failed { // a GET would fail too
		return nil, explainRegistryError(ref, auth, err)
	}
	if err != nil || d.Digest.Algorithm != "sha256" {
		return r, r.fetchRoot(ctx)
	}
	r.root = format.RefOf(scopeOf(ref.Context(), auth), *d)
	return r, nil
}

// fetchRoot resolves the reference with a GET request.
func (r *repository) fetchRoot(ctx context.Context) error {
	d, err := r.puller.Get(ctx, r.ref)
	if err != nil {
		return explainRegistryError(r.ref, r.accounts, err)
	}
	if d.MediaType.IsSchema1() {
		return fmt.Errorf("%w: image %s has an unsupported Docker schema 1 manifest: push it again with a newer Docker",
			isolate.ErrStart, r.ref)
	}
	r.root, r.rawRoot = format.RefOf(scopeOf(r.ref.Context(), r.accounts), d.Descriptor), d.Manifest
	return nil
}

// openBlob opens a layer or a configuration with the range in ctx.
func (r *repository) openBlob(ctx context.Context, digest string) (io.ReadCloser, error) {
	l, err := r.puller.Layer(ctx, r.ref.Context().Digest(digest))
	if err != nil {
		return nil, err
	}
	return l.Compressed()
}

// read is a metadataReader.
func (r *repository) read(ctx context.Context, b blob.Ref, isManifest bool) ([]byte, error) {
	raw, err := r.download(ctx, b, isManifest)
	if err != nil {
		return nil, explainRegistryError(r.ref, r.accounts, err)
	}
	if int64(len(raw)) != b.Size {
		return nil, fmt.Errorf("%w: %s does not have its declared size of %d bytes", isolate.ErrStart, b.Digest, b.Size)
	}
	return raw, nil
}

func (r *repository) download(ctx context.Context, b blob.Ref, isManifest bool) ([]byte, error) {
	if b == r.root && r.rawRoot != nil {
		return r.rawRoot, nil
	}
	if isManifest {
		d, err := r.puller.Get(ctx, r.ref.Context().Digest(b.Digest))
		if err != nil {
			return nil, err
		}
		return d.Manifest, nil
	}
	body, err := r.openBlob(ctx, b.Digest)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, b.Size+1)) // the digest is verified at the end of the body
}
