package node

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"muster/isolate/durable"
	"muster/node/api"
	"muster/node/audit"
	"muster/node/auth"
	"muster/node/config"
	"muster/node/peers"
	"muster/node/users"
	"muster/offers/acl"
	"muster/p2p/directory"
	"muster/telemetry/metrics"
)

// usersLabel marks the nodes that enforce the roles of users.
const usersLabel = "users"

// newCallers loads the credentials file, the JWT key and this node's copy of the users, and creates the root token.
func (n *Node) newCallers() (c *auth.Callers, err error) {
	if n.cfg.JWTKey != "" {
		if n.tokens, err = auth.TokensFromFile(n.cfg.JWTKey, n.cfg.JWTAudience); err != nil {
			return nil, fmt.Errorf("%w: jwt_secret_key: %w", config.ErrConfig, err)
		}
	}
	c = &auth.Callers{Tokens: n.tokens, Users: users.Open(n.cfg.UsersFile(), n.log), Required: n.cfg.RequireAuth}
	if n.cfg.Secrets != "" {
		if c.Secrets, err = auth.FromFile(n.cfg.Secrets); err != nil {
			return nil, fmt.Errorf("%w: secrets: %w", config.ErrConfig, err)
		}
	}
	// Without a credentials file, this node served every member before the cluster had users.
	c.TrustsRootOf = func(peer string) bool { return c.Secrets == nil || n.mayVote(peer) }
	root := users.NewRootToken(n.cfg.API, n.cfg.AgentAPI)
	data, err := json.Marshal(root)
	if err == nil {
		err = durable.WriteFile(n.rootTokenFile(), data, 0o600)
	}
	if err != nil { // a node must start even if its disk is full
		n.log.Warn("failed to store the root token; local commands need credentials if the cluster has users", "err", err)
	}
	c.RootToken = root.Token
	return c, nil
}

func (n *Node) rootTokenFile() string { return filepath.Join(n.cfg.Dir, users.RootTokenFile) }

// followUsers keeps this node's copy of the users up to date. Fetches run in wg, and are spread out in a large cluster.
func (n *Node) followUsers(ctx context.Context, wg *sync.WaitGroup) {
	l, _ := n.mesh.Directory().Leadership()
	n.auth.Users.Follow(ctx, wg, l.UsersSum, n.leader.FetchUsers, func() time.Duration {
		if size := n.mesh.Directory().Size(); size > directory.SmallCluster && l.Leader != n.mesh.ID() {
			return rand.N(time.Duration(size) * time.Millisecond)
		}
		return 0
	})
}

// checkFirstUser returns an error if adding the first user would leave nodes unprotected or lock out frameworks.
func (n *Node) checkFirstUser(ctx context.Context, force bool) error {
	var old, frameworks []string
	for _, d := range n.mesh.Directory().Nodes() {
		if d.Alive && d.Labels[usersLabel] == "" {
			old = append(old, d.Name)
		}
	}
	if len(old) > 0 {
		return fmt.Errorf("upgrade these nodes first, because they would ignore the users: %s", abbreviate(old))
	}
	if force || n.auth.Enabled() {
		return nil
	}
	v, err := n.views.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("list the frameworks that would be locked out: %w", err)
	}
	for _, f := range v.Frameworks() {
		if info := f.GetFrameworkInfo(); info.GetPrincipal() != acl.Services {
			frameworks = append(frameworks, fmt.Sprintf("%.60q", info.GetName()))
		}
	}
	if len(frameworks) > 0 {
		return fmt.Errorf("the first user makes all nodes require credentials, which would lock out these frameworks: "+
			"%s; stop them first, or use --force and then give them tokens", abbreviate(frameworks))
	}
	return nil
}

// abbreviate joins the first few names of a list.
func abbreviate(names []string) string {
	const shown = 10
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}

// userHandlers returns the endpoints for users, the audit log and the caller's identity.
func (n *Node) userHandlers() map[string]http.Handler {
	out := n.leader.ForUsers()
	for pattern, h := range out {
		switch {
		case pattern == "GET "+audit.Path:
			h = n.flushAuditBefore(h)
		case !strings.HasPrefix(pattern, "GET "):
			h = n.syncUsersAfter(h)
		}
		out[pattern] = n.requireAction(acl.ManageCluster, h)
	}
	out["GET "+users.WhoamiPath] = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		peers.WriteJSON(w, users.IdentityOf(n.acls, api.Principal(r)))
	})
	return out
}

// flushAuditBefore wraps h so that a client sees the records of its own earlier requests to this node.
func (n *Node) flushAuditBefore(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := n.audit.Flush(r.Context()); err != nil {
			http.Error(w, "failed to deliver this node's audit records: "+err.Error(), http.StatusServiceUnavailable)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// syncUsersAfter wraps h so that a change of users is in effect on this node before the client receives the response.
func (n *Node) syncUsersAfter(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.ServeHTTP(&beforeSuccess{ResponseWriter: w, do: func() {
			if err := n.auth.Users.Sync(r.Context(), n.leader.FetchUsers); err != nil {
				n.log.Warn("failed to update users after a change", "err", err) // the next announcement retries
			}
		}}, r)
	})
}

// beforeSuccess is a ResponseWriter that calls do before it begins a successful response.
type beforeSuccess struct {
	http.ResponseWriter
	do    func()
	begun bool
}

func (b *beforeSuccess) WriteHeader(status int) {
	if b.begun = true; status == http.StatusOK {
		b.do()
	}
	b.ResponseWriter.WriteHeader(status)
}

func (b *beforeSuccess) Write(p []byte) (int, error) {
	if !b.begun {
		b.WriteHeader(http.StatusOK)
	}
	return b.ResponseWriter.Write(p)
}

func (b *beforeSuccess) Unwrap() http.ResponseWriter { return b.ResponseWriter }

// userGauges reports whether this node's copy of the users is outdated, and its undelivered audit records.
func (n *Node) userGauges(emit metrics.Emit) {
	stale := 0.0
	if n.auth.Users.Stale() {
		stale = 1
	}
	waiting, dropped := n.audit.Stats()
	emit("users/stale", stale)
	emit("audit/records_waiting", float64(waiting))
	emit("audit/records_dropped", float64(dropped))
}

// refreshUsers brings this node's copy of the users up to date. The leader's own copy lags briefly after each change.
func (n *Node) refreshUsers(ctx context.Context) error {
	if n.auth.Users.Stale() {
		if err := n.auth.Users.Sync(ctx, n.leader.FetchUsers); err != nil && n.auth.Users.Stale() {
			return err
		}
	}
	return nil
}
