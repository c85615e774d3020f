package image

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"muster/isolate/image/blob"
)

// layerDownload has channels that are closed as the download of a layer progresses.
type layerDownload struct {
	started  chan struct{} // stays open if the blob was present, or if another pull downloads it
	finished chan struct{} // stays open if the download fails
}

// fetchLayers downloads the missing layers.
func (p *pull) fetchLayers(ctx context.Context, downloads []layerDownload) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(4)
	for _, n := range p.missing {
		upstream := func(d *blob.Download) blob.Upstream {
			close(downloads[n].started)
			if p.source.openAt == nil {
				return nil
			}
			return func(throttle func(io.Reader) io.Reader) error { return p.download(ctx, d, throttle) }
		}
		g.Go(func() error {
			err := p.store.fetchBlob(ctx, p.layerBlob(n), p.source.holders, upstream)
			if err == nil {
				close(downloads[n].finished)
			}
			return err
		})
	}
	return g.Wait()
}

// maxFailedDownloads limits the attempts to download a layer that add no data to it.
const maxFailedDownloads = 3

// download completes the download of a layer from the image registry.
//
// resumingBody can only repeat its last request, whose token or signed URL may have expired since. After any attempt
// that has made progress, the rest is therefore requested from the image registry again, which issues new ones.
func (p *pull) download(ctx context.Context, d *blob.Download, throttle func(io.Reader) io.Reader) error {
	for failures := 0; ; {
		offset := d.Offset()
		err := p.downloadOnce(ctx, d, throttle)
		if err != nil && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err == nil || errors.As(err, new(blob.StorageError)) {
			return err
		}
		if d.Offset() > offset {
			continue
		}

		failures++
		if failures == maxFailedDownloads {
			return err
		}
		if offset > 0 && errors.Is(err, blob.ErrCorrupt) {
			continue // the earlier part may have been the corrupt one
		}
		if !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, unix.ECONNRESET) {
			return err
		}
		select { // the connection broke, so retry after a pause
		case <-ctx.Done():
		case <-time.After(time.Duration(failures) * time.Second):
		}
	}
}

func (p *pull) downloadOnce(ctx context.Context, d *blob.Download, throttle func(io.Reader) io.Reader) error {
	var body io.ReadCloser = http.NoBody
	var err error
	if offset := d.Offset(); offset < d.Ref.Size {
		rest := byteRange{offset, d.Ref.Size - 1}
		body, err = p.source.openAt(withRange(ctx, rest), d.Ref.Digest)
	}
	if err != nil {
		return err
	}
	defer body.Close()
	defer context.AfterFunc(ctx, func() { body.Close() })()
	return d.Append(ctx, throttle(body))
}
