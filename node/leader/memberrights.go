package leader

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"muster/offers/acl"
	"muster/offers/registry"
)

// What other members may have of the node that leads. The mesh proves who a member is,
// the registry says what it may be. What it says of an operator is worth no more than
// the member is, unless the operator's credentials come along.

var (
	errNoMember = errors.New("it is no member of the cluster any more")
	// errClearance: the member that passed an order on may not have it carried out.
	errClearance = errors.New("not by way of this node")
)

// Registered is a member as the registry has it, nil if it is none or no more.
func (l *Leader) Registered(peer string) (m *registry.AdmitMember) {
	l.quorum.Read(func(s *registry.State) { m = s.Member(peer) })
	return m
}

// IsMember says why a peer is none. A certificate alone says that it once was.
func (l *Leader) IsMember(peer string) error {
	if l.Registered(peer) == nil {
		return errNoMember
	}
	return nil
}

// RunsTasks says why a peer's agent may not register.
func (l *Leader) RunsTasks(peer string) error {
	m := l.Registered(peer)
	if m == nil {
		return errNoMember
	}
	if !registry.RunsTasks(m.GetRole()) {
		return fmt.Errorf("its membership does not let it run tasks: its role is %s", m.GetRole())
	}
	return nil
}

type askerKey struct{}

// FromMembers notes who asks: the other end of the stream, as the mesh has proven it. A large body may take
// minutes on a thin line, and needs no deadline: a member that falls silent loses its connection.
func FromMembers(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rc := http.NewResponseController(w)
		_, _ = rc.SetReadDeadline(time.Time{}), rc.SetWriteDeadline(time.Time{}) // these fail where reading and writing do
		h.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), askerKey{}, r.RemoteAddr)))
	})
}

// Asker is the member that an order came from, "" if it was given at this node.
func Asker(ctx context.Context) string {
	peer, _ := ctx.Value(askerKey{}).(string)
	return peer
}

// clearance says for whom an order is carried out that comes by way of a member which may not
// vote. One that may vote has all done: it can get the authority's key anyhow.
type clearance int

const (
	votersOnly   clearance = iota // for nobody: such a member reads what passes
	everyMember                   // for that member itself
	operatorOnly                  // for an operator, who shows credentials that the leader knows
)

// cleared says why an order may not be carried out for who asks. Any member may leave.
func (l *Leader) cleared(o order, r *http.Request) error {
	peer := Asker(r.Context())
	m := l.Registered(peer)
	switch {
	case peer == "":
		return nil
	case m == nil:
		return fmt.Errorf("%w: %w", errClearance, errNoMember)
	case o.may == everyMember, registry.MayVote(m.GetRole()), r.PathValue("peer") == peer:
		return nil
	case o.may == votersOnly, l.auth == nil:
		return fmt.Errorf("%w: its role is %s: ask a node that may vote", errClearance, m.GetRole())
	}
	who, err := l.auth.Authenticate(r)
	if err != nil {
		return fmt.Errorf("%w: its role is %s: the leader wants credentials that it knows, or ask a node that may vote", errClearance, m.GetRole())
	}
	if err := l.acls.Authorize(who, acl.ManageCluster); err != nil {
		return fmt.Errorf("%w: %w", errClearance, err)
	}
	l.log.Info("order by way of a member that may not vote", "order", r.Pattern, "principal", who, "name", m.GetName())
	return nil
}

// trusts tells whether an order was given at this node, or came by way of a member that may vote.
func (l *Leader) trusts(r *http.Request) bool {
	peer := Asker(r.Context())
	return peer == "" || registry.MayVote(l.Registered(peer).GetRole())
}
