package masterapi

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/offers/core/explain"
	"muster/offers/protocol"
)

// maxExplainedRequests limits the comparisons with all nodes that one explanation can cause.
const maxExplainedRequests = 16

// withNodeObstacles returns the explanation of one framework with the reason why no node can ever meet its requests, if
// there is one.
func (m *masterAPI) withNodeObstacles(ctx context.Context, e *protocol.Explanation) (*protocol.Explanation, error) {
	if len(e.GetFrameworks()) != 1 || m.cfg.NodeObstacle == nil {
		return e, nil
	}
	f := e.GetFrameworks()[0]
	if n := len(f.GetRequests()) * len(e.GetRoles()); n == 0 || n > maxExplainedRequests {
		return e, nil
	}
	v, err := snapshot(ctx, m.views)
	if err != nil {
		return nil, err
	}
	info := v.Framework(f.GetId()).GetFrameworkInfo()
	if info == nil { // the view may lag behind the leader, and the framework's pools are then unknown
		return e, nil
	}

	agents := slices.Clone(v.RecoveredAgents())
	for _, a := range v.Agents() {
		agents = append(agents, a.GetAgentInfo())
	}
	e = proto.CloneOf(e)
	for _, role := range e.GetRoles() {
		if cause := m.cfg.NodeObstacle(info, role.GetRole(), f.GetRequests(), agents); cause != "" {
			explain.BlockRequests(role, explain.RequestFitsNoNode, cause)
		}
	}
	return e, nil
}
