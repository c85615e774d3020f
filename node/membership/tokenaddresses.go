package membership

import (
	"context"
	"encoding/json"
	"slices"

	"muster/node/feature"
	"muster/node/peers"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// tokenAddressesStore holds the addresses in each join token, by token ID. A token without a record is assumed to be
// reachable.
const tokenAddressesStore = "token-addresses"

func idOf(token identity.Token) string { return registry.TokenID(identity.HashSecret(token.Secret)) }

// TokenAddressesOp returns the operation that records the addresses in the first join token of a new cluster.
func TokenAddressesOp(token identity.Token) (*registry.Op, error) {
	value, err := json.Marshal(token.Addresses)
	if err != nil {
		return nil, err
	}
	entry := &registry.Entry{Store: new(tokenAddressesStore), Key: new(idOf(token)), Value: value}
	return registry.UpdateEntriesOp(entry), nil
}

// recordAddresses stores the addresses of a token that has been added, and deletes those of former tokens.
func (l *Leader) recordAddresses(ctx context.Context, token identity.Token) error {
	return l.tokenAddresses.Update(ctx, func(tx *feature.Tx[[]string]) error {
		former := tx.Encoded()
		l.terms.Read(func(s *registry.State) {
			for _, t := range s.Tokens() {
				delete(former, t.GetId())
			}
		})
		for id := range former {
			tx.Delete(id)
		}
		tx.Put(idOf(token), token.Addresses)
		return nil
	})
}

// markUnreachable sets TokenView.Unreachable.
func (l *Leader) markUnreachable(list []TokenView) error {
	recorded, err := l.tokenAddresses.List()
	if err != nil {
		return err
	}
	current := joinAddresses(l.mesh.Directory().SharedNodes())
	for i := range list {
		addresses, known := recorded[list[i].ID]
		list[i].Unreachable = known && !slices.ContainsFunc(addresses, func(a string) bool { return current[a] })
	}
	return nil
}

// joinAddresses returns the addresses at which a new node can contact the members. A worker behind NAT has none.
func joinAddresses(members []directory.Node) map[string]bool {
	addresses := map[string]bool{}
	for _, m := range members {
		if m.Reach == directory.ReachRelayed && !registry.MayVote(m.Labels[peers.RoleLabel]) {
			continue
		}
		for _, a := range host.HostPorts(m.Addresses) {
			addresses[a] = true
		}
	}
	return addresses
}
