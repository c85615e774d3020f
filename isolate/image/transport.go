package image

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"muster/isolate/egress"
)

var (
	errStalled = errors.New("the registry stopped sending data")
	errPlain   = errors.New("plain HTTP is not allowed: add the registry to insecure_registries to allow it")
)

// registryTransport is the HTTP transport for image registries. It allows plain HTTP only to loopback addresses and to
// the hosts in insecure_registries.
type registryTransport struct {
	strict, lax *http.Transport
	insecure    []string
	origin      string // the host in the setting docker_registry, if any
	stall       time.Duration
}

func newRegistryTransport(insecure []string, stall time.Duration) *registryTransport {
	strict := &http.Transport{
		Proxy:                 http.ProxyFromEnvironment,
		DialContext:           (&net.Dialer{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second}).DialContext,
		ForceAttemptHTTP2:     true,
		MaxIdleConns:          32,
		IdleConnTimeout:       30 * time.Second,
		TLSHandshakeTimeout:   10 * time.Second,
		ResponseHeaderTimeout: stall,
	}
	lax := strict.Clone()
	lax.TLSClientConfig = &tls.Config{InsecureSkipVerify: true} // used only for hosts in insecure_registries
	return &registryTransport{strict: strict, lax: lax, insecure: insecure, stall: stall}
}

func (w *registryTransport) close() {
	w.strict.CloseIdleConnections()
	w.lax.CloseIdleConnections()
}

type progressKey struct{}

// withProgress returns a context that carries a callback for explaining why a pull is waiting.
func withProgress(ctx context.Context, tell func(string)) context.Context {
	return context.WithValue(ctx, progressKey{}, tell)
}

func notifyProgress(ctx context.Context, why string) {
	if say, ok := ctx.Value(progressKey{}).(func(string)); ok {
		say(why)
	}
}

// RoundTrip sends a request. It converts the status 429 to a rateLimitError.
func (w *registryTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := w.sendResumable(r)
	if err != nil || response.StatusCode != http.StatusTooManyRequests {
		return response, err
	}
	response.Body.Close()
	return nil, rateLimitError{r.URL.Host, retryAfter(response.Header)}
}

// sendOnce sends a request without retries, and cancels it if the response stalls.
func (w *registryTransport) sendOnce(r *http.Request) (*http.Response, error) {
	r = resolveAlias(r)
	named := slices.Contains(w.insecure, r.URL.Host)
	if r.URL.Scheme == "http" && !named && !isLoopback(r.URL.Host) {
		return nil, fmt.Errorf("registry %s: %w", r.URL.Host, errPlain)
	}
	transport := w.strict
	if named {
		transport = w.lax
	}
	ctx, cancel := context.WithCancelCause(egress.NewContext(r.Context(), w.policyFor(r.Context(), r.URL.Host)))
	response, err := egress.Transport{Transport: transport}.RoundTrip(r.WithContext(ctx))
	if err != nil {
		cancel(nil)
		return nil, explainTLS(r.URL.Host, err)
	}
	w.aliasAddresses(response.Header)
	response.Body = &stallTimeoutBody{
		ReadCloser: response.Body, ctx: ctx, cancel: cancel, stall: w.stall,
		timer: time.AfterFunc(w.stall, func() { cancel(errStalled) }),
	}
	return response, nil
}

// explainTLS adds advice to a TLS error. The advice names the setting that allows a registry without TLS or without a
// trusted certificate.
func explainTLS(host string, err error) error {
	if record, ok := errors.AsType[tls.RecordHeaderError](err); ok && string(record.RecordHeader[:]) == "HTTP/" {
		return fmt.Errorf("registry %s uses plain HTTP; add it to insecure_registries to allow that: %w", host, err)
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("%w; install the registry's CA on this node, or add %s to insecure_registries", err, host)
	}
	return err
}

// stallTimeoutBody is a response body whose Read fails when no data arrives for the stall timeout.
type stallTimeoutBody struct {
	io.ReadCloser
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
	stall  time.Duration
}

func (b *stallTimeoutBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if n > 0 {
		b.timer.Reset(b.stall)
	}
	if err != nil && err != io.EOF {
		if cause := context.Cause(b.ctx); cause != nil {
			err = cause
		}
	}
	return n, err
}

func (b *stallTimeoutBody) Close() error {
	b.timer.Stop()
	err := b.ReadCloser.Close()
	b.cancel(nil)
	return err
}
