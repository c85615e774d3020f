package admin

import (
	"errors"
	"testing"

	"muster/node/leader/leadertest"
	"muster/node/replacement"
	"muster/offers/registry"
	"muster/p2p/identity"
	"muster/p2p/p2ptest"
)

func TestMemberThatHasReturnedIsNotReplaced(t *testing.T) {
	mesh, log := p2ptest.New(t, 1, nil).Mesh(0), leadertest.NewLog()
	log.State.PutMember(&registry.AdmitMember{PeerId: new(string(mesh.ID()))})
	l := New(Config{Terms: leadertest.Leading(t, log), Mesh: mesh})
	for _, old := range []replacement.Record{{Peer: string(mesh.ID())}, {Peer: "unresponsive again", Returned: true}} {
		err := l.replacements.Update(t.Context(), func(tx *replacementTx) error {
			return l.removeReplaced(t.Context(), tx, old)
		})
		if stored, _, _ := l.replacements.Get(old.Peer); !errors.Is(err, identity.ErrTokenRefused) || !stored.Returned {
			t.Errorf("got the error %v and the record %+v, want a lasting rejection", err, stored)
		}
	}
}
