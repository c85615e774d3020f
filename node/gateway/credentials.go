package gateway

import (
	"context"

	"muster/offers/protocol"
)

type authorizationKey struct{}

// WithAuthorization returns a context whose calls and subscriptions carry a client's Authorization header.
func WithAuthorization(ctx context.Context, header string) context.Context {
	return context.WithValue(ctx, authorizationKey{}, header)
}

// AuthorizationOf returns the header that WithAuthorization has stored, or "".
func AuthorizationOf(ctx context.Context) string {
	header, _ := ctx.Value(authorizationKey{}).(string)
	return header
}

// CredentialFilter is an Uplink that passes on clients' credentials only while this node is confined. Otherwise the
// leader does not need them.
type CredentialFilter struct {
	Next     Uplink
	Confined func() bool
}

// Send implements Uplink.
func (f CredentialFilter) Send(m *protocol.GatewayToMaster) error {
	if m.Authorization != nil && !f.Confined() {
		m.Authorization = new("") // tells the leader that credentials were withheld
	}
	return f.Next.Send(m)
}
