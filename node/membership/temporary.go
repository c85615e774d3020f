package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"muster/node/feature"
	"muster/offers/registry"
	"muster/p2p/identity"
)

// minRemoveAfter is longer than a node needs to restart its daemon or to find a new leader.
const minRemoveAfter = 10 * time.Second

// checkTemporary checks the request for a token of temporary nodes.
func checkTemporary(o TokenRequest) error {
	switch {
	case registry.MayVote(o.Role):
		return fmt.Errorf("%w: role: temporary nodes never vote, so use worker instead of %s", feature.ErrRefused, o.Role)
	case o.RemoveAfter < minRemoveAfter.Seconds():
		return fmt.Errorf("%w: remove_after: got %v seconds, expected at least %v", feature.ErrRefused, o.RemoveAfter,
			minRemoveAfter.Seconds())
	}
	return nil
}

// absences holds when this leader first missed each unresponsive temporary member, by peer ID. A new leader starts
// again, so that the time without a leader removes no node.
type absences map[string]time.Time

// overdue returns the temporary members that have been unresponsive for too long.
func (a *absences) overdue(now time.Time, members []*registry.AdmitMember, alive func(peer string) bool) (peers []string) {
	current := absences{}
	for _, m := range members {
		if peer := m.GetPeerId(); m.IsTemporary() && !alive(peer) {
			current[peer] = cmp.Or((*a)[peer], now)
			if now.Sub(current[peer]).Seconds() >= m.GetAssignment().GetRemoveAfter() {
				peers = append(peers, peer)
			}
		}
	}
	*a = current
	return peers
}

// removeVanishedMembers removes the temporary members that are overdue.
func (l *Leader) removeVanishedMembers(ctx context.Context, missed *absences) (err error) {
	var members []*registry.AdmitMember
	l.terms.Read(func(s *registry.State) { members = s.TemporaryMembers() })
	alive := func(peer string) bool { return l.mesh.Directory().Alive(identity.PeerID(peer), time.Now()) }
	for _, peer := range missed.overdue(time.Now(), members, alive) {
		err = errors.Join(err, l.removeMember(ctx, identity.PeerID(peer), false))
	}
	return err
}
