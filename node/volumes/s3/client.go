package s3

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
	"time"

	"muster/isolate/egress"
	"muster/isolate/lib/s3client"
)

// Bucket is a client for one bucket.
type Bucket struct {
	client    *s3client.Client
	transport *http.Transport
	retry     time.Duration // delay before the first retry

	retainedKey atomic.Pointer[string] // an object whose data a versioned bucket has kept after Delete
}

// Open returns a client. The settings are lines of the form NAME=value, with the names of the AWS environment
// variables. Error messages never contain the settings' values.
func Open(bucket string, settings []byte) (*Bucket, error) {
	env := map[string]string{}
	for line := range strings.Lines(string(settings)) {
		name, value, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "export "), "=")
		env[strings.ToUpper(strings.TrimSpace(name))] = strings.Trim(strings.TrimSpace(value), `"'`)
	}
	cfg := s3client.ConfigFrom(func(name string) string { return env[name] })
	if cfg.AccessKeyID == "" || cfg.SecretAccessKey == "" {
		return nil, errors.New("the secret must have the lines AWS_ACCESS_KEY_ID=ID and AWS_SECRET_ACCESS_KEY=KEY")
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableCompression: true}
	if encoded := env["AWS_CA_BUNDLE_BASE64"]; encoded != "" {
		pem, err := base64.StdEncoding.DecodeString(encoded)
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		if err != nil || !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return nil, errors.New("AWS_CA_BUNDLE_BASE64 in the secret is not a PEM certificate in base64")
		}
	}
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	guarded := stallGuard{egress.Transport{Transport: transport}}
	client, err := s3client.New(cfg, bucket, &http.Client{Transport: guarded, CheckRedirect: noRedirects})
	if err != nil {
		return nil, fmt.Errorf("invalid secret: %w", err)
	}
	return &Bucket{client: client, transport: transport, retry: time.Second}, nil
}

// Close closes the client's idle connections.
func (b *Bucket) Close() { b.transport.CloseIdleConnections() }

// Error is an error response of the server.
type Error = s3client.Error

type request = s3client.Request

const (
	fewRetries  = 3  // about ten seconds, so that a wrong endpoint is reported soon
	manyRetries = 14 // about six minutes, for a request whose failure would discard a transfer
)

func (b *Bucket) backoff(retries int) s3client.Backoff {
	return s3client.Backoff{InitialDelay: b.retry, Retries: retries}
}

// call sends a request, and decodes the response into result, which may be nil. It returns the headers.
func (b *Bucket) call(ctx context.Context, retries int, r request, result document) (header http.Header, err error) {
	err = b.backoff(retries).Retry(ctx, func() (err error) {
		header, err = b.callOnce(ctx, r, result)
		return err
	})
	return header, err
}

func (b *Bucket) callOnce(ctx context.Context, r request, result document) (http.Header, error) {
	response, err := b.client.Send(ctx, r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, 8<<20))
	if failure := (&Error{Status: response.StatusCode}); xml.Unmarshal(body, failure) == nil {
		return nil, failure // CompleteMultipartUpload can fail after it has sent the status 200
	}
	if err == nil && result != nil {
		reflect.ValueOf(result).Elem().SetZero() // an earlier attempt may have filled in a part
		if xml.Unmarshal(body, result) != nil || !result.complete() {
			return nil, incomplete(response.StatusCode)
		}
	}
	if err == nil && r.Method == http.MethodPut && response.Header.Get("ETag") == "" {
		return nil, incomplete(response.StatusCode)
	}
	return response.Header, err
}

func incomplete(status int) error {
	return &Error{Status: status, Code: "IncompleteResponse", Message: "the response does not confirm the request"}
}
