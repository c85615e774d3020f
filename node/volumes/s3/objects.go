package s3

import (
	"context"
	"errors"
	"net/http"
	"net/url"
)

// Delete deletes an object, if it exists. A versioned bucket only hides it; see CheckVersionsExpire.
func (b *Bucket) Delete(ctx context.Context, key string) error {
	header, err := b.call(ctx, fewRetries, request{Method: http.MethodDelete, Key: key}, nil)
	// Unlike S3, Google Cloud Storage reports a missing object, as it does for the retry after a lost response.
	if failure, responded := errors.AsType[*Error](err); responded && failure.Code == "NoSuchKey" {
		return nil
	}
	// While versioning is suspended, the marker has the version "null", and replaces the data.
	if header.Get("X-Amz-Delete-Marker") == "true" && header.Get("X-Amz-Version-Id") != "null" {
		b.retainedKey.Store(&key)
	}
	return err
}

// List returns the keys that start with prefix and have no slash after it.
func (b *Bucket) List(ctx context.Context, prefix string) (keys []string, err error) {
	query := url.Values{"list-type": {"2"}, "prefix": {prefix}, "delimiter": {"/"}}
	size := 0
	for range maxPages {
		var page listPage
		if _, err := b.call(ctx, fewRetries, request{Method: http.MethodGet, Query: query}, &page); err != nil {
			return nil, err
		}
		for _, key := range page.Keys {
			size += keyOverhead + len(key)
		}
		if size > maxListMemory {
			break
		}
		if keys = append(keys, page.Keys...); page.NextContinuationToken == "" {
			return keys, nil
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
	return nil, &Error{Status: http.StatusBadRequest, Code: "TooManyObjects", Message: "delete some old backups"}
}

const (
	maxPages      = 200      // of 1,000 keys each
	maxListMemory = 32 << 20 // in bytes; a deployer chooses the server, which may send larger pages
	keyOverhead   = 32
)
