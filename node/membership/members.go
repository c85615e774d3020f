package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"muster/consensus"
	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/peers"
	"muster/offers/extension/pool"
	"muster/offers/registry"
	"muster/p2p/identity"
)

const MembersPath = "/muster/v1/members"

func (l *Leader) memberRoutes() []feature.Route {
	list := func(*http.Request) (any, error) { return l.peers.Members(), nil }
	return []feature.Route{
		{Pattern: "GET " + MembersPath, Handle: feature.JSON(list), Forwarders: feature.AnyMember},
		{
			Pattern: "PATCH " + MembersPath + "/{peer}", Handle: feature.JSONBody(l.serveAssign),
			Forwarders: feature.Operators,
		},
		{
			Pattern: "POST " + MembersPath + "/{peer}/replace", Handle: feature.JSONBody(l.serveReplace),
			Forwarders: feature.Operators,
		},
		{
			// It needs no leader, because the rejected machine may be missing from the quorum.
			Pattern: "POST " + MembersPath + "/{peer}/accept-machine", Handle: feature.JSON(l.serveAcceptMachine),
			At: feature.OnNamedNode, Forwarders: feature.Operators,
		},
		{
			Pattern: "DELETE " + MembersPath + "/{peer}", Handle: feature.JSON(l.serveRemoveMember),
			Forwarders: feature.OperatorsOrSelf, AllowConfined: true, Receive: l.rejectOwnRemoval,
			Timeout: l.releaseRouteTimeout(),
		},
	}
}

func (l *Leader) serveAcceptMachine(r *http.Request) (any, error) {
	if err := l.mesh.AcceptClone(identity.PeerID(r.PathValue("peer")), r.URL.Query().Get("machine")); err != nil {
		return nil, fmt.Errorf("%w: %w", feature.ErrRefused, err)
	}
	return struct{}{}, nil
}

// rejectOwnRemoval wraps next so that it rejects the forced removal of the node that received the request.
func (l *Leader) rejectOwnRemoval(next feature.Handler) feature.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		ctx, cancel := context.WithTimeout(r.Context(), peers.RequestTimeout)
		defer cancel()
		named, err := l.peers.Find(ctx, r.PathValue("peer"))
		if err == nil && string(named.Peer) == feature.SenderOf(r).Peer && r.URL.Query().Get("force") != "" {
			return fmt.Errorf("%w: a node cannot force its own removal, because it would not receive the response: "+
				"use another node, or run `muster node leave`", feature.ErrRefused)
		}
		return next(w, r)
	}
}

func (l *Leader) serveRemoveMember(r *http.Request) (any, error) {
	m, err := apitypes.ResolveNode(l.peers.Members(), l.verifiedIdentifiers, r.PathValue("peer"))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", feature.ErrRefused, err)
	}
	return struct{}{}, l.removeMember(r.Context(), identity.PeerID(m.Peer), r.URL.Query().Get("force") != "")
}

// Admit admits a joining node and returns its membership certificate. It runs on the leader.
func (l *Leader) Admit(ctx context.Context, r identity.AdmitRequest) (certificate []byte, err error) {
	replaced, err := l.replacementsByToken()
	if err != nil {
		return nil, err
	}
	old, replaces := replaced[registry.TokenID(r.Token)]
	if !replaces {
		return l.admit(ctx, r)
	}
	err = l.replacements.Update(ctx, func(tx *replacementTx) (err error) {
		certificate, err = l.admitReplacement(ctx, tx, old.Peer, r)
		return err
	})
	return certificate, err
}

func (l *Leader) admit(ctx context.Context, r identity.AdmitRequest) ([]byte, error) {
	var cluster *registry.InitCluster
	var authority identity.CA
	var token *registry.Token
	var err error
	l.terms.Read(func(s *registry.State) {
		if cluster = s.Cluster(); cluster != nil {
			authority = IssuingCA(s)
			token, err = s.TokenOf(string(r.Peer), r.Token, time.Now())
		}
		if err == nil && s.Secured() {
			err = checkNameUnused(s, string(r.Peer), r.Name)
		}
	})
	if cluster == nil {
		return nil, errors.New("the replicated state is not available on this node yet")
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", identity.ErrTokenRefused, err)
	}
	if r.Role != "" && !registry.ValidRole(r.Role) {
		return nil, fmt.Errorf("%w: role: %.40q must be any, voter, worker or gateway", identity.ErrTokenRefused, r.Role)
	}
	if authority.Secured {
		release, err := l.reserveName(r)
		if err != nil {
			return nil, err
		}
		defer release()
		if err := l.rejoinLimit.Allow(string(r.Peer)); err != nil { // the forwarding member can replay the request
			return nil, err
		}
	}
	op, err := admissionOp(r, token, l.LookupMember(string(r.Peer)), authority.Secured)
	if err != nil {
		return nil, err
	}
	role := op.GetAdmitMember().GetRole()
	authority.SecretHash, authority.Role = token.GetSecretHash(), role
	certificate, err := authority.Sign(r)
	if err != nil {
		return nil, err
	}
	switch err := l.terms.Current().Commit(ctx, op); {
	case errors.Is(err, registry.ErrUnknown), errors.Is(err, registry.ErrRemoved):
		return nil, fmt.Errorf("%w: %w", identity.ErrTokenRefused, err)
	case err != nil:
		return nil, fmt.Errorf("admit %s: %w", r.Name, err)
	}
	l.log.Info("member admitted", "peer", r.Peer, "name", r.Name, "role", role, "token", token.GetId())
	return certificate, nil
}

// admissionOp returns the operation that admits a node. previous is its record if it is already a member.
//
// A forwarded request does not prove who sent it: the forwarding member can replay one, and with a token it can write
// one for any peer. Joining again therefore never widens a role, and in a secured cluster it changes only the token.
func admissionOp(
	r identity.AdmitRequest, token *registry.Token, previous *registry.AdmitMember, secured bool,
) (*registry.Op, error) {
	op, before := AdmitMember(r.Peer, r.Name, r.Addresses), cmp.Or(previous.GetRole(), registry.RoleAny)
	m := op.GetAdmitMember()
	m.TokenId, m.Role = token.Id, new(registry.IntersectRoles(registry.IntersectRoles(token.GetRole(), r.Role), before))
	switch {
	case previous == nil:
	case secured && m.GetRole() != before:
		return nil, fmt.Errorf("%w: role: this node is a member with the role %s, not %s: join with that role, or first "+
			"run `muster node rm %s`", identity.ErrTokenRefused, before, m.GetRole(), r.Peer)
	case secured:
		m.Joined, m.Addresses = previous.Joined, previous.Addresses
	case previous.GetTokenId() == token.GetId():
		m.Joined = previous.Joined // a retry must not extend the time in which a used token works
	}
	return op, nil
}

// Renew issues a new membership certificate to a member. It runs on the leader.
func (l *Leader) Renew(_ context.Context, p identity.PeerID) ([]byte, error) {
	var cluster *registry.InitCluster
	var m *registry.AdmitMember
	var authority identity.CA
	l.terms.Read(func(s *registry.State) { cluster, m, authority = s.Cluster(), s.Member(string(p)), IssuingCA(s) })
	if cluster == nil || m == nil {
		return nil, fmt.Errorf("renew the certificate of %s: %w", p, identity.ErrNotMember)
	}
	role, err := l.grantedRole(m)
	if err != nil {
		return nil, fmt.Errorf("renew the certificate of %s: %w", p, err)
	}
	return authority.IssueCertificate(p, m.GetName(), role)
}

// releaseRouteTimeout is the timeout of a route that calls release. It leaves time for the steps that follow.
func (l *Leader) releaseRouteTimeout() time.Duration {
	return l.quorum.RemovalTimeout() + peers.RequestTimeout
}

// removeMember removes a member, first from the quorum and then from the cluster. A running member can be removed only
// at its own request, unless force is set. If the member is the leader itself, the leader transfers leadership first,
// and the request is retried with the new leader.
func (l *Leader) removeMember(ctx context.Context, p identity.PeerID, force bool) error {
	var member *registry.AdmitMember
	var left int
	term := l.terms.Current()
	term.Read(func(s *registry.State) { member, left = s.Member(string(p)), len(s.Members()) })
	node, _ := l.mesh.Directory().Node(p)
	name := cmp.Or(node.Name, member.GetName())
	switch {
	case member == nil:
		return fmt.Errorf("%w: peer %s is not a member of the cluster", feature.ErrRefused, p)
	case left == 1:
		return fmt.Errorf("%w: %s is the last member; to delete the cluster, stop its daemon and run `muster node purge`", feature.ErrRefused, name)
	case p == l.mesh.ID() && !force:
		return fmt.Errorf("%w: %s leads the cluster: run `muster node leave` on that node, or use --force",
			feature.ErrRefused, name)
	case l.inQuorum(p) && node.Alive && !force:
		return fmt.Errorf("%w: %s is alive and in the quorum: run `muster node leave` on that node, or use --force",
			feature.ErrRefused, name)
	case node.Alive && node.Labels[peers.LeavingLabel] == "" && !force:
		return fmt.Errorf("%w: %s is alive: run `muster node leave` on that node, or use --force",
			feature.ErrRefused, name)
	}
	if err := l.release(ctx, p); err != nil {
		return fmt.Errorf("%s was not removed: %w", name, err)
	}
	op := &registry.Op{Op: &registry.Op_RemoveMember{RemoveMember: &registry.RemoveMember{PeerId: new(string(p))}}}
	if err := term.Commit(ctx, op); err != nil {
		return err
	}
	l.log.Info("member removed", "peer", p, "name", name, "force", force)
	l.Announce(ctx)
	return nil
}

// release removes a member from the Raft configuration. It must be called before the member is banned. A banned member
// would otherwise still count as a voter, and the other voters might lack the majority that is needed to remove it.
func (l *Leader) release(ctx context.Context, p identity.PeerID) error {
	ctx, cancel := context.WithTimeout(ctx, l.quorum.RemovalTimeout())
	defer cancel()
	err := l.quorum.RemoveMember(ctx, string(p))
	switch {
	case errors.Is(err, consensus.ErrNotLeader):
		return feature.ErrNotLeading
	case errors.Is(err, consensus.ErrOutcomeUnknown), errors.Is(err, consensus.ErrBusy):
		return feature.WithDefaultStatus(err, http.StatusServiceUnavailable)
	case errors.Is(err, consensus.ErrNeededForQuorum):
		return fmt.Errorf("%w: %w: start the unresponsive voters, or first remove those that are permanently lost; `muster cluster quorum` lists them", feature.ErrRefused, err)
	}
	return err
}

// inQuorum reports whether a node is a voter or a standby (a non-voter that replicates the log).
func (l *Leader) inQuorum(p identity.PeerID) bool {
	s := l.quorum.Status()
	for _, m := range slices.Concat(s.Voters, s.Standbys) {
		if m.ID == string(p) {
			return true
		}
	}
	return false
}

// AdmitMember returns the operation that makes a node a member.
func AdmitMember(p identity.PeerID, name string, addresses []string) *registry.Op {
	return &registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: &registry.AdmitMember{
		PeerId: new(string(p)), Name: new(name), Addresses: addresses, Joined: new(time.Now().UnixNano()),
	}}}
}

// readmitLostMembers readmits members that are missing from the replicated state after a disaster recovery. This
// happens if they joined after the recovered snapshot or log was written. A node qualifies if the current CA issued its
// certificate before the recovery.
func (l *Leader) readmitLostMembers(ctx context.Context) error {
	var recovery *registry.Recovery
	if l.terms.Read(func(s *registry.State) { recovery = s.Recovery() }); recovery == nil {
		return nil // return early to avoid copying the member directory
	}
	var lost []*registry.Op
	nodes := l.mesh.Directory().Nodes()
	l.terms.Read(func(s *registry.State) {
		recovered, authority := time.Unix(0, recovery.GetTime()), IssuingCA(s).Generation()
		for _, d := range nodes {
			c := l.mesh.CertificateOf(d.Peer)
			if c == nil || s.Member(string(d.Peer)) != nil || s.MemberRemoved(string(d.Peer)) {
				continue
			}
			if at, by := c.Issued(); at.Before(recovered) && by == authority {
				op := AdmitMember(d.Peer, c.Name, d.Addresses)
				op.GetAdmitMember().Role = new(c.Role)
				if s.UsesPools() { // its pool is unknown, and the default pool would give it secrets
					op.GetAdmitMember().Assignment = &registry.Assignment{Pool: new(pool.Unassigned)}
				}
				lost = append(lost, op)
			}
		}
	})
	for _, op := range lost {
		if err := l.terms.Current().Commit(ctx, op); err != nil {
			return err
		}
		l.log.Info("readmitted a member that joined before the recovery", "peer", op.GetAdmitMember().GetPeerId(), "name", op.GetAdmitMember().GetName())
	}
	return nil
}
