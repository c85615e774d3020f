package sso

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"
)

const (
	fetchTimeout = 8 * time.Second
	cacheTTL     = 10 * time.Second
	maxResponse  = 256 << 10 // in bytes
	maxExchanges = 32        // concurrent requests to a provider's token and UserInfo endpoints
)

var errBusy = errors.New("too many logins are in progress: try again later")

// transport sends the requests to one provider, and limits the work that anonymous clients can cause.
type transport struct {
	ca, issuer string
	next       http.RoundTripper
	now        func() time.Time
	exchanges  chan struct{} // semaphore

	mu    sync.Mutex
	cache map[string]cachedFetch // discovery documents and keys, by URL
}

type cachedFetch struct {
	started time.Time
	result  func() (bufferedResponse, error)
}

type bufferedResponse struct {
	head http.Response
	body []byte
}

func newTransport(s Settings, now func() time.Time) *transport {
	next := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	if roots := x509.NewCertPool(); roots.AppendCertsFromPEM([]byte(s.CA)) {
		next.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	return &transport{
		ca: s.CA, issuer: s.Issuer, next: next, now: now,
		exchanges: make(chan struct{}, maxExchanges), cache: map[string]cachedFetch{},
	}
}

// checkEndpoint returns an error if a URL from the discovery document is less protected than the issuer.
func (t *transport) checkEndpoint(url string) error {
	if !isProtectedURL(url) || !strings.HasPrefix(url, "https:") && !strings.HasPrefix(t.issuer, "http:") {
		return fmt.Errorf("the endpoint %.200q is not an https:// URL", url)
	}
	return nil
}

func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	send := t.fetchLimited
	if r.Method == http.MethodGet {
		send = t.fetchCached
	}
	response, err := send(r)
	if err != nil {
		return nil, err
	}
	response.head.Body = io.NopCloser(bytes.NewReader(response.body))
	return &response.head, nil
}

// fetchLimited sends a request whose response belongs to one login, and must not be cached.
func (t *transport) fetchLimited(r *http.Request) (bufferedResponse, error) {
	select {
	case t.exchanges <- struct{}{}:
		defer func() { <-t.exchanges }()
		return t.fetch(r)
	default:
		return bufferedResponse{}, errBusy
	}
}

func (t *transport) fetchCached(r *http.Request) (bufferedResponse, error) {
	t.mu.Lock()
	now := t.now()
	maps.DeleteFunc(t.cache, func(_ string, c cachedFetch) bool { return now.Sub(c.started) >= cacheTTL })
	c, found := t.cache[r.URL.String()]
	if !found {
		c = cachedFetch{now, sync.OnceValues(func() (bufferedResponse, error) { return t.fetch(r) })}
		t.cache[r.URL.String()] = c
	}
	t.mu.Unlock()
	return c.result()
}

// fetch sends a request. It continues if the client leaves, because other logins may share the result. Redirects and
// error pages become errors without the body, which anonymous clients must not see.
func (t *transport) fetch(r *http.Request) (out bufferedResponse, err error) {
	if err := t.checkEndpoint(r.URL.String()); err != nil {
		return out, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), fetchTimeout)
	defer cancel()
	response, err := t.next.RoundTrip(r.WithContext(ctx))
	if err != nil {
		return out, err
	}
	defer response.Body.Close()
	if code := response.StatusCode; code != http.StatusOK && (r.Method == http.MethodGet || code/100 != 4) {
		return out, fmt.Errorf("status %d", code)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponse+1))
	if len(body) > maxResponse {
		return out, fmt.Errorf("the response has more than %d bytes", maxResponse)
	}
	return bufferedResponse{*response, body}, err
}
