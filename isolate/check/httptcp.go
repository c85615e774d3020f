package check

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"muster/isolate"
	"muster/offers/mesos"
)

const (
	maxRedirects = 50      // curl's default limit
	maxBody      = 1 << 20 // maximum number of bytes read from a response body
)

// loopback returns the address that probes try first.
func loopback(p mesos.NetworkInfo_Protocol) netip.Addr {
	if p == mesos.NetworkInfo_IPv6 {
		return netip.IPv6Loopback()
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1})
}

// TCP returns the probe for a TCP check (CheckInfo). It reports a failed connection as a result, and a timeout as an
// error.
func (n Network) TCP(port uint32, protocol mesos.NetworkInfo_Protocol) Probe {
	connect := n.tcpHealth(port, protocol)
	return func(ctx context.Context) (*mesos.CheckStatusInfo, error) {
		status, err := connect(ctx)
		if errors.Is(err, errConnect) {
			return tcpStatus(false), nil
		}
		return status, err
	}
}

var errConnect = errors.New("TCP connection failed")

// tcpHealth returns the probe for a TCP health check. It reports a failed connection as an error that names the
// addresses.
func (n Network) tcpHealth(port uint32, protocol mesos.NetworkInfo_Protocol) Probe {
	return func(ctx context.Context) (*mesos.CheckStatusInfo, error) {
		if port > 65535 {
			return nil, fmt.Errorf("invalid port number %d", port)
		}
		conn, err := n.dialTask(ctx, netip.AddrPortFrom(loopback(protocol), uint16(port)))
		switch {
		case err == nil:
			conn.Close()
			return tcpStatus(true), nil
		case errors.Is(err, ErrUnavailable) || ctx.Err() != nil:
			return nil, err
		}
		return nil, fmt.Errorf("%w: %w", errConnect, err)
	}
}

func tcpStatus(succeeded bool) *mesos.CheckStatusInfo {
	return &mesos.CheckStatusInfo{
		Type: mesos.CheckInfo_TCP.Enum(), Tcp: &mesos.CheckStatusInfo_Tcp{Succeeded: &succeeded},
	}
}

// Request describes the GET request of an HTTP probe.
type Request struct {
	Scheme   string
	Port     uint32
	Path     string
	Protocol mesos.NetworkInfo_Protocol // [IPv4]

	SameOrigin bool     // a redirect to another scheme, host or port is the result, and is not followed
	PublicHost string   // requested if the server rejects a request for its address
	Expected   []uint32 // statuses that are no such rejection
}

// HTTP returns a probe that sends a GET request. By default, it follows redirects and does not verify certificates, like
// the `curl -L -k` that Mesos's executors run. The probe is not safe for concurrent use.
// Mesos: src/checks/checker_process.cpp, httpCheckCommand.
func (n Network) HTTP(r Request) Probe {
	address := net.JoinHostPort(loopback(r.Protocol).String(), strconv.FormatUint(uint64(r.Port), 10))
	p := &httpProbe{Request: r, address: address, direct: newClient(n.dialName, r.SameOrigin)}
	if r.PublicHost != "" {
		dialServer := func(ctx context.Context, network, _ string) (net.Conn, error) {
			return n.dialName(ctx, network, address)
		}
		p.public = newClient(dialServer, true)
	}
	return p.probe
}

type httpProbe struct {
	Request
	address   string
	direct    *http.Client
	public    *http.Client // connects to address, whatever the URL's host; nil without PublicHost
	needsHost bool         // the server has rejected its address, and accepted PublicHost
}

func (p *httpProbe) probe(ctx context.Context) (*mesos.CheckStatusInfo, error) {
	if p.Port > 65535 {
		return nil, fmt.Errorf("invalid port number %d", p.Port)
	}
	code, err := p.statusCode(ctx)
	if err != nil {
		return nil, redactedError{err}
	}
	return &mesos.CheckStatusInfo{
		Type: mesos.CheckInfo_HTTP.Enum(), Http: &mesos.CheckStatusInfo_Http{StatusCode: new(uint32(code))},
	}, nil
}

// quotedQuery matches the query of a quoted URL, up to the closing quote.
var quotedQuery = regexp.MustCompile(`\?(\\.|[^"\\])*`)

// redactedError hides the queries of the quoted URLs in an error. They may hold tokens, and viewers can read the error.
type redactedError struct{ error }

func (e redactedError) Error() string { return quotedQuery.ReplaceAllString(e.error.Error(), "?xxxxx") }
func (e redactedError) Unwrap() error { return e.error }

func (p *httpProbe) statusCode(ctx context.Context) (int, error) {
	if !p.needsHost {
		code, err := get(ctx, p.direct, p.Scheme+"://"+p.address+p.Path)
		if p.public == nil || !p.isRejection(code, err) {
			return code, err
		}
	}

	code, err := get(ctx, p.public, p.Scheme+"://"+p.PublicHost+p.Path)
	if err == nil && code < http.StatusBadRequest {
		p.needsHost = true // spares the server's log an error for each probe
	}
	return code, err
}

// isRejection reports whether a result may mean that the server does not serve the requested host. Some servers close
// the connection or abort the TLS handshake instead of responding.
func (p *httpProbe) isRejection(code int, err error) bool {
	var op *net.OpError
	if errors.Is(err, io.EOF) || (errors.As(err, &op) && op.Op == "remote error") {
		return true
	}
	return code/100 == 4 && !slices.Contains(p.Expected, uint32(code))
}

func newClient(dial func(ctx context.Context, network, address string) (net.Conn, error), sameOrigin bool) *http.Client {
	return &http.Client{
		Transport: &http.Transport{
			DialContext:       dial,
			DisableKeepAlives: true, // a connection that was idle for a whole interval may be dead
			TLSClientConfig:   &tls.Config{InsecureSkipVerify: true},
		},
		CheckRedirect: func(next *http.Request, via []*http.Request) error {
			if sameOrigin && origin(next.URL) != origin(via[0].URL) {
				return http.ErrUseLastResponse
			}
			if len(via) > maxRedirects {
				return fmt.Errorf("redirected more than %d times", maxRedirects)
			}
			return nil
		},
	}
}

// origin returns a URL's scheme, host and port, without a default port.
func origin(u *url.URL) string {
	defaultPort := ":80"
	if u.Scheme == "https" {
		defaultPort = ":443"
	}
	return u.Scheme + "://" + strings.TrimSuffix(strings.ToLower(u.Host), defaultPort)
}

// get sends a GET request, reads the response body up to maxBody, and returns the status code.
func get(ctx context.Context, client *http.Client, url string) (int, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	request.Header.Set("User-Agent", isolate.UserAgent)
	response, err := client.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if _, err := io.CopyN(io.Discard, response.Body, maxBody); err != nil && !errors.Is(err, io.EOF) {
		return 0, fmt.Errorf("GET %q: read response: %w", url, err)
	}
	return response.StatusCode, nil
}

// dialName is like dialTask, but also accepts a host name, because a redirect may contain one.
func (n Network) dialName(ctx context.Context, _, to string) (net.Conn, error) {
	host, service, err := net.SplitHostPort(to)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("port %q: %w", service, err)
	}
	addresses, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	var failed error
	for _, a := range addresses {
		conn, err := n.dialTask(ctx, netip.AddrPortFrom(a.Unmap(), uint16(port)))
		if err == nil {
			return conn, nil
		}
		failed = errors.Join(failed, err)
	}
	return nil, failed
}
