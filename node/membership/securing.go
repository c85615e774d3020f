package membership

import (
	"time"

	"muster/offers/registry"
	"muster/p2p/identity"
)

// Limits of the join token that is created with a secured cluster.
const (
	FirstTokenTTL  = 24 * time.Hour
	FirstTokenUses = 10
)

// ReplaceFoundingToken returns the operations that replace a new cluster's unlimited join token with a limited one for
// workers, and the secret of that token.
func ReplaceFoundingToken(foundingHash []byte) (ops []*registry.Op, secret []byte) {
	secret = identity.NewSecret()
	hash, now := identity.HashSecret(secret), time.Now()
	return []*registry.Op{
		{Op: &registry.Op_RevokeToken{RevokeToken: &registry.RevokeToken{Id: new(registry.TokenID(foundingHash))}}},
		{Op: &registry.Op_AddToken{AddToken: &registry.AddToken{Token: &registry.Token{
			Id: new(registry.TokenID(hash)), SecretHash: hash, Role: new(registry.RoleWorker),
			Uses: new(uint32(FirstTokenUses)), Created: new(now.UnixNano()), Expires: new(now.Add(FirstTokenTTL).UnixNano()),
		}}}},
	}, secret
}

// SecureOps returns the operations that secure an existing cluster, or none if it is secured. They first revoke all
// join tokens, because nodes may have stored the secrets with which they joined.
func SecureOps(s *registry.State) (ops []*registry.Op) {
	if s.Secured() {
		return nil
	}
	for _, t := range s.Tokens() {
		ops = append(ops, &registry.Op{Op: &registry.Op_RevokeToken{RevokeToken: &registry.RevokeToken{Id: t.Id}}})
	}
	return append(ops, registry.SecureOp())
}
