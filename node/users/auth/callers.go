package auth

import (
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"muster/node/users"
	"muster/offers/acl"
)

// ErrUnauthenticated means that a request has missing or wrong credentials.
var ErrUnauthenticated = errors.New("Authentication is required: send a principal and its secret as HTTP Basic credentials") //lint:ignore ST1005 it is all that the client reads

// errNoToken is the ErrUnauthenticated of a cluster that has users.
var errNoToken = fmt.Errorf("%w, or an API token as 'Authorization: Bearer'", ErrUnauthenticated)

// ForwardedRootHeader is set by a node that forwards a request of acl.Root over the mesh. The root token itself is
// valid only on that node.
const ForwardedRootHeader = "Muster-Forwarded-Root"

// Authenticator authenticates API requests by HTTP Basic credentials or bearer tokens.
type Authenticator struct {
	Credentials *Basic         // nil if there is no credentials file
	Tokens      *Tokens        // nil if JSON Web Tokens are not accepted
	Users       *users.Replica // nil if API tokens are not accepted
	Required    bool           // require credentials even if there are neither Credentials nor users

	RootToken string
	// TrustsRootOf reports whether a member may forward requests as acl.Root, and send a Voucher.
	TrustsRootOf func(peer string) bool

	failures failureThrottle
	guesses  guessLimit
	openPath string // see RequireExceptFor
}

// RequireExceptFor sets Required, but leaves one path open to trusted members while nothing else requires credentials.
// It must be called before the first request.
func (c *Authenticator) RequireExceptFor(path string) {
	if !c.Enabled() {
		c.openPath = path
	}
	c.Required = true
}

func (c *Authenticator) isOpen(r *http.Request) bool {
	return c.openPath != "" && r.URL.Path == c.openPath && (c.Users == nil || !c.Users.HasUsers()) &&
		FromMesh(r) && c.TrustsRootOf(r.RemoteAddr)
}

// Enabled reports whether requests currently need credentials.
func (c *Authenticator) Enabled() bool { return c.Credentials != nil || c.AcceptsRoot() }

// Secured reports whether the cluster is secured, which implies Enabled.
func (c *Authenticator) Secured() bool { return c.Users != nil && c.Users.Secured() }

// AcceptsRoot reports whether the root token is valid. It is not on a node that has only a credentials file.
func (c *Authenticator) AcceptsRoot() bool { return c.Required || c.Users != nil && c.Users.HasUsers() }

// Authenticate returns the principal of a request. Errors wrap ErrUnauthenticated or ErrToken and are safe to show to
// the client. If the client's address has often sent wrong credentials, a further failure returns after a delay.
func (c *Authenticator) Authenticate(r *http.Request) (string, error) {
	principal, err := c.verify(r)
	if _, credentials, _ := strings.Cut(r.Header.Get("Authorization"), " "); err != nil && credentials != "" {
		if c.failures.throttle(r) && c.Credentials != nil {
			err = fmt.Errorf("%w; this address has had too many failed logins, so wait a minute", err)
		}
	}
	return principal, err
}

// Failures returns the number of requests that had wrong credentials.
func (c *Authenticator) Failures() uint64 { return c.failures.total.Load() }

func (c *Authenticator) verify(r *http.Request) (principal string, err error) {
	if c.isOpen(r) {
		return acl.Root, nil
	}
	if v, ok := c.VoucherOf(r); ok {
		return c.acceptVoucher(v)
	}
	if r.Header.Get(ForwardedRootHeader) != "" && FromMesh(r) && c.AcceptsRoot() && c.TrustsRootOf(r.RemoteAddr) {
		return acl.Root, nil
	}
	if token, sent := BearerToken(r); sent && c.Tokens != nil && APIToken(r) == "" {
		return c.authenticateJWT(token)
	}
	if principal, ok := c.authenticatePassword(r); ok {
		return principal, nil
	}
	switch token := APIToken(r); {
	case !c.AcceptsRoot():
		return "", ErrUnauthenticated
	case token == "":
		return "", errNoToken
	case strings.HasPrefix(token, users.RootTokenPrefix):
		if !FromThisMachine(r) || subtle.ConstantTimeCompare([]byte(token), []byte(c.RootToken)) != 1 {
			return "", fmt.Errorf("%w: a root token is valid only on its own node, until the daemon restarts", ErrToken)
		}
		return acl.Root, nil
	default:
		return c.authenticateUser(r, token)
	}
}

func (c *Authenticator) authenticatePassword(r *http.Request) (principal string, ok bool) {
	if c.Credentials == nil {
		return "", false
	}
	if token := APIToken(r); token != "" && c.Users != nil {
		if _, err := c.authenticateUser(r, token); err == nil {
			return "", false // a user's token is not a wrong password of the principal with the same name
		}
	}
	name, _, _ := r.BasicAuth()
	principal, ok = c.Credentials.Authenticate(r)
	return principal, c.Credentials.Has(name) && c.guesses.accept(SourceOf(r), name, ok)
}

func (c *Authenticator) authenticateUser(r *http.Request, token string) (string, error) {
	user, _, err := c.Users.Table().Verify(token, time.Now())
	if name, _, _ := r.BasicAuth(); err == nil && name != "" && name != user {
		err = fmt.Errorf("it does not belong to the user %.64q", name)
	}
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrToken, err)
	}
	return user, nil
}

func (c *Authenticator) authenticateJWT(token string) (string, error) {
	claims, err := c.Tokens.Read(token)
	switch {
	case err != nil:
		return "", err
	case claims.Container != "":
		return "", fmt.Errorf("%w: an executor's token is valid only for its own agent", ErrToken)
	case claims.Subject == "":
		return "", fmt.Errorf("%w: its 'sub' claim does not name a principal", ErrToken)
	}
	return claims.Subject, nil
}

// BearerToken returns the bearer token of a request.
func BearerToken(r *http.Request) (token string, sent bool) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return "", false
	}
	return strings.TrimSpace(token), true
}

// APIToken returns the API token that a request has as its bearer token or as its Basic password, or "".
func APIToken(r *http.Request) string {
	token, sent := BearerToken(r)
	if !sent {
		_, token, _ = r.BasicAuth()
	}
	if !users.IsToken(token) {
		return ""
	}
	return token
}

// FromMesh reports whether another member has forwarded the request. In that case r.RemoteAddr is the member's peer ID.
func FromMesh(r *http.Request) bool {
	local, known := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	_, isTCP := local.(*net.TCPAddr)
	return known && !isTCP
}

// FromThisMachine reports whether a request's source is a loopback address or the address that it was sent to.
func FromThisMachine(r *http.Request) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	from := client.Addr().Unmap()
	return ok && err == nil && (from.IsLoopback() || from == local.AddrPort().Addr().Unmap())
}
