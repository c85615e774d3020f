package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// Get returns the content of an object. The caller must close it. A download that breaks is resumed, unless the object
// has changed.
func (b *Bucket) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	d := &download{
		request: func(header http.Header) (*http.Response, error) {
			return b.client.Send(ctx, request{Method: http.MethodGet, Key: key, Header: header})
		},
		retry: func(try func() error) error { return b.backoff(manyRetries).Retry(ctx, try) },
	}
	if err := b.backoff(fewRetries).Retry(ctx, d.connect); err != nil {
		return nil, err
	}
	return d, nil
}

type download struct {
	request func(http.Header) (*http.Response, error)
	retry   func(try func() error) error

	body   io.ReadCloser // nil after the connection broke
	offset int64         // bytes read so far
	etag   string
}

// connect requests the rest of the object.
func (d *download) connect() error {
	var header http.Header
	if d.offset > 0 {
		header = http.Header{"Range": {fmt.Sprintf("bytes=%d-", d.offset)}, "If-Match": {d.etag}}
	}
	response, err := d.request(header)
	if err != nil {
		return err
	}
	etag, part := response.Header.Get("ETag"), response.Header.Get("Content-Range")
	if d.offset > 0 && (etag != d.etag || !strings.HasPrefix(part, fmt.Sprintf("bytes %d-", d.offset))) {
		return errors.Join(response.Body.Close(), &Error{
			Status: http.StatusPreconditionFailed, Message: "the object has changed, or the server cannot resume",
		})
	}
	d.body, d.etag = response.Body, etag
	return nil
}

func (d *download) Read(p []byte) (n int, err error) {
	if d.body != nil && d.etag == "" { // without an ETag, two parts could be from different objects
		return d.body.Read(p)
	}
	var end error
	err = d.retry(func() (err error) {
		if n, err = d.readOnce(p); err == io.EOF {
			end, err = err, nil
		}
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("resume the download at byte %d: %w", d.offset, err)
	}
	return n, end
}

// readOnce reports a broken connection only if it returns no data, so that progress resets the retries.
func (d *download) readOnce(p []byte) (int, error) {
	if d.body == nil {
		if err := d.connect(); err != nil {
			return 0, err
		}
	}
	n, err := d.body.Read(p)
	d.offset += int64(n)
	if err == nil || err == io.EOF {
		return n, err
	}
	if err = errors.Join(err, d.Close()); n > 0 {
		return n, nil
	}
	return 0, err
}

func (d *download) Close() error {
	body := d.body
	if d.body = nil; body == nil {
		return nil
	}
	return body.Close()
}
