package membership

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/users"
	"muster/offers/registry"
	"muster/p2p/identity"
)

const TokensPath = "/muster/v1/tokens"

func (l *Leader) tokenRoutes() []feature.Route {
	list := func(*http.Request) (any, error) { return l.tokensWithIssuers() }
	revoke := func(r *http.Request) (any, error) { return struct{}{}, l.revokeToken(r.Context(), r.PathValue("id")) }
	return []feature.Route{
		{Pattern: "GET " + TokensPath, Handle: feature.JSON(list), Forwarders: feature.AnyMember},
		{Pattern: "POST " + TokensPath, Handle: feature.JSONBody(l.serveNewToken), Forwarders: feature.Operators},
		{Pattern: "DELETE " + TokensPath + "/{id}", Handle: feature.JSON(revoke), Forwarders: feature.Operators},
	}
}

func (l *Leader) serveNewToken(r *http.Request, o TokenRequest) (any, error) {
	o.Role = cmp.Or(o.Role, registry.RoleWorker)
	feature.ReportChanged(r.Context(), "role="+o.Role)
	if err := checkTokenForwarder(r, o.Role); err != nil {
		return nil, err
	}
	if o.Pool != "" {
		feature.ReportChanged(r.Context(), "pool="+o.Pool)
	}
	feature.ReportChanged(r.Context(), apitypes.AssignmentChange{Labels: o.Labels}.LabelChanges()...)
	return l.issueToken(r, o, l.mesh.TokenWith(identity.NewSecret()))
}

// issueToken adds a join token in the name of a request's caller.
func (l *Leader) issueToken(r *http.Request, o TokenRequest, token identity.Token) (v TokenView, err error) {
	err = l.users.Issue(r, users.IssueRequest{
		Kind: users.JoinToken, ID: registry.TokenID(identity.HashSecret(token.Secret)), TTLSeconds: o.TTL,
		Create: func(seconds float64) (err error) {
			o.TTL = seconds
			v, err = l.addToken(r.Context(), o, token)
			return err
		},
	})
	return v, err
}

// checkTokenForwarder keeps a worker or gateway from requesting a token for a voter-eligible role, because the
// forwarding member can read the new token.
func checkTokenForwarder(r *http.Request, role string) error {
	if registry.MayVote(role) && !feature.SenderOf(r).Trusted {
		return fmt.Errorf("%w: a node that may not vote cannot create a join token for a voter: "+
			"use a node that may vote, or --role %s or %s",
			feature.ErrForwardingDenied, registry.RoleWorker, registry.RoleGateway)
	}
	return nil
}

func checkTokenTTL(seconds float64) error {
	const longest = 10 * 365 * 24 * 3600
	if seconds >= 0 && seconds <= longest {
		return nil
	}
	return fmt.Errorf("%w: ttl: %v seconds is not between 0 and ten years", feature.ErrRefused, seconds)
}

func tokenView(t *registry.Token) TokenView {
	v := TokenView{ID: t.GetId(), Role: t.GetRole(), Uses: t.Uses, RemoveAfter: t.GetAssignment().GetRemoveAfter()}
	v.Pool, v.Labels = t.GetAssignment().GetPool(), t.GetAssignment().GetLabels()
	if t.Expires != nil {
		v.Expires = time.Unix(0, t.GetExpires()).UTC()
	}
	if t.Created != nil {
		v.Created = time.Unix(0, t.GetCreated()).UTC()
	}
	return v
}

// tokens returns the join tokens that can still be used.
func (l *Leader) tokens() ([]TokenView, error) {
	out := []TokenView{}
	now := time.Now().UnixNano()
	l.terms.Read(func(s *registry.State) {
		for _, t := range s.Tokens() {
			if t.Expires == nil || t.GetExpires() > now {
				out = append(out, tokenView(t))
			}
		}
	})
	replaced, err := l.replacementsByToken()
	for i := range out {
		out[i].Replaces = replaced[out[i].ID].Name
	}
	return slices.DeleteFunc(out, func(t TokenView) bool { return replaced[t.ID].Successor != "" }), err
}

func (l *Leader) tokensWithIssuers() ([]TokenView, error) {
	list, err := l.tokens()
	for i := range list {
		issuer, issuerErr := l.users.Store().JoinTokenIssuer(list[i].ID)
		list[i].Issuer, err = issuer, cmp.Or(err, issuerErr)
	}
	if err != nil {
		return nil, err
	}
	return list, l.markUnreachable(list)
}

// NewToken creates a join token without an issuer. The request must name a role.
func (l *Leader) NewToken(ctx context.Context, o TokenRequest) (TokenView, error) {
	return l.addToken(ctx, o, l.mesh.TokenWith(identity.NewSecret()))
}

func (l *Leader) addToken(ctx context.Context, o TokenRequest, token identity.Token) (TokenView, error) {
	if !registry.ValidRole(o.Role) {
		return TokenView{}, fmt.Errorf("%w: role: %q must be any, voter, worker or gateway", feature.ErrRefused, o.Role)
	}
	assignment, err := newAssignment(o.Pool, o.Labels)
	if err := cmp.Or(checkTokenTTL(o.TTL), err, l.CheckNewLabelKeys(o.Labels, "")); err != nil {
		return TokenView{}, err
	}
	if o.RemoveAfter != 0 {
		if err := checkTemporary(o); err != nil {
			return TokenView{}, err
		}
		assignment.RemoveAfter = &o.RemoveAfter
	}
	hash, now := identity.HashSecret(token.Secret), time.Now()
	t := &registry.Token{
		Id: new(registry.TokenID(hash)), SecretHash: hash, Role: new(o.Role), Created: new(now.UnixNano()),
	}
	if o.Uses > 0 {
		t.Uses = new(o.Uses)
	}
	if o.TTL > 0 {
		t.Expires = new(now.Add(time.Duration(o.TTL * float64(time.Second))).UnixNano())
	}
	if proto.Size(assignment) > 0 {
		t.Assignment = assignment
	}
	op := &registry.Op{Op: &registry.Op_AddToken{AddToken: &registry.AddToken{Token: t}}}
	if err := l.terms.Current().Commit(ctx, op); err != nil {
		return TokenView{}, err
	}
	if err := l.recordAddresses(ctx, token); err != nil {
		return TokenView{}, err
	}
	l.log.Info("token made", "token", t.GetId(), "role", o.Role, "uses", o.Uses, "ttl", o.TTL)
	v := tokenView(t)
	v.Token = token.String()
	return v, nil
}

func (l *Leader) revokeToken(ctx context.Context, id string) error {
	err := l.terms.Current().Commit(ctx, &registry.Op{Op: &registry.Op_RevokeToken{RevokeToken: &registry.RevokeToken{Id: &id}}})
	if err == nil {
		l.log.Info("token revoked", "token", id)
	}
	return err
}
