package s3

import (
	"bytes"
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Get returns the content of an object. The caller must close it.
func (b *Bucket) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	response, err := b.send(ctx, request{method: http.MethodGet, key: key})
	if err != nil {
		return nil, err
	}
	return response.Body, nil
}

// Delete deletes an object.
func (b *Bucket) Delete(ctx context.Context, key string) error {
	_, err := b.call(ctx, request{method: http.MethodDelete, key: key}, nil)
	return err
}

// List returns the keys that start with prefix and have no slash after it.
func (b *Bucket) List(ctx context.Context, prefix string) (keys []string, err error) {
	query := url.Values{"list-type": {"2"}, "prefix": {prefix}, "delimiter": {"/"}}
	for range maxPages {
		var page listPage
		if _, err := b.call(ctx, request{method: http.MethodGet, query: query}, &page); err != nil {
			return nil, err
		}
		if keys = append(keys, page.Keys...); page.NextContinuationToken == "" {
			return keys, nil
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
	return nil, &Error{Status: http.StatusBadRequest, Code: "TooManyObjects", Message: "delete some old backups"}
}

const (
	maxPages    = 200     // of 1,000 keys each
	minPartSize = 8 << 20 // S3 requires 5 MiB
	maxParts    = 9000    // S3 allows 10,000
)

type part struct {
	PartNumber int
	ETag       string
}

// Put stores an object of about the given size at most. The object appears only if the whole content was stored.
func (b *Bucket) Put(ctx context.Context, key string, content io.Reader, size int64) (err error) {
	partSize := max(minPartSize, size/maxParts)
	var buffer bytes.Buffer
	readPart := func() error {
		buffer.Reset()
		_, err := buffer.ReadFrom(io.LimitReader(content, partSize))
		return err
	}
	if err := readPart(); err != nil {
		return err
	}
	if int64(buffer.Len()) < partSize {
		_, err := b.call(ctx, request{method: http.MethodPut, key: key, body: buffer.Bytes()}, nil)
		return err
	}
	var upload createdUpload
	if _, err := b.call(ctx, request{http.MethodPost, key, url.Values{"uploads": {""}}, nil}, &upload); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
			defer cancel()
			// If this fails too, only a lifecycle rule of the bucket can delete the parts.
			_, _ = b.callOnce(ctx, request{http.MethodDelete, key, url.Values{"uploadId": {upload.ID}}, nil}, nil)
		}
	}()
	var all struct {
		XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ CompleteMultipartUpload"`
		Parts   []part   `xml:"Part"`
	}
	for number := 1; buffer.Len() > 0; number++ {
		query := url.Values{"uploadId": {upload.ID}, "partNumber": {strconv.Itoa(number)}}
		etag, err := b.call(ctx, request{http.MethodPut, key, query, buffer.Bytes()}, nil)
		if err == nil {
			err = readPart()
		}
		if err != nil {
			return err
		}
		all.Parts = append(all.Parts, part{number, etag})
	}
	body, err := xml.Marshal(all)
	if err == nil {
		_, err = b.call(ctx, request{http.MethodPost, key, url.Values{"uploadId": {upload.ID}}, body}, &completedUpload{})
	}
	return err
}
