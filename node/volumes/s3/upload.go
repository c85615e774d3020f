package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/xml"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

const (
	minPartSize = 8 << 20 // S3 requires 5 MiB
	maxParts    = 9000    // S3 allows 10,000
)

// Put stores an object of about the given size at most. The object appears only if the whole content was stored.
func (b *Bucket) Put(ctx context.Context, key string, content io.Reader, size int64) error {
	return b.newUpload(key, content, size).send(ctx)
}

func (b *Bucket) newUpload(key string, content io.Reader, size int64) *upload {
	return &upload{Bucket: b, key: key, content: content, partSize: max(minPartSize, size/maxParts), crc: newCRC()}
}

func (u *upload) send(ctx context.Context) error {
	if err := u.readPart(); err != nil {
		return err
	}
	if int64(u.part.Len()) < u.partSize {
		_, err := u.call(ctx, fewRetries, request{Method: http.MethodPut, Key: u.key, Body: u.part.Bytes()}, nil)
		return err
	}
	create := request{Method: http.MethodPost, Key: u.key, Query: url.Values{"uploads": {""}}}
	if _, err := u.call(ctx, fewRetries, create, &u.created); err != nil {
		return err
	}
	parts, err := u.sendParts(ctx)
	if err == nil {
		err = u.complete(ctx, parts)
	}
	if err != nil {
		if failed := u.abort(ctx); failed != nil {
			return fmt.Errorf("%w; the uploaded parts remain in the bucket: %v", err, failed)
		}
	}
	return err
}

// upload is the state of one Put.
type upload struct {
	*Bucket
	key      string
	created  createdUpload // zero unless the upload is multipart
	content  io.Reader
	partSize int64
	part     bytes.Buffer // the next part; empty after the last one

	// These describe the content that has been read.
	size     int64
	crc      hash.Hash64
	partSums []byte // the concatenated MD5 sums of the parts
}

type partList struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ CompleteMultipartUpload"`
	Parts   []part   `xml:"Part"`
}

type part struct {
	PartNumber int
	ETag       string
}

func (u *upload) request(method string, body []byte) request {
	return request{Method: method, Key: u.key, Query: url.Values{"uploadId": {u.created.ID}}, Body: body}
}

func (u *upload) readPart() error {
	u.part.Reset()
	n, err := u.part.ReadFrom(io.LimitReader(u.content, u.partSize))
	if n > 0 {
		sum := md5.Sum(u.part.Bytes())
		u.partSums = append(u.partSums, sum[:]...)
		u.crc.Write(u.part.Bytes())
		u.size += n
	}
	return err
}

func (u *upload) sendParts(ctx context.Context) (parts []part, err error) {
	for number := 1; u.part.Len() > 0; number++ {
		r := u.request(http.MethodPut, u.part.Bytes())
		r.Query.Set("partNumber", strconv.Itoa(number))
		header, err := u.call(ctx, manyRetries, r, nil)
		if err != nil {
			return nil, fmt.Errorf("upload part %d: %w", number, err)
		}
		parts = append(parts, part{number, header.Get("ETag")})
		if err := u.readPart(); err != nil {
			return nil, err
		}
	}
	return parts, nil
}

// complete assembles the object. If the response to an attempt is lost, the next attempt no longer finds the upload.
// The object's content then decides, because an older object may have the same key.
func (u *upload) complete(ctx context.Context, parts []part) error {
	body, err := xml.Marshal(partList{Parts: parts})
	if err != nil {
		return err
	}
	if _, err = u.call(ctx, manyRetries, u.request(http.MethodPost, body), &completedUpload{}); err == nil {
		return nil
	}
	if failed := u.compareStored(ctx); failed != nil {
		return fmt.Errorf("complete the upload: %w; check for the object: %v", err, failed)
	}
	return nil
}

func (u *upload) compareStored(ctx context.Context) error {
	stored, err := u.Get(ctx, u.key)
	if err != nil {
		return err
	}
	defer stored.Close()
	crc := newCRC()
	if _, err = io.Copy(crc, stored); err == nil && crc.Sum64() != u.crc.Sum64() {
		return errors.New("it has different content")
	}
	return err
}

// abortGrace is how long an abort may delay a canceled upload, and with it the daemon's shutdown.
const abortGrace = 5 * time.Second

// abort deletes the uploaded parts.
func (u *upload) abort(ctx context.Context) error {
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), abortGrace)
		defer cancel()
	}
	_, err := u.call(ctx, fewRetries, u.request(http.MethodDelete, nil), nil)
	if failure, ok := errors.AsType[*Error](err); ok && failure.Code == "NoSuchUpload" {
		return nil
	}
	return err
}
