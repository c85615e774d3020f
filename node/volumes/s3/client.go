package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/aws/smithy-go/aws-http-auth/credentials"
	"github.com/aws/smithy-go/aws-http-auth/sigv4"
	v4 "github.com/aws/smithy-go/aws-http-auth/v4"

	"muster/isolate"
)

// Bucket is a client for one bucket.
type Bucket struct {
	base   url.URL // with the bucket's name in the host or in the path
	region string
	keys   credentials.Credentials
	http   *http.Client
	retry  time.Duration // delay before the first retry
}

var regionName = regexp.MustCompile(`^[\w-]+$`)

// Open returns a client. The settings are lines of the form NAME=value, with the names of the AWS environment
// variables. Error messages never contain the settings' values.
func Open(bucket string, settings []byte) (*Bucket, error) {
	env := map[string]string{}
	for line := range strings.Lines(string(settings)) {
		name, value, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "export "), "=")
		env[strings.ToUpper(strings.TrimSpace(name))] = strings.Trim(strings.TrimSpace(value), `"'`)
	}
	b := &Bucket{
		region: cmp.Or(env["AWS_REGION"], env["AWS_DEFAULT_REGION"], "us-east-1"), retry: time.Second,
		keys: credentials.Credentials{
			AccessKeyID: env["AWS_ACCESS_KEY_ID"], SecretAccessKey: env["AWS_SECRET_ACCESS_KEY"],
			SessionToken: env["AWS_SESSION_TOKEN"],
		},
	}
	if b.keys.AccessKeyID == "" || b.keys.SecretAccessKey == "" {
		return nil, errors.New("the secret must have the lines AWS_ACCESS_KEY_ID=ID and AWS_SECRET_ACCESS_KEY=KEY")
	}
	if !regionName.MatchString(b.region) {
		return nil, errors.New("AWS_REGION in the secret is not the name of a region")
	}
	b.base = url.URL{Scheme: "https", Host: "s3." + b.region + ".amazonaws.com", Path: "/" + bucket}
	if endpoint := cmp.Or(env["AWS_ENDPOINT_URL_S3"], env["AWS_ENDPOINT_URL"]); endpoint != "" {
		u, err := url.Parse(endpoint)
		if err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
			return nil, errors.New("AWS_ENDPOINT_URL in the secret must be a URL such as https://s3.example.com")
		}
		b.base = url.URL{Scheme: u.Scheme, Host: u.Host, Path: strings.TrimSuffix(u.Path, "/") + "/" + bucket}
	} else if !strings.Contains(bucket, ".") { // a name with dots does not match the certificate of AWS
		b.base.Host, b.base.Path = bucket+"."+b.base.Host, ""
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
	b.http = &http.Client{Transport: transport, CheckRedirect: noRedirects}
	return b, nil
}

// Close closes the client's idle connections.
func (b *Bucket) Close() { b.http.CloseIdleConnections() }

// Error is an error response of the server.
type Error struct {
	XMLName xml.Name `xml:"Error"`
	Status  int      `xml:"-"`
	Code    string
	Message string
}

func (e *Error) Error() string {
	return fmt.Sprintf("S3 responded with status %d: %.60s: %.200s", e.Status, e.Code, e.Message)
}

// Permanent reports whether repeating the request cannot help.
func (e *Error) Permanent() bool {
	return e.Status/100 != 2 && e.Status < 500 && e.Status != http.StatusTooManyRequests && e.Code != "RequestTimeout"
}

// escapeKey escapes a path as Signature Version 4 requires, which is stricter than package url.
func escapeKey(key string) string {
	return strings.NewReplacer("%2F", "/", "+", "%20").Replace(url.QueryEscape(key))
}

type request struct {
	method, key string
	query       url.Values
	body        []byte
}

// stallTimeout is how long a request may make no progress.
const stallTimeout = 2 * time.Minute

// send sends a request once, and returns a successful response.
func (b *Bucket) send(ctx context.Context, r request) (*http.Response, error) {
	u := b.base
	if r.key != "" || u.Path == "" {
		u.Path += "/" + r.key
	}
	u.RawPath, u.RawQuery = escapeKey(u.Path), strings.ReplaceAll(r.query.Encode(), "+", "%20")
	ctx, cancel := context.WithCancelCause(ctx)
	stalled := time.AfterFunc(stallTimeout, func() { cancel(fmt.Errorf("no progress for %v", stallTimeout)) })
	release := func() { stalled.Stop(); cancel(nil) }
	req, err := http.NewRequestWithContext(ctx, r.method, u.String(), nil)
	if err == nil {
		if len(r.body) > 0 {
			req.Body, req.ContentLength = watched{io.NopCloser(bytes.NewReader(r.body)), stalled, func() {}}, int64(len(r.body))
		}
		req.Header.Set("User-Agent", isolate.UserAgent) // the node's own API rejects requests on behalf of users
		hash := sha256.Sum256(r.body)
		err = sigv4.New(func(o *v4.SignerOptions) {
			o.AddPayloadHashHeader, o.DisableDoublePathEscape = true, true
		}).SignRequest(&sigv4.SignRequestInput{
			Request: req, PayloadHash: hash[:], Credentials: b.keys, Service: "s3", Region: b.region,
		})
	}
	var response *http.Response
	if err == nil {
		response, err = b.http.Do(req)
	}
	if err != nil {
		release()
		return nil, err
	}
	if response.Body = (watched{response.Body, stalled, release}); response.StatusCode/100 == 2 {
		return response, nil
	}
	defer response.Body.Close()
	failure := &Error{Status: response.StatusCode}
	if xml.NewDecoder(io.LimitReader(response.Body, 64<<10)).Decode(failure) != nil {
		failure.Code, failure.Message = http.StatusText(failure.Status), "the response is not an S3 error"
	}
	return nil, failure
}

// watched is a body that postpones the stall timer with each read.
type watched struct {
	io.ReadCloser
	stalled *time.Timer
	onClose func()
}

func (w watched) Read(p []byte) (int, error) {
	w.stalled.Reset(stallTimeout)
	return w.ReadCloser.Read(p)
}

func (w watched) Close() error {
	defer w.onClose()
	return w.ReadCloser.Close()
}

const maxAttempts = 4

// call sends a request, with retries, and decodes the response into result, which may be nil. It returns the ETag.
func (b *Bucket) call(ctx context.Context, r request, result document) (etag string, err error) {
	for attempt := 1; ; attempt++ {
		etag, err = b.callOnce(ctx, r, result)
		if failure, ok := errors.AsType[*Error](err); err == nil || ok && failure.Permanent() || attempt == maxAttempts {
			return etag, err
		}
		select {
		case <-ctx.Done():
			return "", err
		case <-time.After(b.retry << (attempt - 1)):
		}
	}
}

func (b *Bucket) callOnce(ctx context.Context, r request, result document) (string, error) {
	response, err := b.send(ctx, r)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, 8<<20))
	if failure := (&Error{Status: response.StatusCode}); xml.Unmarshal(body, failure) == nil {
		return "", failure // CompleteMultipartUpload can fail after it has sent the status 200
	}
	if err == nil && result != nil {
		if xml.Unmarshal(body, result) != nil || !result.complete() {
			return "", incomplete(response.StatusCode)
		}
	}
	etag := response.Header.Get("ETag")
	if err == nil && r.method == http.MethodPut && etag == "" {
		return "", incomplete(response.StatusCode)
	}
	return etag, err
}

func incomplete(status int) error {
	return &Error{Status: status, Code: "IncompleteResponse", Message: "the response does not confirm the request"}
}
