package s3client

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/smithy-go/aws-http-auth/sigv4"
	v4 "github.com/aws/smithy-go/aws-http-auth/v4"

	"muster/isolate"
)

// Client sends requests to one bucket. It is safe for concurrent use.
type Client struct {
	bucket string
	http   *http.Client
	cfg    atomic.Pointer[Config] // replaced when the server reports another region
	skew   atomic.Int64           // by how many nanoseconds the server's clock is ahead, once it has complained
}

// New returns a client for a bucket. The HTTP client is responsible for timeouts and redirects.
func New(cfg Config, bucket string, via *http.Client) (*Client, error) {
	if _, err := cfg.bucketURL(bucket); err != nil {
		return nil, err
	}
	c := &Client{bucket: bucket, http: via}
	c.cfg.Store(&cfg)
	return c, nil
}

// Request is a request for an object, or for the bucket if Key is empty.
type Request struct {
	Method, Key string
	Query       url.Values
	Header      http.Header
	Body        []byte
}

// Send returns a response with a 2xx status, whose body the caller must close. Any other response becomes an *Error.
// Send repeats a request once if the bucket is in another region, and once if the server's clock differs.
func (c *Client) Send(ctx context.Context, r Request) (*http.Response, error) {
	cfg := *c.cfg.Load()
	for moved, skewed := false, false; ; {
		response, err := c.sendTo(ctx, cfg, r)
		switch failure, ok := errors.AsType[*Error](err); {
		case ok && !moved && failure.Region != "" && failure.Region != cfg.Region:
			cfg.Region, moved = failure.Region, true
			c.cfg.Store(&cfg)
		case ok && !skewed && failure.Code == "RequestTimeTooSkewed" && !failure.date.IsZero():
			skewed = true
			c.skew.Store(int64(time.Until(failure.date)))
		default:
			return response, err
		}
	}
}

func (c *Client) sendTo(ctx context.Context, cfg Config, r Request) (*http.Response, error) {
	request, err := cfg.newRequest(ctx, c.bucket, r)
	if err != nil {
		return nil, err
	}
	hash := sha256.Sum256(r.Body)
	if err := cfg.sign(request, hash[:], time.Now().Add(time.Duration(c.skew.Load()))); err != nil {
		return nil, err
	}
	response, err := c.http.Do(request)
	if err != nil || response.StatusCode/100 == 2 {
		return response, err
	}
	defer response.Body.Close()
	return nil, errorOf(response.StatusCode, response.Header, io.LimitReader(response.Body, 64<<10))
}

func (c Config) newRequest(ctx context.Context, bucket string, r Request) (*http.Request, error) {
	u, err := c.bucketURL(bucket)
	if err != nil {
		return nil, err
	}
	if r.Key != "" || u.Path == "" {
		u.Path += "/" + r.Key
	}
	// Signature Version 4 requires stricter escaping than package url applies.
	u.RawPath = strings.NewReplacer("%2F", "/", "+", "%20").Replace(url.QueryEscape(u.Path))
	u.RawQuery = strings.ReplaceAll(r.Query.Encode(), "+", "%20")
	request, err := http.NewRequestWithContext(ctx, r.Method, u.String(), bytes.NewReader(r.Body))
	if err != nil {
		return nil, err
	}
	maps.Copy(request.Header, r.Header)
	request.Header.Set("User-Agent", isolate.UserAgent) // the node's own API rejects requests on behalf of users
	if r.Method == http.MethodPut && r.Header.Get("Content-MD5") == "" {
		sum := md5.Sum(r.Body) // buckets with Object Lock require a checksum
		request.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	return request, nil
}

func (c Config) sign(r *http.Request, payloadHash []byte, now time.Time) error {
	if c.AccessKeyID == "" {
		return nil
	}
	return sigv4.New(func(o *v4.SignerOptions) {
		o.AddPayloadHashHeader, o.DisableDoublePathEscape, o.HeaderRules = true, true, signedHeaders{}
	}).SignRequest(&sigv4.SignRequestInput{
		Request: r, PayloadHash: payloadHash, Credentials: c.Credentials, Service: "s3", Region: c.Region, Time: now,
	})
}

type signedHeaders struct{}

func (signedHeaders) IsSigned(name string) bool {
	return name == "host" || name == "content-md5" || strings.HasPrefix(name, "x-amz-")
}
