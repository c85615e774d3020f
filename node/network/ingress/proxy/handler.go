package proxy

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"
	"time"

	"muster/node/netmap/route"
)

// challengePath is where an ACME CA requests the response to an HTTP-01 challenge (RFC 8555, section 8.3).
const challengePath = "/.well-known/acme-challenge/"

// ServeHTTP routes a request by its host and path.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.open.Add(1) // count the request here, because http.Server does not track WebSocket connections
	defer p.open.Add(-1)
	if p.draining.Load() && r.Header.Get("Upgrade") == "" {
		w.Header().Set("Connection", "close") // in HTTP/2, this sends GOAWAY
	}
	t, host := p.table.Load(), hostName(r.Host)
	if p.serveChallenge(w, r, t.hostPools(host)) || p.serveLoginPage(w, r, t) {
		return
	}
	// If RawPath has a character that needs escaping, net/url encodes the decoded path instead, which turns %2F into /.
	if r.URL.RawPath != "" {
		r.URL.RawPath = invalidInPath.ReplaceAllStringFunc(r.URL.RawPath, url.PathEscape)
	}
	switch pool := t.match(host, r.URL.Path); {
	case r.Method == http.MethodConnect:
		errorPage(w, http.StatusMethodNotAllowed, "This server is not a forward proxy.")
	case r.URL.Opaque != "": // as in "x:http://host/admin", which has no path but would be forwarded without its "x:"
		errorPage(w, http.StatusBadRequest, "The request's target is neither a path nor an HTTP URL.")
	case hasInvalidToken(r):
		errorPage(w, http.StatusBadRequest, "The request's method or the name of a trailer is invalid.")
	case pool == nil, r.TLS != nil && pool.Certificate == route.NoCertificate:
		errorPage(w, http.StatusNotFound, "No service is exposed at this host and path.")
	case !hostAndPort.MatchString(r.Host):
		errorPage(w, http.StatusBadRequest, "The request's host is invalid.")
	case t.match(host, cleanPath(r.URL.Path)) != pool, t.hasDisguisedTraversal(host, r.URL.Path, pool),
		t.hasDisguisedTraversal(host, decodeExceptSlashes(r.URL), pool):
		// Reject the ambiguous path. Backends differ in how they resolve "..", so the request could reach a path that
		// is not exposed.
		errorPage(w, http.StatusBadRequest, `The path is ambiguous, because it contains "..", "." or "//".`)
	case t.evadesProtection(host, r.URL, pool):
		errorPage(w, http.StatusBadRequest, "The path is ambiguous, because it could lead to a protected route.")
	default:
		if t.hasOtherProtectedRoute(host, pool) {
			deletePathOverrides(r.Header)
			deletePathOverrides(r.Trailer)
		}
		p.serveRoute(&exchange{ResponseWriter: w, request: r, route: pool, from: p.originOf(r), began: time.Now()})
	}
}

// serveRoute applies the rules of a request's route. The rate limit comes before the credentials, so that it also limits
// the guessing of passwords.
func (p *Proxy) serveRoute(x *exchange) {
	defer p.record(x)
	if !p.admit(x) {
		return
	}
	if x.route.RedirectHTTP && x.from.scheme != "https" {
		p.redirectToHTTPS(x)
		return
	}
	if !p.authenticate(x) {
		return
	}
	if x.route.RedirectTo != "" {
		redirectToTarget(x)
		return
	}

	x.preference = x.route.preferenceOf(x.request)
	p.forward(x)
}

// hasInvalidToken reports whether a request has a method or a trailer that http.Server accepts, but http.Transport does
// not. The resulting 502 would count against the service.
func hasInvalidToken(r *http.Request) bool {
	for name := range r.Trailer {
		if !isToken(name) {
			return true
		}
	}
	return !isToken(r.Method)
}

// isToken implements RFC 9110, section 5.6.2.
func isToken(text string) bool {
	return text != "" && strings.Trim(text, base64URL+"!#$%&'*+.^`|~") == ""
}

// hostAndPort matches a name or an IP address with an optional port. http.Server accepts more, but backends could take
// "open.test:80,protected.test" for a list of hosts, or "open.test:80/admin?" for the start of a URL.
var hostAndPort = regexp.MustCompile(`^([-\w.]*|\[[-\w.:%]+\])(:\d*)?$`)

// invalidInPath matches the characters that net/url does not accept in an encoded path.
var invalidInPath = regexp.MustCompile(`[^-\w.~!$&'()*+,;=:@\[\]%/]+`)

var protectEncodedSlashes = strings.NewReplacer("%2F", "%252F", "%2f", "%252f")

// decodeExceptSlashes returns the path as a backend sees it that does not treat %2F as a separator.
func decodeExceptSlashes(u *url.URL) string {
	if decoded, err := url.PathUnescape(protectEncodedSlashes.Replace(u.RawPath)); err == nil && decoded != "" {
		return decoded
	}
	return u.Path
}

// cleanPath keeps a final slash, which matters to a route for an exact path.
func cleanPath(requested string) string {
	cleaned := path.Clean("/" + requested)
	if cleaned != "/" && strings.HasSuffix(requested, "/") {
		return cleaned + "/"
	}
	return cleaned
}

var pathParameters = regexp.MustCompile(`;[^/]*`)

// hasDisguisedTraversal reports whether ".." leads a path out of its route on a backend that drops ";" parameters, as
// servlet containers do, or that treats a backslash as a slash.
func (t *table) hasDisguisedTraversal(host, requested string, matched *pool) bool {
	if !strings.Contains(requested, "..") {
		return false
	}
	bare := pathParameters.ReplaceAllString(requested, "")
	for _, variant := range []string{bare, strings.ReplaceAll(bare, `\`, "/"), strings.ReplaceAll(requested, `\`, "/")} {
		if t.match(host, cleanPath(variant)) != matched {
			return true
		}
	}
	return false
}

// hostName returns the canonical name in a Host header or a TLS server name.
func hostName(host string) string {
	host, _, _ = strings.Cut(host, ":") // an IPv6 address never matches a route
	return strings.TrimSuffix(strings.ToLower(host), ".")
}

// serveChallenge answers an ACME HTTP-01 challenge, and reports whether the request was a challenge. The answer depends
// only on the token and the cluster's account key. Any ingress node can therefore answer, even if it does not know
// about the order or the host yet.
func (p *Proxy) serveChallenge(w http.ResponseWriter, r *http.Request, pools []*pool) bool {
	token, ok := strings.CutPrefix(r.URL.Path, challengePath)
	if !ok || token == "" || strings.Trim(token, base64URL) != "" {
		return false
	}
	thumbprint := p.certificates.Load().Thumbprint
	if thumbprint == "" || len(pools) > 0 && !pools[0].Certificate.AllowsACME() {
		return false
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	_, _ = io.WriteString(w, token+"."+thumbprint) // the client may have disconnected
	return true
}

const base64URL = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

// certificate selects the certificate for a TLS handshake. For a host without a certificate it returns a self-signed
// certificate, so that clients that skip verification still get a response.
func (p *Proxy) certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	host := hostName(hello.ServerName)
	if pools := p.table.Load().servingPools(host); len(pools) > 0 {
		if pools[0].Host == route.AnyHost && pools[0].Certificate == route.SecretCertificate {
			host = route.AnyHost
		}
		if c := p.certificates.Load().Select(host, pools[0].Certificate); c != nil {
			return &c.Certificate, nil
		}
	}
	return p.selfSigned()
}

// errorPage writes an error response from the proxy itself. The response contains no service IDs, addresses or client
// input.
func errorPage(w http.ResponseWriter, status int, reason string) {
	http.Error(w, fmt.Sprintf("%d %s\n\n%s\n\nmuster ingress", status, http.StatusText(status), reason), status)
}
