package agentguard

import (
	"testing"

	"muster/offers/mesos"
	"muster/offers/registry"
)

func TestReadmittedWorkerNeedsNoProofsOnlyIfSnapshotLackedKey(t *testing.T) {
	for _, c := range []struct{ snapshotHasKey, joinsWithToken, accepted bool }{
		{false, false, true}, {true, false, false}, {false, true, false},
	} {
		simulate(t, c.snapshotHasKey, func(w *world) {
			w.commit(&registry.Op{Op: &registry.Op_Recovery{Recovery: &registry.Recovery{
				Epoch: new(uint64(7)), Mandate: []byte("signed"),
			}}})
			w.commit(registry.SecureOp())
			n := &testNode{w: w, name: "late"}
			w.nodes[n.name] = n
			member := &registry.AdmitMember{PeerId: &n.name, Role: new(registry.RoleWorker)}
			if c.joinsWithToken {
				hash := make([]byte, 32)
				member.TokenId = new(registry.TokenID(hash))
				w.commit(&registry.Op{Op: &registry.Op_AddToken{AddToken: &registry.AddToken{Token: &registry.Token{
					Id: member.TokenId, SecretHash: hash, Role: member.Role,
				}}}})
			}
			w.commit(&registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: member}})
			r := n.registration()
			if got := n.register(r); (got != nil) != c.accepted {
				w.Errorf("%+v: the master got %v", c, got)
			}
			r.Agent.Resources = []*mesos.Resource{reservedDisk("db")}
			if got := n.register(r); len(got.GetAgent().GetResources()) > 0 {
				w.Errorf("%+v: a second registration needed no proofs", c)
			}
		})
	}
}
