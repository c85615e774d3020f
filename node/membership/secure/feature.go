package secure

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"muster/node/apitypes"
	"muster/node/apitypes/address"
	"muster/node/feature"
	"muster/node/membership"
	"muster/node/problems"
	"muster/node/users"
	"muster/node/users/userapi"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/offers/tenant"
	"muster/offers/view"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// Feature secures a cluster. All fields are required.
type Feature struct {
	Terms      *feature.Terms
	Directory  *directory.Directory
	Users      *userapi.Feature
	View       func(context.Context) (*view.View, error)
	Violations func(ctx context.Context, assumeSecured bool) ([]tenant.Violation, error)
	Agents     Agents

	KeyNeedsExport func() bool
}

// Agents verifies the registrations of confined nodes. agentguard.Guard implements it.
type Agents interface {
	BeginConversion()
	FinishConversion(context.Context) error
	AwaitsAcceptance(peer string) bool
	HasOversizedVolumes(peer string) bool
}

// Routes returns the feature's routes.
func (f *Feature) Routes() []feature.Route {
	return []feature.Route{{
		Pattern: "POST " + apitypes.SecurePath, Handle: feature.JSONBody(f.serveSecure), DryRun: true,
		Receive: f.Users.ReceiveNewUser,
	}}
}

// serveSecure can be repeated after any step. It creates the admin last, so that no later failure loses the token.
func (f *Feature) serveSecure(r *http.Request, request apitypes.SecureRequest) (any, error) {
	ctx, term := r.Context(), f.Terms.Current()
	plan, err := f.plan(ctx)
	if err != nil {
		return nil, err
	}
	createAdmin, err := f.Users.Store().NeedsAdmin(request.Admin)
	switch {
	case err != nil:
		return nil, err
	case feature.IsDryRun(r):
		return plan, nil
	case createAdmin && request.Admin == "":
		return nil, fmt.Errorf("%w: admin: the cluster has none: name one with --admin", feature.ErrRefused)
	case len(plan.Risks) > 0 && !plan.Secured && !request.Force:
		first := plan.Risks[0]
		return nil, fmt.Errorf("%w: node %s: %s: %s; or accept all risks with --force",
			feature.ErrRefused, first.Node, first.Cause, first.Remedy)
	}
	caller, err := f.Users.Caller(r)
	if err != nil {
		return nil, err
	}
	f.Agents.BeginConversion()
	var ops []*registry.Op
	term.Read(func(s *registry.State) { ops = membership.SecureOps(s) })
	for _, op := range ops {
		if err := term.Commit(ctx, op); err != nil {
			return nil, fmt.Errorf("revoke the join tokens and secure the cluster: %w", err)
		}
	}
	if err := f.Agents.FinishConversion(ctx); err != nil {
		return nil, fmt.Errorf("the cluster is secured, but its members' work is not accepted; see `muster doctor`: %w", err)
	}
	if plan.Secured = true; createAdmin {
		feature.ReportChanged(ctx, request.Admin)
		add := users.AddRequest{Name: request.Admin, Role: acl.Admin, Force: true}
		add.Caller = caller
		issued, err := f.Users.Store().Add(ctx, add)
		if err != nil {
			return nil, fmt.Errorf("the cluster is secured, but lacks the admin; retry as root on a voter: %w", err)
		}
		plan.AdminToken = issued.Token
	}
	return plan, nil
}

func (f *Feature) listMembers() (members []member) {
	f.Terms.Read(func(s *registry.State) {
		for _, m := range s.Members() {
			members = append(members, member{peer: m.GetPeerId(), name: m.GetName(), mayVote: registry.MayVote(m.GetRole())})
		}
	})
	for i, m := range members {
		members[i].awaitsAdmin = f.Agents.AwaitsAcceptance(m.peer)
		members[i].oversized = f.Agents.HasOversizedVolumes(m.peer)
		if d, known := f.Directory.Node(identity.PeerID(m.peer)); known {
			members[i].labels, members[i].alive = d.Labels, d.Alive
		}
	}
	return members
}

// Observe adds the facts about the cluster's security to a snapshot. It runs on the leader.
func (f *Feature) Observe(_ context.Context, into *problems.Snapshot) (err error) {
	found := problems.Security{Anonymous: !f.Users.RequiresCredentials(), Unencrypted: f.Terms.Current().HasUnencrypted()}
	found.KeyNotExported = f.KeyNeedsExport()
	f.Terms.Read(func(s *registry.State) {
		found.NotSecured = !s.Secured()
		for _, t := range s.Tokens() {
			if t.Expires == nil && t.Uses == nil && registry.MayVote(t.GetRole()) {
				found.UnlimitedTokens = append(found.UnlimitedTokens, t.GetId())
			}
		}
	})
	found.LoopbackOnly = !slices.ContainsFunc(f.Directory.SharedNodes(), func(d directory.Node) bool {
		return !address.Machine(d).IsLoopback()
	})
	if found.NotSecured {
		found.NoAdmin, err = f.Users.Store().NeedsAdmin("")
	}
	if !found.NotSecured {
		for _, r := range findRisks(f.listMembers()) {
			found.Risks = append(found.Risks, problems.Risk(r))
		}
	}
	into.Security = found
	return err
}
