package images

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"muster/isolate/image/blob"
	"muster/node/apitypes"
)

// isRelease reports whether a canonical name belongs to a release of muster. Only admins may change such an image, and
// every node may download it.
func isRelease(name string) bool { return strings.HasPrefix(name, apitypes.ReleaseRepository+":") }

// HasRelease reports whether a tarball was pushed under a name.
func (c *Catalog) HasRelease(name string, tarball blob.Ref) bool {
	img := c.Lookup(name)
	return img != nil && slices.Contains(img.Blobs, tarball)
}

// PruneReleases deletes all releases except the named ones.
func (c *Catalog) PruneReleases(ctx context.Context, keep ...string) error {
	return c.update(ctx, func(all []Image) (deleted []Image, _ error) {
		for _, img := range all {
			if isRelease(img.Name) && !slices.Contains(keep, img.Name) {
				deleted = append(deleted, Image{Name: img.Name})
			}
		}
		return deleted, nil
	})
}

// OpenRelease returns a tarball that matches its digest. It needs the leader only if this node has no copy yet.
func (f *Feature) OpenRelease(ctx context.Context, name string, tarball blob.Ref) (io.ReadSeekCloser, error) {
	if f.cfg.Cache == nil {
		return nil, errNoCache
	}
	blobs := f.cfg.Cache.Blobs()
	defer blobs.Pin(tarball)()
	var holders []string
	if !blobs.Has(tarball.Key()) {
		source, err := f.lookup(ctx, name)
		if err != nil {
			return nil, err
		}
		if source == nil {
			return nil, fmt.Errorf("the image %s has been removed: start the upgrade again", name)
		}
		holders = source.Holders
	}
	if err := f.cfg.Cache.FetchBlob(ctx, tarball, holders); err != nil {
		return nil, err
	}
	return blobs.Open(tarball)
}
