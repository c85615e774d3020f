package image

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"muster/isolate/image/blob"
)

// fetchBlob returns once the store has a blob. upstream may be nil.
func (s *Store) fetchBlob(ctx context.Context, r blob.Ref, holders []string, upstream upstreamFor) error {
	return s.blobs.Fetch(ctx, r, func(d *blob.Download) error {
		var from blob.Upstream
		if upstream != nil {
			from = upstream(d)
		}
		switch {
		case s.cluster != nil:
			return s.cluster.Fill(ctx, d, holders, from)
		case from != nil:
			return from(func(r io.Reader) io.Reader { return r })
		}
		return fmt.Errorf("blob %s is missing", r.Digest)
	})
}

// upstreamFor is called when a download starts. It may return nil.
type upstreamFor func(*blob.Download) blob.Upstream

// readBlob fetches a small blob if necessary, and returns its content. upstream may be nil.
func (s *Store) readBlob(ctx context.Context, r blob.Ref, holders []string, upstream upstreamFor) ([]byte, error) {
	defer s.blobs.Pin(r)()
	if err := s.fetchBlob(ctx, r, holders, upstream); err != nil {
		return nil, err
	}
	f, err := s.blobs.Open(r)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}

// putBlob stores data that is already in memory.
func (s *Store) putBlob(ctx context.Context, r blob.Ref, data []byte) error {
	return s.blobs.Fetch(ctx, r, func(d *blob.Download) error { return overwrite(ctx, d, data) })
}

func overwrite(ctx context.Context, d *blob.Download, data []byte) error {
	if err := d.Reset(); err != nil {
		return err
	}
	return d.Append(ctx, bytes.NewReader(data))
}

// metadataImage is an image without the content of its layers. It implements partial.CompressedImageCore.
type metadataImage struct {
	rawManifest, rawConfig []byte
	manifest               *v1.Manifest
}

func (i *metadataImage) RawManifest() ([]byte, error)        { return i.rawManifest, nil }
func (i *metadataImage) RawConfigFile() ([]byte, error)      { return i.rawConfig, nil }
func (i *metadataImage) MediaType() (types.MediaType, error) { return i.manifest.MediaType, nil }

func (i *metadataImage) LayerByDigest(h v1.Hash) (partial.CompressedLayer, error) {
	for _, d := range i.manifest.Layers {
		if d.Digest == h {
			return metadataLayer{d}, nil
		}
	}
	return nil, fmt.Errorf("the manifest has no layer %s", h)
}

type metadataLayer struct{ d v1.Descriptor }

func (l metadataLayer) Digest() (v1.Hash, error)            { return l.d.Digest, nil }
func (l metadataLayer) Size() (int64, error)                { return l.d.Size, nil }
func (l metadataLayer) MediaType() (types.MediaType, error) { return l.d.MediaType, nil }
func (l metadataLayer) Compressed() (io.ReadCloser, error)  { return nil, errors.ErrUnsupported }

// Inspect validates the manifest and the configuration of an image for any architecture.
func (s *Store) Inspect(ctx context.Context, from *Source) (Contents, error) {
	f, err := s.openSource(ctx, from)
	if err != nil {
		return Contents{}, err
	}
	p := &pull{source: f}
	config, err := p.readConfig(func(c *v1.ConfigFile) error {
		if c.OS != "" && c.OS != "linux" {
			return fmt.Errorf("the image is for %q, but nodes run linux", c.OS)
		}
		return nil
	})
	if err != nil {
		return Contents{}, err
	}
	return Contents{ID: p.blobs[1].Digest, Platform: "linux/" + config.Architecture, Blobs: p.blobs}, nil
}

// FetchBlob fetches a blob from the nodes at this site or from holders, unless the store has an intact copy.
func (s *Store) FetchBlob(ctx context.Context, r blob.Ref, holders []string) error {
	if err := s.EnsureFreeSpace(ctx, r.Size-s.blobs.StoredBytes(r)); err != nil {
		return err
	}
	return s.fetchBlob(ctx, r, holders, nil)
}

// EnsureFreeSpace evicts cached data until size bytes fit on the disk.
func (s *Store) EnsureFreeSpace(ctx context.Context, size int64) error {
	_, err := s.makeRoom(ctx, size)
	return err
}

// SetHeldBlobs sets the blobs that this node stores on behalf of the cluster. They are never evicted.
func (s *Store) SetHeldBlobs(refs []blob.Ref) error {
	return s.updateCatalog(func(c *catalog) { c.Held = refs })
}

// HeldBlobs returns the argument of the last call to SetHeldBlobs, also after a restart.
func (s *Store) HeldBlobs() []blob.Ref {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.catalog.Held
}

// CachedPushed returns the manifest digests of the pushed images that were pulled and still have all their blobs.
func (s *Store) CachedPushed() (digests []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.catalog.Names {
		if n.Source.isPushed() && !slices.ContainsFunc(n.Blobs, func(k blob.Key) bool { return !s.blobs.Has(k) }) {
			digests = append(digests, n.Source.Manifest.Digest)
		}
	}
	return digests
}

// abandonedAfter is how long an interrupted download or upload can be resumed, unless the disk is short of space.
const abandonedAfter = 24 * time.Hour

// recentlyWritten is the age up to which a blob of no cached image survives an eviction, because an upload or a
// download is probably still using it.
const recentlyWritten = 10 * time.Minute

// sweepBlobs deletes the blobs that are not held, and are either evicted or were written at least age ago. If
// keepCached is set, it keeps the blobs of cached images for other nodes.
func (s *Store) sweepBlobs(keepCached bool, age time.Duration, evicted map[blob.Key]bool) error {
	s.mu.Lock() // throughout, so that a blob cannot be held or cataloged and then unpinned during the sweep
	defer s.mu.Unlock()
	keep := s.blobsOf(func(string) bool { return keepCached })
	for _, r := range s.catalog.Held {
		keep[r.Key()] = true
	}
	return s.blobs.Sweep(func(k blob.Key, written time.Time) bool {
		return keep[k] || !evicted[k] && age > 0 && time.Since(written) < age
	})
}
