package membership

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/problems"
	"muster/node/replacement"
	"muster/offers/registry"
	"muster/p2p/identity"
)

type replacementTx = feature.Tx[replacement.Record]

// serveReplace declares a member lost, and returns the join token for the machine that takes its place.
func (l *Leader) serveReplace(r *http.Request, o apitypes.ReplaceRequest) (any, error) {
	var view TokenView
	err := l.replacements.Update(r.Context(), func(tx *replacementTx) error {
		old, err := l.resolveReplaced(tx, r.PathValue("peer"))
		if err != nil {
			return err
		}
		feature.ReportChanged(r.Context(), old.Name)
		if err := cmp.Or(checkTokenForwarder(r, old.Role), checkTokenTTL(o.TTL)); err != nil {
			return err
		}
		if !o.Force && l.isResponding(old.Peer) {
			return fmt.Errorf("%w: %s is responding, and may have newer data than its backups: back up its volumes "+
				"and turn it off, or use --force", feature.ErrRefused, old.Name)
		}
		// Store the record first, because the token is an ordinary one without it.
		token := l.mesh.TokenWith(identity.NewSecret())
		token.Name, token.Hostname = old.Name, old.Hostname
		old.Tokens = append(old.Tokens, registry.TokenID(identity.HashSecret(token.Secret)))
		old.Force, old.Returned = o.Force, false
		tx.Put(old.Peer, old)
		if err := tx.Commit(r.Context()); err != nil {
			return err
		}
		request := TokenRequest{Role: old.Role, Uses: 1, TTL: o.TTL, Pool: old.Pool, Labels: old.Labels}
		view, err = l.issueToken(r, request, token)
		view.Replaces = old.Name
		return err
	})
	return view, err
}

// resolveReplaced returns the record for a member, or for a removed member whose replacement has not joined yet.
func (l *Leader) resolveReplaced(tx *replacementTx, name string) (old replacement.Record, err error) {
	records, err := tx.List()
	if err != nil {
		return old, err
	}
	var candidates []apitypes.NodeIdentifiers
	taken := map[string]bool{}
	for _, m := range l.peers.Members() {
		ids := l.verifiedIdentifiers(m)
		candidates, taken[ids.Name], taken[m.Peer] = append(candidates, ids), true, true
	}
	for _, r := range records {
		if r.Successor == "" && !taken[r.Name] && !taken[r.Peer] {
			candidates = append(candidates, apitypes.NodeIdentifiers{Peer: identity.PeerID(r.Peer), Name: r.Name})
		}
	}
	ids, err := apitypes.ResolveNode(candidates, func(n apitypes.NodeIdentifiers) apitypes.NodeIdentifiers { return n }, name)
	if err != nil {
		return old, fmt.Errorf("%w: %w", feature.ErrRefused, err)
	}
	old = records[string(ids.Peer)]
	old.Peer, old.Name = string(ids.Peer), ids.Name
	l.terms.Read(func(s *registry.State) {
		old.Refresh(s)
		old.Hostname = cmp.Or(ids.Hostname, old.Hostname, anyHostname(s, old.Peer), old.Name)
	})
	if len(old.Hostname) > identity.MaxName {
		old.Hostname = old.Name
	}
	return old, nil
}

// anyHostname returns the hostname of a node's agent, even if that is marked gone.
func anyHostname(s *registry.State, peer string) string {
	for _, a := range s.Agents() {
		if a.GetPeerId() == peer {
			return a.GetInfo().GetHostname()
		}
	}
	return ""
}

func (l *Leader) isResponding(peer string) bool {
	n, _ := l.mesh.Directory().Node(identity.PeerID(peer))
	return n.Alive && l.LookupMember(peer) != nil
}

// replacementsByToken returns the records by the IDs of their join tokens.
func (l *Leader) replacementsByToken() (map[string]replacement.Record, error) {
	records, err := l.replacements.List()
	byToken := map[string]replacement.Record{}
	for _, r := range records {
		for _, id := range r.Tokens {
			byToken[id] = r
		}
	}
	return byToken, err
}

// Observe lists the members with unapproved names, those that are being replaced, and those among the latter whose
// replacements are rejected.
func (l *Leader) Observe(_ context.Context, s *problems.Snapshot) error {
	l.terms.Read(func(state *registry.State) { s.UnapprovedNames = findUnapprovedNames(state) })

	records, err := l.replacements.List()
	tokens, tokensErr := l.tokens()
	if err := cmp.Or(err, tokensErr); err != nil {
		return err
	}
	s.ReturnedNodes, s.Replacements = nil, map[string]string{}
	for _, r := range records {
		at := slices.IndexFunc(tokens, func(t TokenView) bool { return slices.Contains(r.Tokens, t.ID) })
		if at < 0 || l.LookupMember(r.Peer) == nil {
			continue
		}
		if s.Replacements[r.Peer] = tokens[at].ID; r.Returned {
			s.ReturnedNodes = append(s.ReturnedNodes, problems.Node{Peer: r.Peer, Name: r.Name})
		}
	}
	return nil
}

// admitReplacement removes a member and admits the joining node in its place. The node retries after any step.
func (l *Leader) admitReplacement(ctx context.Context, tx *replacementTx, peer string, r identity.AdmitRequest) ([]byte, error) {
	old, _, err := tx.Get(peer)
	if err != nil {
		return nil, err
	}
	if l.terms.Read(func(s *registry.State) { old.Refresh(s); err = checkSuccessor(s, old, r) }); err != nil {
		return nil, fmt.Errorf("%w: %w", identity.ErrTokenRefused, err)
	}
	if l.LookupMember(peer) != nil {
		if err := l.removeReplaced(ctx, tx, old); err != nil {
			return nil, err
		}
	}
	if l.hasAgent(peer) { // only a node that joins afterward may use its hostname
		return nil, fmt.Errorf("the agent of the old %s has not been marked gone yet", old.Name)
	}
	r.Role = registry.IntersectRoles(r.Role, old.Role)
	certificate, err := l.admit(ctx, r)
	if err != nil || old.Successor != "" {
		return certificate, err
	}
	old.Successor = string(r.Peer)
	tx.Put(peer, old)
	l.replacementGrace.Delete(peer)
	l.log.Info("member replaced", "name", old.Name, "old_peer", peer, "peer", r.Peer)
	return certificate, l.inheritAssignment(ctx, old)
}

// checkSuccessor rejects a join request before it has any effect on the old member.
func checkSuccessor(s *registry.State, old replacement.Record, r identity.AdmitRequest) error {
	peer := string(r.Peer)
	usedToken := func(m *registry.AdmitMember) bool { return slices.Contains(old.Tokens, m.GetTokenId()) }
	switch _, err := s.TokenOf(peer, r.Token, time.Now()); {
	case err != nil:
		return err
	case r.Name != old.Name:
		return fmt.Errorf("name: the token is for the replacement of %q, not for %q", old.Name, r.Name)
	case r.Role != "" && !registry.ValidRole(r.Role):
		return fmt.Errorf("role: %.40q must be any, voter, worker or gateway", r.Role)
	case usedToken(s.Member(peer)): // a retry
	case s.Member(peer) != nil || s.MemberRemoved(peer):
		return fmt.Errorf("the replacement of %s must be a node that has never been a member", old.Name)
	case old.Successor != "" || slices.ContainsFunc(s.Members(), usedToken):
		return fmt.Errorf("another machine has already replaced %s", old.Name)
	}
	return nil
}

// removeReplaced removes the old member, unless it has returned or may be about to.
func (l *Leader) removeReplaced(ctx context.Context, tx *replacementTx, old replacement.Record) error {
	old.Returned = old.Returned || !old.Force && l.isResponding(old.Peer)
	tx.Put(old.Peer, old)
	if err := tx.Commit(ctx); err != nil {
		return err
	}
	if old.Returned {
		l.replacementGrace.Delete(old.Peer)
		return fmt.Errorf("%w: the old %s has responded again, and may have newer data than its backups: to replace "+
			"it anyway, run `muster node replace %[2]s` again", identity.ErrTokenRefused, old.Name)
	}
	grace, _ := l.replacementGrace.LoadOrStore(old.Peer, new(replacement.Grace))
	if left := grace.(*replacement.Grace).Request(time.Now()); left > 0 && !old.Force {
		return fmt.Errorf("waiting %v in case the old %s reconnects", left.Round(time.Second), old.Name)
	}
	return l.removeMember(ctx, identity.PeerID(old.Peer), old.Force)
}

// hasAgent reports whether a node has an agent that is not marked gone.
func (l *Leader) hasAgent(peer string) (has bool) {
	l.terms.Read(func(s *registry.State) {
		has = slices.ContainsFunc(s.Agents(), func(a *registry.Agent) bool {
			return a.GetPeerId() == peer && a.GetStatus() != registry.Agent_GONE
		})
	})
	return has
}

// inheritAssignment applies the changes of pool and labels since the token was created.
func (l *Leader) inheritAssignment(ctx context.Context, old replacement.Record) error {
	if a := l.LookupMember(old.Successor).GetAssignment(); a.GetPool() == old.Pool && maps.Equal(a.GetLabels(), old.Labels) {
		return nil
	}
	assignment, err := newAssignment(old.Pool, old.Labels)
	if err != nil {
		return err
	}
	assign := &registry.AssignMember{PeerId: &old.Successor, Assignment: assignment}
	return l.terms.Current().Commit(ctx, &registry.Op{Op: &registry.Op_AssignMember{AssignMember: assign}})
}
