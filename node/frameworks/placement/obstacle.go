package placement

import (
	"fmt"
	"slices"

	"muster/node/frameworks/definition"
	"muster/offers/extension/pool"
	"muster/offers/tenant"
)

// Obstacle is a reason for a wait that lasts even if all other work ends, and all nodes return to service.
type Obstacle struct {
	Kind   ObstacleKind `json:"kind"`
	Cause  string       `json:"cause"`
	Remedy string       `json:"remedy"`
	// AwaitsNodes means that the work may run on temporary nodes, so an autoscaler may add a suitable one.
	AwaitsNodes bool `json:"awaitsNodes,omitempty"`
}

// ObstacleKind tells what has to change to remove an Obstacle.
type ObstacleKind string

// The kinds of obstacles.
const (
	ObstacleSize        ObstacleKind = "size"
	ObstacleQuota       ObstacleKind = "quota"
	ObstacleConstraints ObstacleKind = "constraints"
	ObstacleImage       ObstacleKind = "image"
)

// Final reports whether only a user can end the wait. o may be nil.
func (o *Obstacle) Final() bool { return o != nil && !o.AwaitsNodes }

// String returns the cause and the remedy.
func (o *Obstacle) String() string { return o.Cause + "; " + o.Remedy }

var nodeRemedies = map[ObstacleKind]string{
	ObstacleSize:        "request only what a node in `muster node list` has, or have an admin add a suitable node",
	ObstacleConstraints: "correct its constraints or pools, or have an admin add a matching node; see `muster node list`",
	ObstacleImage:       "use an image for the nodes' architecture, or have an admin add a node that can run this one",
}

// QuotaObstacle returns an obstacle if a cost exceeds the whole quota of a group, or else nil.
func QuotaObstacle(quotas tenant.Quotas, cost tenant.Amounts) *Obstacle {
	needed := cost.ByName()
	for n, name := range tenant.Resources {
		var one tenant.Amounts
		one[n] = cost[n]
		group, _ := quotas.Limiting(name)
		if group.CheckQuota(tenant.Amounts{}, one) == nil {
			continue
		}
		return &Obstacle{
			Kind: ObstacleQuota,
			Cause: fmt.Sprintf("the quota of group %s is too small: %s: it allows %.12g in total, but %.12g are needed",
				group.ID, name, group.Quota[name], needed[name]),
			Remedy: "lower its requests, limits or number of tasks, or have an admin raise the quota that " +
				"`muster group show " + group.ID + "` prints",
		}
	}
	return nil
}

// QuotaShortage returns why the unused part of a quota does not cover a cost now, or "".
func (p Policy) QuotaShortage(path string, cost tenant.Amounts) string {
	if err := p.Ledger.Check(p.QuotasOf(path), cost); err != nil {
		return err.Error()
	}
	return ""
}

// NodeObstacle returns an obstacle if w.Tasks tasks cannot run on the machines at once, even if those are idle. It
// returns nil if they may, or if there are no machines.
func NodeObstacle(w Waiting, machines []Machine) *Obstacle {
	request := idleRequest(w)
	byKind := map[ObstacleKind][]Refusal{}
	capacity := 0
	for _, m := range machines {
		kind, why := m.obstacle(request, w.Images)
		if why != "" {
			byKind[kind] = append(byKind[kind], Refusal{Agent: m.node.Agent, Host: m.node.Host, Text: why})
			continue
		}
		capacity += m.maxTasks(request.App, w.Tasks)
		if capacity >= w.Tasks {
			return nil
		}
	}

	if capacity > 0 {
		return &Obstacle{
			Kind:   ObstacleSize,
			Cause:  fmt.Sprintf("even when they are idle, the suitable nodes fit only %d of its %d tasks", capacity, w.Tasks),
			Remedy: "run fewer or smaller tasks, or have an admin add nodes",
		}
	}
	// Name only the nodes that come closest.
	for _, kind := range []ObstacleKind{ObstacleSize, ObstacleImage, ObstacleConstraints} {
		if refusals := byKind[kind]; len(refusals) > 0 {
			return &Obstacle{Kind: kind, Cause: NoNodeEver + ListRefusals(refusals, nil), Remedy: nodeRemedies[kind]}
		}
	}
	return nil
}

// idleRequest returns the request for a first task.
func idleRequest(w Waiting) *Request {
	a := *w.App
	a.AcceptedResourceRoles = nil // the machines' resources do not show dynamic reservations
	return &Request{App: &a}
}

// obstacle returns why the idle machine cannot run a first task. The reason is "" if it can.
func (m Machine) obstacle(r *Request, images ImageSupport) (_ ObstacleKind, reason string) {
	if why := r.unmetConstraint(m.node); why != "" {
		return ObstacleConstraints, why
	}
	if why := images.Mismatch(m.node); why != "" {
		return ObstacleImage, why
	}
	return ObstacleSize, m.sizeRefusal(r.App).Text
}

// runsOnePerNode reports whether two tasks of a definition can never share a node.
func runsOnePerNode(a *definition.App) bool {
	isUnique := func(c definition.Constraint) bool { return c[1] == "UNIQUE" }
	return len(FixedHostPorts(a)) > 0 || slices.ContainsFunc(a.Constraints, isUnique)
}

// maxTasks returns an upper bound, of at most limit, for a definition's tasks on a machine that can run one.
func (m Machine) maxTasks(a *definition.App, limit int) int {
	if runsOnePerNode(a) {
		return 1
	}
	for _, n := range needs(a, false) {
		if n.milli > 0 {
			limit = min(limit, int(m.all.Scalar(n.name)/n.milli))
		}
	}
	return limit
}

// MayGetNodes reports whether an autoscaler may add a node for a definition.
func (p Policy) MayGetNodes(a *definition.App) bool {
	if storesDataOnNode(a) {
		return false
	}
	if len(a.Pools) == 0 {
		return p.IsTemporaryPool(pool.Default)
	}
	return slices.ContainsFunc(a.Pools, p.IsTemporaryPool)
}
