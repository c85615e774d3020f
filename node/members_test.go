package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"muster/node/membership"
	"muster/offers/registry"
	"muster/p2p/identity"
	"muster/p2p/join"
)

// TestJoinCanBeRetriedAfterLostResponse checks that a node which missed the response to its join can retry with the
// same single-use token.
func TestJoinCanBeRetriedAfterLostResponse(t *testing.T) {
	p := startCluster(t, nil)
	token, err := p.admin.NewToken(t.Context(), membership.TokenRequest{Role: registry.RoleWorker, Uses: 1})
	if err != nil {
		t.Fatal(err)
	}
	join := func(dir string) error {
		return join.Join(t.Context(), dir, token.Token, join.Config{Name: "late", NoMDNS: true, NoQUIC: true})
	}
	dir := filepath.Join(t.TempDir(), "late")
	if err := join(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(dir, "membership.json")); err != nil { // simulates a lost response
		t.Fatal(err)
	}
	if err := join(dir); err != nil {
		t.Error(err)
	}
	if err := join(filepath.Join(t.TempDir(), "another")); !errors.Is(err, identity.ErrTokenRefused) {
		t.Errorf("another node joining with the token: got %v, want ErrTokenRefused", err)
	}
}

// canceledAfterCheck is a context that is canceled as soon as someone has found that it is not.
type canceledAfterCheck struct {
	context.Context
	cancel context.CancelFunc
}

func (c canceledAfterCheck) Err() error {
	defer c.cancel()
	return c.Context.Err()
}

// TestRemovingMemberMarksAgentGone also covers the case where the caller stops waiting before the removal is committed.
func TestRemovingMemberMarksAgentGone(t *testing.T) {
	p := startCluster(t, nil)
	is := func(status registry.Agent_Status) (all bool) {
		p.quorum.Read(func(s *registry.State) {
			agents := s.Agents()
			all = len(agents) == 1 && agents[0].GetStatus() == status
		})
		return all
	}
	eventually(t, "its agent registers", func() bool { return is(registry.Agent_ADMITTED) })
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	op := &registry.Op{Op: &registry.Op_RemoveMember{RemoveMember: &registry.RemoveMember{PeerId: new(string(p.mesh.ID()))}}}
	if err := p.terms.Current().Commit(canceledAfterCheck{ctx, cancel}, op); err != nil {
		t.Fatal(err)
	}
	eventually(t, "its agent is gone", func() bool { return is(registry.Agent_GONE) })
}
