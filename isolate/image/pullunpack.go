package image

import (
	"context"
	"fmt"
	"io"

	"muster/isolate"
	"muster/isolate/image/blob"
	"muster/isolate/image/format"
)

// unpack unpacks layer n. It starts during the download, so that little work is left when the last byte arrives.
func (p *pull) unpack(ctx context.Context, n int, download layerDownload) error {
	if !p.source.remote {
		return p.unpackFrom(ctx, n, "", p.store.makeRoom, p.layers[n].Uncompressed)
	}
	ref := p.layerBlob(n)
	fromBlob := func(window uint64, findSpace spaceFinder) error {
		f, err := p.store.blobs.Follow(ref)
		if err != nil {
			return err
		}
		defer f.Close()
		return p.unpackFrom(ctx, n, ref.Key(), findSpace, func() (io.ReadCloser, error) {
			tar, err := format.DecompressWithin(f.Reader(ctx), window)
			if err != nil {
				return nil, fmt.Errorf("%w: %w", isolate.ErrStart, err)
			}
			return tar, nil
		})
	}
	select {
	case <-ctx.Done():
	case <-download.finished:
	case <-download.started:
		// The data is not verified yet, and may be replaced. Only a failure with the verified blob counts.
		if fromBlob(format.CommonWindow, p.findSpareSpace) == nil {
			return nil
		}
	}
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-download.finished:
	}
	if err := fromBlob(format.CommonWindow, p.store.makeRoom); !format.ExceedsWindow(err) {
		return err
	}
	unlock, err := p.store.unpacks.lock(ctx, largeWindowKey)
	if err != nil {
		return err
	}
	defer unlock()
	return fromBlob(format.MaxWindow, p.store.makeRoom)
}

// largeWindowKey serializes the unpacking of layers that need much memory. It is locked only after the download, so that
// a slow image registry cannot hold it.
const largeWindowKey = "large window"

// unpackFrom unpacks layer n, unless a concurrent pull has already done so. It waits only for pulls that read the same
// blob, because another source may be slower.
func (p *pull) unpackFrom(
	ctx context.Context, n int, source blob.Key, findSpace spaceFinder, open func() (io.ReadCloser, error),
) error {
	unlock, err := p.store.unpacks.lock(ctx, p.chains[n]+string(source))
	if err != nil {
		return err
	}
	defer unlock()
	stored, err := p.store.hasLayer(p.chains[n])
	if err != nil || stored && p.mayReuseLayer(n) {
		return err
	}
	tar, err := open()
	if err != nil {
		return err
	}
	defer tar.Close()
	if stored {
		return verifyDiffID(tar, p.diffs[n])
	}
	return p.store.unpack(ctx, p.chains[n], p.diffs[n], p.chains[:n], tar, findSpace)
}
