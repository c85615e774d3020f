package image

import (
	"fmt"
	"io"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate"
)

// The store finds unpacked layers by the diff IDs in an image's configuration. A tenant could list the diff IDs of
// another group's image there, so its pull must show that its own blobs have that content. So must every other pull
// in a cluster with tenants, because the tenant can run the image once it is cached.

// mayReuseLayer reports whether the pull may use the stored copy of layer n without reading the layer's blob. An
// earlier pull is proof enough, on this node or on a trusted one. An offline site may no longer have the blob.
func (p *pull) mayReuseLayer(n int) bool {
	if !p.needsProof || !p.source.remote || p.source.verified {
		return true
	}
	key := p.layerBlob(n).Key()
	p.store.mu.Lock()
	defer p.store.mu.Unlock()
	for _, entry := range p.store.catalog.Names {
		img := p.store.catalog.Images[entry.Image]
		if img != nil && 2+n < len(entry.Blobs) && entry.Blobs[2+n] == key && img.Layers[n] == p.chains[n] {
			return true
		}
	}
	return false
}

// verifyDiffID returns an error unless an uncompressed layer has the given digest.
func verifyDiffID(tar io.Reader, want v1.Hash) error {
	got, size, err := v1.SHA256(tar)
	// A chain ID is the hash of two digests. As a lowest layer, that short text would match another image's upper layer.
	const tarHeaderSize = 512
	if err == nil && size > 0 && size < tarHeaderSize {
		return fmt.Errorf("%w: the layer is not a tar archive: it has only %d bytes", isolate.ErrStart, size)
	}
	if err == nil && got != want {
		return fmt.Errorf("%w: the layer has the diff ID %s, but the image lists %s", isolate.ErrStart, got, want)
	}
	return err
}
