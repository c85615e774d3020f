package access

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"muster/node/api"
	"muster/node/audit"
	"muster/node/auth"
	"muster/node/users"
	"muster/offers/acl"
)

// clientHeader carries the client's address in requests that a node forwards over the mesh.
const clientHeader = "Muster-Client"

var errRevoked = errors.New("the caller's token or role is no longer valid")

// Control is the access control of one node.
type Control struct {
	Node    string // the node's name
	Callers *auth.Callers
	Rules   *acl.Rules
	Audit   func(audit.Record)
}

// Wrap returns a handler that applies the access control to authenticated and anonymous requests, and then calls h.
func (c *Control) Wrap(h http.Handler) http.Handler {
	checked := c.checkRole(h)
	return GuardDryRun(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		principal, from := api.Principal(r), r.Header.Get(clientHeader)
		if !auth.FromMesh(r) {
			from, _, _ = net.SplitHostPort(r.RemoteAddr) // "" if the address has another form
		}
		// Set the headers that other nodes trust, in case the request is forwarded.
		r.Header.Set(clientHeader, from)
		if r.Header.Del(auth.ForwardedRootHeader); principal == acl.Root {
			r.Header.Set(auth.ForwardedRootHeader, "true")
		}
		if principal == "" && r.URL.Path != users.Path { // adding the first user is the only anonymous change on record
			h.ServeHTTP(w, r)
			return
		}
		who := audit.Record{User: principal, Token: users.TokenID(auth.APIToken(r)), From: from, Node: c.Node}
		audit.Observe(w, r, checked, who, c.Audit)
	}))
}

func (c *Control) checkRole(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		principal := api.Principal(r)
		g, isUser := c.Rules.Grant(principal)
		switch {
		case !isUser || principal == acl.Root:
			h.ServeHTTP(w, r)
		case Allows(g, r):
			c.serveUntilRevoked(w, r, h)
		default:
			api.WriteError(w, api.Refuse(http.StatusForbidden, "User '%s' is not authorized to %s %.200s (role: %s)",
				principal, r.Method, r.URL.Path, g))
		}
	})
}

// serveUntilRevoked serves a user's request, and aborts it if the user's token or role stops being valid.
func (c *Control) serveUntilRevoked(w http.ResponseWriter, r *http.Request, h http.Handler) {
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	var mu sync.Mutex
	finished := false // the connection may be serving another request
	stop := c.Callers.Users.Watch(api.Principal(r), auth.APIToken(r), func() {
		mu.Lock()
		defer mu.Unlock()
		if !finished {
			cancel(errRevoked)
			// Interrupt blocked reads and writes. This fails only if the connection does not support deadlines.
			rc := http.NewResponseController(w)
			_, _ = rc.SetReadDeadline(time.Now()), rc.SetWriteDeadline(time.Now())
		}
	})
	defer func() {
		stop()
		mu.Lock()
		defer mu.Unlock()
		finished = true
	}()
	h.ServeHTTP(w, r.WithContext(ctx))
}
