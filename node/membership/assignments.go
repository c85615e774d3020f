package membership

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/peers"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// serveAssign changes a member's pool and trusted labels.
func (l *Leader) serveAssign(r *http.Request, change apitypes.AssignmentChange) (any, error) {
	l.assigning.Lock()
	defer l.assigning.Unlock()
	term, members := l.terms.Current(), l.peers.Members()
	// A node chooses the name and the address that it publishes, so they must not select it.
	m, err := apitypes.ResolveNode(members, l.verifiedIdentifiers, r.PathValue("peer"))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", feature.ErrRefused, err)
	}
	op, err := changeAssignment(&m, change)
	if err == nil && !change.Force {
		err = l.CheckNewLabelKeys(m.Labels, m.Peer)
	}
	if err != nil {
		return nil, err
	}
	feature.ReportChanged(r.Context(), m.Name)
	if change.Pool != "" {
		feature.ReportChanged(r.Context(), "pool="+m.Pool)
	}
	feature.ReportChanged(r.Context(), change.LabelChanges()...)
	if err := term.Commit(r.Context(), op); err != nil {
		return nil, err
	}
	l.log.Info("member assigned", "peer", m.Peer, "name", m.Name, "pool", m.Pool, "labels", m.Labels)
	return m, nil
}

// changeAssignment applies a change to m, and returns the operation that stores it.
func changeAssignment(m *peers.MemberInfo, change apitypes.AssignmentChange) (*registry.Op, error) {
	for _, label := range change.RemoveLabels {
		if key, _, hasValue := strings.Cut(label, "="); hasValue {
			return nil, fmt.Errorf("%w: cannot remove the label %.80q: give only its key, %.80q",
				feature.ErrRefused, label, key)
		}
	}
	m.Pool, m.Labels = change.Apply(m.Pool, m.Labels)
	assignment, err := newAssignment(m.Pool, m.Labels)
	assign := &registry.AssignMember{PeerId: &m.Peer, Assignment: assignment}
	return &registry.Op{Op: &registry.Op_AssignMember{AssignMember: assign}}, err
}

// verifiedIdentifiers returns a member's identifiers, without those that a confined member publishes itself.
func (l *Leader) verifiedIdentifiers(m peers.MemberInfo) apitypes.NodeIdentifiers {
	l.terms.Read(func(s *registry.State) {
		if s.Secured() && !registry.MayVote(m.Role) {
			m.Name, m.Hostname, m.Address = s.MemberName(m.Peer), s.Agent(m.AgentID).GetInfo().GetHostname(), ""
		}
	})
	return m.Identifiers()
}

func newAssignment(name string, labels map[string]string) (*registry.Assignment, error) {
	if err := pool.ValidateAssignment(name, labels); err != nil {
		return nil, fmt.Errorf("%w: %w", feature.ErrRefused, err)
	}
	a := &registry.Assignment{Labels: labels}
	if name != "" && name != pool.Default {
		a.Pool = &name
	}
	return a, nil
}

// CheckNewLabelKeys rejects the first use of a key that other workers report as an attribute. In a secured cluster they
// would lose the attribute, and with it the instances of global services that select it.
func (l *Leader) CheckNewLabelKeys(labels map[string]string, except string) (err error) {
	l.terms.Read(func(s *registry.State) {
		for _, key := range slices.Sorted(maps.Keys(labels)) {
			if s.IsTrustedLabel(key) {
				continue
			}
			for _, a := range s.Agents() {
				peer := a.GetPeerId()
				if peer != except && !registry.MayVote(s.Member(peer).GetRole()) && reportsKey(a.GetInfo(), key) {
					err = fmt.Errorf("%w: label %q: the worker %s reports this key itself, which a secured cluster "+
						"would ignore from now on: choose another key, or label each such worker with "+
						"`muster node set --force`", feature.ErrRefused, key, s.MemberName(peer))
					return
				}
			}
		}
	})
	return err
}

func reportsKey(info *mesos.AgentInfo, key string) bool {
	return key == pool.ZoneLabel && info.GetDomain() != nil ||
		slices.ContainsFunc(info.GetAttributes(), func(a *mesos.Attribute) bool { return a.GetName() == key })
}

// notifyAssignments passes the committed changes of members and label keys to the master.
func (l *Leader) notifyAssignments(op *registry.Op) {
	if op.GetAddToken().GetToken().GetAssignment() != nil {
		l.master.NotifyCommitted(op)
	} else if peer := cmp.Or(op.GetAdmitMember().GetPeerId(), op.GetAssignMember().GetPeerId()); peer != "" {
		l.notifyMember(peer)
	}
}

// notifyMember passes a member's current record to the master. Reading and sending are atomic, so an older record never
// follows a newer one.
func (l *Leader) notifyMember(peer string) {
	l.terms.Read(func(s *registry.State) {
		if m := s.Member(peer); m != nil {
			l.master.NotifyCommitted(&registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: m}})
		}
	})
}

// checkNameUnused rejects the name of a joining node if it is another member's hostname but not that member's name.
// The node would otherwise take over the hostname, because names have priority.
func checkNameUnused(s *registry.State, peer, name string) error {
	for _, a := range s.AgentsWithHostname(name) {
		other := s.Member(a.GetPeerId())
		if other != nil && other.GetPeerId() != peer && !strings.EqualFold(other.GetName(), name) {
			return fmt.Errorf("the name %q is the hostname of the member %s: join with another --name, or first run "+
				"`muster node rm %[2]s`", name, other.GetName())
		}
	}
	return nil
}
