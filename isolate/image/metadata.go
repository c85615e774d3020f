package image

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/partial"

	"muster/isolate"
	"muster/isolate/image/blob"
	"muster/isolate/image/format"
)

const (
	maxManifest   = 4 << 20 // bytes, as in the OCI distribution specification
	maxIndexDepth = 4
)

// metadataReader returns the verified content of a manifest, which may be an index, or of a configuration.
type metadataReader func(ctx context.Context, r blob.Ref, isManifest bool) ([]byte, error)

// readFromNodes reads from this node, its site or holders.
func (s *Store) readFromNodes(holders []string) metadataReader {
	return func(ctx context.Context, r blob.Ref, _ bool) ([]byte, error) { return s.readBlob(ctx, r, holders, nil) }
}

// readOncePerSite shares metadata like layers, so that only one node of a site calls origin.
func (s *Store) readOncePerSite(origin metadataReader) metadataReader {
	if s.cluster == nil {
		return origin
	}
	return func(ctx context.Context, r blob.Ref, isManifest bool) ([]byte, error) {
		raw, err := s.readBlob(ctx, r, nil, func(d *blob.Download) blob.Upstream {
			return func(func(io.Reader) io.Reader) error {
				raw, err := origin(ctx, r, isManifest)
				if err != nil {
					return err
				}
				return overwrite(ctx, d, raw)
			}
		})
		if _, local := errors.AsType[*fs.PathError](err); local { // a pull frees disk space once it has the manifest
			return origin(ctx, r, isManifest)
		}
		return raw, err
	}
}

// openRoot reads the image for this machine's platform, starting at a manifest or an index.
func openRoot(ctx context.Context, root blob.Ref, read metadataReader) (*sourceImage, error) {
	f := &sourceImage{manifest: root.Digest, remote: true, scope: root.Scope, resolved: time.Now()}
	for next, depth := root, 0; depth <= maxIndexDepth; depth++ {
		raw, err := readManifest(ctx, next, read)
		if err != nil {
			return nil, err
		}
		index, err := v1.ParseIndexManifest(bytes.NewReader(raw))
		if err != nil || index.Manifests == nil {
			f.Image, err = openManifest(ctx, raw, &Source{Manifest: next}, read)
			return f, err
		}
		if depth == 0 {
			f.index, f.rawIndex = root, raw
		}
		chosen, err := format.SelectManifest(index)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", isolate.ErrStart, err)
		}
		next = format.RefOf(root.Scope, *chosen)
	}
	return nil, fmt.Errorf("%w: the image has more than %d nested indexes", isolate.ErrStart, maxIndexDepth)
}

// openSource fetches the manifest and the configuration of an image from other nodes.
func (s *Store) openSource(ctx context.Context, from *Source) (*sourceImage, error) {
	read := s.readFromNodes(from.Holders)
	raw, err := readManifest(ctx, from.Manifest, read)
	if err != nil {
		return nil, err
	}
	img, err := openManifest(ctx, raw, from, read)
	return &sourceImage{
		Image: img, manifest: from.Digest, remote: true,
		scope: from.Manifest.Scope, holders: from.Holders, resolved: from.Resolved, verified: from.cachedAtSite,
	}, err
}

func readManifest(ctx context.Context, r blob.Ref, read metadataReader) ([]byte, error) {
	if r.Size > maxManifest {
		return nil, fmt.Errorf("%w: the image's manifest is %d bytes, over the limit of %d",
			isolate.ErrStart, r.Size, maxManifest)
	}
	raw, err := read(ctx, r, true)
	if err != nil {
		return nil, fmt.Errorf("the image's manifest: %w", err)
	}
	return raw, nil
}

// openManifest validates the content of from.Manifest, and reads the configuration that it names.
func openManifest(ctx context.Context, raw []byte, from *Source, read metadataReader) (v1.Image, error) {
	m, err := v1.ParseManifest(bytes.NewReader(raw))
	if err == nil {
		err = checkSizes(m)
	}
	if err == nil {
		err = format.RefOf(from.Manifest.Scope, m.Config).Check()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: the image's manifest: %w", isolate.ErrStart, err)
	}
	for _, d := range append([]v1.Descriptor{m.Config}, m.Layers...) {
		if len(from.Blobs) > 0 && !slices.Contains(from.Blobs, format.RefOf(from.Manifest.Scope, d)) {
			return nil, fmt.Errorf("%w: the image's manifest names blob %s, which was not pushed with it: push it again",
				isolate.ErrStart, d.Digest)
		}
	}
	config, err := read(ctx, format.RefOf(from.Manifest.Scope, m.Config), false)
	if err != nil {
		return nil, fmt.Errorf("the image's configuration: %w", err)
	}
	return partial.CompressedToImage(&metadataImage{rawManifest: raw, rawConfig: config, manifest: m})
}
