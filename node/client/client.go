package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/recordio"
	"muster/offers/mesos"
)

// Format is the encoding of calls and their responses.
type Format string

// The formats that nodes support.
const (
	Protobuf Format = "application/x-protobuf"
	JSON     Format = "application/json"
)

// StreamHeader is the HTTP header that identifies the session of a scheduler call.
const StreamHeader = "Mesos-Stream-Id"

// Config configures a Client. Defaults are in square brackets.
type Config struct {
	Address   string        // host:port or URL of the node's API; a missing port is 5050
	Format    Format        // [Protobuf]
	Principal string        // for HTTP basic authentication; none if empty
	Secret    string        // the principal's password
	Token     string        // an API token or an executor's token, used instead of a principal
	Silence   time.Duration // idle timeout of event streams [two heartbeats for a framework's, otherwise 75s]
	// Patience makes the client probe a node on which a request waits. A call fails if the daemon is unresponsive for
	// twice this time. Any request or stream fails if the machine is unreachable for 1.4 times this time [never probe].
	Patience  time.Duration
	MaxRecord int // maximum size of one event in bytes [recordio.DefaultMax]
	Transport http.RoundTripper

	// CA is a PEM file with the CAs that sign the nodes' certificates [the system's CAs].
	// Setting it implies TLS: host:port means https, and an http:// address is an error.
	CA string
	// CAText is like CA, but holds the contents of the file.
	CAText []byte
	// TLS replaces the TLS settings that CA or CAText would give; may be nil.
	TLS *tls.Config

	WrapTransport func(http.RoundTripper) http.RoundTripper // called once with the transport; may be nil

	OnWarning func(text string) // called for each Warning header of a successful response; may be nil
}

// Client is a client for the API of one node. It is safe for concurrent use.
type Client struct {
	cfg        Config
	base       *url.URL
	pathPrefix string // prefix of all request paths
	http       *http.Client
	dialer     *dialer           // nil if Config.Transport is set
	unprobed   http.RoundTripper // the transport without the probes of Config.Patience
	grep       string            // see WithOutputFilter
}

// ReusedConnections is the number of idle connections that a Client keeps to one node. Up to this many concurrent
// requests need no further handshakes.
const ReusedConnections = 32

const (
	maxRedirects = 10
	maxText      = 4 << 10 // maximum length of an error message, in bytes
	maxBody      = 1 << 30 // maximum size of a response, in bytes
)

// New returns a Client. It does not connect until it is first used.
func New(cfg Config) (*Client, error) {
	base, err := parseAddress(cfg.Address, cfg.CA != "" || len(cfg.CAText) > 0)
	if err != nil {
		return nil, err
	}
	if cfg.Format == "" {
		cfg.Format = Protobuf
	}
	if cfg.Format != Protobuf && cfg.Format != JSON {
		return nil, fmt.Errorf("unknown format %q", cfg.Format)
	}
	var dial *dialer
	if cfg.Transport == nil {
		trust, err := tlsConfigForCA(cfg.CA, cfg.CAText)
		if err != nil {
			return nil, err
		}
		dial = newDialer(cmp.Or(cfg.TLS, trust))
		cfg.Transport = &http.Transport{
			DialContext:         dial.dialPlain,
			DialTLSContext:      dial.dialTLS,
			MaxIdleConnsPerHost: ReusedConnections,
			IdleConnTimeout:     time.Minute,
		}
	}
	if cfg.WrapTransport != nil {
		cfg.Transport = cfg.WrapTransport(cfg.Transport)
	}
	unprobed := cfg.Transport
	if cfg.Patience > 0 {
		cfg.Transport = newProbingTransport(cfg.Transport, cfg.Patience, dial)
	}
	return &Client{
		cfg: cfg, base: base, dialer: dial, unprobed: unprobed,
		http: &http.Client{Transport: cfg.Transport, CheckRedirect: checkRedirect},
	}, nil
}

// checkRedirect rejects a redirect from HTTPS to plain HTTP. Following such a redirect would send the request body, and
// possibly the Authorization header, unencrypted.
func checkRedirect(next *http.Request, via []*http.Request) error {
	if via[len(via)-1].URL.Scheme == "https" && next.URL.Scheme != "https" {
		return fmt.Errorf("%w: redirected to %s", ErrPlainHTTP, next.URL.Redacted())
	}
	if len(via) >= maxRedirects {
		return fmt.Errorf("stopped after %d redirects", maxRedirects)
	}
	return nil
}

// tlsConfigForCA returns a TLS configuration that trusts the CAs in the PEM file ca, or else those in text. It returns
// nil if both are empty.
func tlsConfigForCA(ca string, text []byte) (_ *tls.Config, err error) {
	switch {
	case ca != "":
		if text, err = os.ReadFile(ca); err != nil {
			return nil, fmt.Errorf("certificate authority: %w", err)
		}
	case len(text) == 0:
		return nil, nil
	default:
		ca = "the text"
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("certificate authority: %s contains no PEM certificate", ca)
	}
	return &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}, nil
}

// ErrPlainHTTP reports that a request which requires TLS would have been sent over plain HTTP.
var ErrPlainHTTP = errors.New("refusing to use plain HTTP")

// parseAddress parses a URL or a host[:port] address. An address without a scheme uses HTTPS if requireTLS is set.
func parseAddress(address string, requireTLS bool) (*url.URL, error) {
	text, bare := address, !strings.Contains(address, "://")
	switch {
	case bare && requireTLS:
		text = "https://" + text
	case bare:
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return nil, fmt.Errorf("address %q: expecting host:port or an http URL", address)
	}
	if requireTLS && u.Scheme == "http" {
		return nil, fmt.Errorf("address %q: %w because a CA is configured: use https://, or remove the CA",
			u.Redacted(), ErrPlainHTTP)
	}
	if u.Port() == "" && (bare || u.Scheme == "http") {
		u.Host = net.JoinHostPort(u.Hostname(), "5050")
	}
	return u, nil
}

// At returns a client for another host:port with the same credentials and scheme. Keeping the scheme ensures that a TLS
// client never falls back to plain HTTP at a discovered address.
func (c *Client) At(hostPort string) (*Client, error) {
	base, err := parseAddress(c.base.Scheme+"://"+hostPort, c.cfg.CA != "")
	if err != nil {
		return nil, err
	}
	return &Client{cfg: c.cfg, base: base, http: c.http, dialer: c.dialer, unprobed: c.unprobed}, nil
}

// AgentOf returns a client for the agent API of another node, proxied through c's node. node is a peer ID or any other
// name that identifies the node.
func (c *Client) AgentOf(node string) *Client {
	agent := *c
	agent.pathPrefix = "/muster/v1/agents/" + url.PathEscape(node)
	return &agent
}

// Address returns the URL of the node.
func (c *Client) Address() string { return c.base.String() }

// Warn passes a warning from the body of a response to Config.OnWarning.
func (c *Client) Warn(text string) {
	if c.cfg.OnWarning != nil {
		c.cfg.OnWarning(text)
	}
}

// Close closes idle connections. Open streams must be closed separately.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// StatusError is an HTTP response with a status other than 2xx.
type StatusError struct {
	Code int    // the HTTP status
	Text string // the error message in the response body
}

func (e *StatusError) Error() string {
	text := fmt.Sprintf("%d %s", e.Code, http.StatusText(e.Code))
	if e.IsErrorPage() {
		return fmt.Sprintf("%s: %.80q", text, pageTitle(e.Text))
	}
	if e.Text != "" {
		text += ": " + e.Text
	}
	return text
}

// Temporary reports whether a failed call may succeed if it is retried, possibly on another node. This is true for
// connection failures and for an unavailable or overloaded node.
func Temporary(err error) bool {
	if status, ok := errors.AsType[*StatusError](err); ok {
		return status.Code == http.StatusServiceUnavailable || status.Code == http.StatusTooManyRequests ||
			status.Code == http.StatusBadGateway || status.Code == http.StatusGatewayTimeout
	}
	return errors.Is(err, ErrDisconnected)
}

// Untaken reports whether a failed call is certain to have had no effect, because no connection was made or the node
// rejected the request.
func Untaken(err error) bool {
	var status *StatusError
	var op *net.OpError
	return errors.As(err, &status) && status.Code/100 == 4 || errors.As(err, &op) && op.Op == "dial"
}

// ErrDisconnected marks connection errors. The node may or may not have received the call.
var ErrDisconnected = errors.New("connection failed")

// post sends a message and returns the response if its status is 2xx.
func (c *Client) post(ctx context.Context, path string, call proto.Message, header http.Header) (*http.Response, error) {
	if err := mesos.CheckRequired(call); err != nil {
		return nil, err
	}
	body, err := c.encode(call)
	if err != nil {
		return nil, err
	}
	return c.do(ctx, http.MethodPost, path, bytes.NewReader(body), header)
}

func (c *Client) encode(m proto.Message) ([]byte, error) {
	if c.cfg.Format == JSON {
		return mesos.MarshalJSON(m)
	}
	return proto.Marshal(m)
}

func (c *Client) do(ctx context.Context, method, path string, body io.Reader, header http.Header) (*http.Response, error) {
	target, err := c.base.Parse(c.pathPrefix + path)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	req, err := http.NewRequestWithContext(ctx, method, target.String(), body)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	maps.Copy(req.Header, header)
	c.addCredentials(req)
	resp, err := c.http.Do(req)
	if err != nil {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if wrapped, ok := errors.AsType[*url.Error](err); ok {
			err = wrapped.Err // avoid repeating the URL
		}
		return nil, fmt.Errorf("%w: %s %s: %w", ErrDisconnected, method, target, err)
	}
	if resp.StatusCode/100 != 2 {
		defer resp.Body.Close()
		// Ignore read errors, because a truncated error message is more useful than none.
		text, _ := io.ReadAll(io.LimitReader(resp.Body, maxText))
		return nil, fmt.Errorf("%s %s: %w", method, target, &StatusError{resp.StatusCode, strings.TrimSpace(string(text))})
	}
	if c.cfg.OnWarning != nil {
		for _, warning := range resp.Header.Values("Warning") {
			c.cfg.OnWarning(warningText(warning))
		}
	}
	return resp, nil
}

func (c *Client) addCredentials(req *http.Request) {
	if c.cfg.Principal != "" {
		req.SetBasicAuth(c.cfg.Principal, c.cfg.Secret)
	}
	if c.cfg.Token != "" {
		req.Header.Set("Authorization", "Bearer "+c.cfg.Token)
	}
}

// Forward sends another client's request to the node with c's credentials. It returns the response, whatever its status.
func (c *Client) Forward(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL.Scheme, r.URL.Host, r.Host = c.base.Scheme, c.base.Host, ""
	r.Header.Del("Authorization")
	c.addCredentials(r)
	return c.cfg.Transport.RoundTrip(r)
}

// warningText returns the text of a header such as `299 muster "text"` (RFC 7234, 5.5).
func warningText(header string) string {
	if text, err := strconv.Unquote(header[max(0, strings.IndexByte(header, '"')):]); err == nil {
		return text
	}
	return header
}

// callHeader returns the Content-Type and Accept headers for the configured format.
func (c *Client) callHeader() http.Header {
	return http.Header{"Content-Type": {string(c.cfg.Format)}, "Accept": {string(c.cfg.Format)}}
}

// call sends a message and decodes the response body, if there is one, into reply.
func (c *Client) call(ctx context.Context, path string, call, reply proto.Message, header http.Header) error {
	resp, err := c.post(ctx, path, call, header)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := readBody(ctx, resp)
	if err != nil || len(body) == 0 {
		return err
	}
	if reply == nil {
		return fmt.Errorf("POST %s: unexpected response of %d bytes", path, len(body))
	}
	return decode(resp.Header, body, reply)
}

func readBody(ctx context.Context, resp *http.Response) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBody+1))
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case err != nil:
		return nil, fmt.Errorf("%w: read response: %w", ErrDisconnected, err)
	case len(body) > maxBody:
		return nil, fmt.Errorf("read response: larger than %d bytes", maxBody)
	}
	return body, nil
}

// decode unmarshals body in the format given by the response's Content-Type.
func decode(header http.Header, body []byte, m proto.Message) error {
	media, _, err := mime.ParseMediaType(header.Get("Content-Type"))
	if err != nil {
		return fmt.Errorf("content type %q: %w", header.Get("Content-Type"), err)
	}
	switch Format(media) {
	case JSON:
		return mesos.UnmarshalJSON(body, m)
	case Protobuf:
		return mesos.Unmarshal(body, m)
	}
	return fmt.Errorf("content type %q: expecting %s or %s", media, JSON, Protobuf)
}

// newReader returns a RecordIO reader for the body of a stream.
func (c *Client) newReader(body io.Reader) *recordio.Reader {
	return recordio.NewReader(body, c.cfg.MaxRecord)
}
