package csinode

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"

	"muster/node/feature"
	"muster/offers/registry"
)

// nodeIDs records which member of a secured cluster uses each CSI node ID. Only the storage system can verify an ID, so
// it belongs to the first member that reports it. A member has one ID for each plugin.
type nodeIDs struct {
	term   *feature.Term
	owners *feature.Table[[]byte] // peer IDs by plugin and hash of the node ID
	writes *feature.MemberLimit
}

func newNodeIDs(term *feature.Term) nodeIDs {
	return nodeIDs{term, feature.NewTable[[]byte](term, "csi-node-ids"), &feature.MemberLimit{}}
}

// bind gives an ID to the caller. If a confined caller cannot have it, bind returns the name of the member that does.
func (n nodeIDs) bind(ctx context.Context, from caller, plugin, id string) (owner string, err error) {
	var secured bool
	if n.term.Read(func(s *registry.State) { secured = s.Secured() }); !secured || id == "" {
		return "", nil
	}
	key := fmt.Sprintf("%s %x", plugin, sha256.Sum256([]byte(id)))
	err = n.owners.Update(ctx, func(tx *feature.Tx[[]byte]) error {
		peer, _, err := tx.Get(key)
		if err != nil || string(peer) == from.Peer {
			return err
		}
		switch other := n.member(string(peer)); {
		case other == nil:
		case from.work.Confined:
			owner = other.GetName()
			return nil
		case registry.MayVote(other.GetRole()): // some plugins report the same ID on all nodes
			return nil
		}
		if from.work.Confined {
			if err := n.writes.Allow(from.Peer); err != nil {
				return err
			}
		}
		for old, peer := range tx.Encoded() {
			if string(peer) == from.Peer && strings.HasPrefix(old, plugin+" ") || n.member(string(peer)) == nil {
				tx.Delete(old)
			}
		}
		tx.Put(key, []byte(from.Peer))
		return nil
	})
	return owner, err
}

func (n nodeIDs) member(peer string) (m *registry.AdmitMember) {
	n.term.Read(func(s *registry.State) { m = s.Member(peer) })
	return m
}
