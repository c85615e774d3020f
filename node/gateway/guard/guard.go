package guard

import (
	"context"
	"net/http"
	"time"

	"muster/node/leader"
	"muster/node/link"
	"muster/node/users/auth"
	"muster/offers/acl"
	"muster/offers/protocol"
	"muster/offers/registry"
)

const refreshTimeout = 5 * time.Second

// Guard holds the dependencies of the checks. All fields are required.
type Guard struct {
	Master       link.Acceptor[*protocol.GatewayToMaster, *protocol.MasterToGateway]
	MayVote      func(peer string) bool
	Callers      *auth.Authenticator
	RefreshUsers func(context.Context) error // returns an error unless Callers has the current users
	ACLs         *acl.Rules
	Read         func(func(*registry.State))
}

// Open implements link.Acceptor for the gateways of other nodes.
func (g *Guard) Open(
	peer string, down link.Sender[*protocol.MasterToGateway],
) (uint64, link.Receiver[*protocol.GatewayToMaster], error) {
	l := &guardedLink{Sender: down, guard: g, peer: peer, mayVote: g.MayVote(peer), sessions: map[string]func(){}}
	l.confined = l.peerIsConfined()
	term, up, err := g.Master.Open(peer, l)
	if err != nil {
		return 0, nil, err
	}
	l.master = up
	return term, l, nil
}

// authorize returns the principal of forwarded credentials, if it may make scheduler and operator calls at all.
func (g *Guard) authorize(peer, authorization string) (string, error) {
	if authorization == "" {
		return "", leader.Errorf(http.StatusForbidden, "On a worker, this call needs a user's token: run `muster login`")
	}
	ctx, cancel := context.WithTimeout(context.Background(), refreshTimeout)
	defer cancel()
	if err := g.RefreshUsers(ctx); err != nil {
		return "", &leader.Error{Status: http.StatusServiceUnavailable, Err: err}
	}
	principal, err := g.Callers.Authenticate(requestFrom(peer, authorization))
	if err != nil {
		return "", leader.WithDefaultStatus(err, http.StatusUnauthorized)
	}
	if grant, isUser := g.ACLs.Grant(principal); isUser && (grant.Role == acl.Viewer || grant.Group != "") {
		return "", leader.Errorf(http.StatusForbidden, "User '%s' is not authorized to make this call (role: %s)",
			principal, grant)
	}
	return principal, nil
}

// watch calls revoked on another goroutine when a user's token or role stops being valid.
func (g *Guard) watch(principal, authorization string, revoked func()) (stop func()) {
	if _, isUser := g.ACLs.Grant(principal); !isUser {
		return func() {}
	}
	return g.Callers.Users.Watch(principal, auth.APIToken(requestFrom("", authorization)), revoked)
}

func requestFrom(peer, authorization string) *http.Request {
	return &http.Request{RemoteAddr: peer, Header: http.Header{"Authorization": {authorization}}}
}
