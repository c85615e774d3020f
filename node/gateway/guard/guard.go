package guard

import (
	"context"
	"net/http"

	"muster/node/leader"
	"muster/node/link"
	"muster/offers/acl"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// Guard holds the dependencies of the checks. All fields are required.
type Guard struct {
	Master link.Acceptor[*protocol.GatewayToMaster, *protocol.MasterToGateway]
	// Confined reports whether a member is confined. It is called for every message.
	Confined func(peer string) bool
	// Verify returns the principal of an Authorization header that a member has forwarded.
	Verify func(ctx context.Context, peer, authorization string) (string, error)
	// Watch calls revoked on another goroutine when verified credentials stop being valid.
	Watch func(principal, authorization string, revoked func()) (stop func())
	ACLs  *acl.Rules
	Read  func(func(*registry.State))
}

// Open implements link.Acceptor for the gateways of other nodes.
func (g *Guard) Open(
	peer string, down link.Sender[*protocol.MasterToGateway],
) (uint64, link.Receiver[*protocol.GatewayToMaster], error) {
	l := &guardedLink{Sender: down, guard: g, peer: peer, confined: g.Confined(peer), sessions: map[string]func(){}}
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
	principal, err := g.Verify(context.Background(), peer, authorization)
	if err != nil {
		return "", leader.WithDefaultStatus(err, http.StatusUnauthorized)
	}
	if grant, isUser := g.ACLs.Grant(principal); isUser && (grant.Role == acl.Viewer || grant.Group != "") {
		return "", leader.Errorf(http.StatusForbidden, "User '%s' is not authorized to make this call (role: %s)",
			principal, grant)
	}
	return principal, nil
}
