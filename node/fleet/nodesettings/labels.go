package nodesettings

import (
	"fmt"
	"net/http"
	"slices"

	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/fleet/selector"
)

// selectedChange is the body of PATCH /muster/v1/members.
type selectedChange struct {
	Selector *selector.Selector `json:"selector"`
	apitypes.AssignmentChange
}

// serveAssign changes the pool and the trusted labels of the members that a selector matches.
func (f *Feature) serveAssign(r *http.Request, change selectedChange) (any, error) {
	members := f.members()
	selected, err := selectMembers(members, change.Selector)
	if err != nil {
		return nil, err
	}
	if change.Pool != "" {
		feature.ReportChanged(r.Context(), "pool="+change.Pool)
	}
	feature.ReportChanged(r.Context(), change.LabelChanges()...)
	// The record has a limited size, and the UI selects by peer ID. So the changes come first, and then the names.
	if len(change.Selector.Nodes) == 0 {
		feature.ReportChanged(r.Context(), change.Selector.String())
	}
	for _, m := range members {
		if selected[m.Peer] {
			feature.ReportChanged(r.Context(), "member="+m.Name)
		}
	}
	return f.cfg.AssignMembers(r.Context(), selected, change.AssignmentChange)
}

// selectMembers returns the peer IDs of the members that s matches. There must be one, and each named node must exist.
func selectMembers(members []selector.Node, s *selector.Selector) (map[string]bool, error) {
	if s == nil {
		return nil, fmt.Errorf("%w: selector: the field is required; {} selects all members", feature.ErrRefused)
	}
	if err := s.Validate(); err != nil {
		return nil, fmt.Errorf("%w: selector: %w", feature.ErrRefused, err)
	}
	selected, unknown := map[string]bool{}, slices.Clone(s.Nodes)
	for _, m := range members {
		if unknown = slices.DeleteFunc(unknown, m.IsCalled); s.Matches(m) {
			selected[m.Peer] = true
		}
	}
	if len(unknown) > 0 {
		s, selected = &selector.Selector{Nodes: unknown}, nil
	}
	if len(selected) == 0 {
		return nil, fmt.Errorf("%w: no member matches %s: see `muster node list`", feature.ErrRefused, s)
	}
	return selected, nil
}
