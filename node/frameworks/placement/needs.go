package placement

import (
	"math/bits"
	"slices"
	"sort"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/runner/driver"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

const (
	// needsDelay is the time from an event to the next report. Most tasks start sooner, and are never reported.
	needsDelay = 250 * time.Millisecond
	// checkCost is added to that delay for each agent that the last report has compared with a definition.
	checkCost = 20 * time.Microsecond

	// Tasks beyond these limits get only the offers that no reported task wants.
	maxNeeds, maxNeedsPerQueue, maxListedAgents = 200, 3, 10_000
	maxBacklog                                  = 64
)

type reportedNeed = scheduler.Call_Request_Need

// Waiting describes the tasks that a service or run needs to start next.
type Waiting struct {
	Path    string // of the service or job
	App     *definition.App
	Images  ImageSupport
	Tasks   int             // the number that must start together
	Backlog int             // the number of all that wait
	Request func() *Request // returns the placement request, which is needed only for constraints
}

// Needs reports a scheduler's waiting tasks to the allocator, which then makes offers to their groups in fair order,
// and holds agents for them. The zero value has reported nothing.
type Needs struct {
	reported []*reportedNeed
	sentAt   time.Time
	stale    bool      // the allocator may have another list
	due      time.Time // zero if no report is scheduled
	checks   int
	nodes    map[*mesos.AgentInfo]*Node
}

// Handle notes the events which show that the allocator has lost or missed a report.
func (n *Needs) Handle(e *scheduler.Event) {
	if e.GetType() == scheduler.Event_SUBSCRIBED {
		n.reported = nil
	}
	for _, o := range e.GetOffers().GetOffers() {
		n.stale = n.stale || o.Group != nil && len(n.reported) == 0
	}
}

// Deadline returns when Update must be called next, or the zero time.
func (n *Needs) Deadline() time.Time { return n.due }

// Update must be called after each input. It schedules a report if anything waits, and sends one that is due. list
// returns the waiting tasks, most urgent first.
func (n *Needs) Update(now time.Time, d *driver.Driver, p Policy, anyWaits bool, list func() []Waiting) {
	delay := needsDelay + time.Duration(n.checks)*checkCost
	if n.due.IsZero() {
		if (anyWaits || n.stale || len(n.reported) > 0) && d.Subscribed() {
			n.due = now.Add(delay)
		}
		return
	}
	if left := n.due.Sub(now); left > 0 && left <= delay { // otherwise it is due, or the clock was set back
		return
	}
	n.due = time.Time{}
	needs := n.describe(p, list())
	same := slices.EqualFunc(needs, n.reported, func(x, y *reportedNeed) bool { return proto.Equal(x, y) })
	repeat := n.stale || len(needs) > 0 && now.Sub(n.sentAt).Abs() >= driver.RetryInterval
	if d.Subscribed() && (!same || repeat) {
		n.reported, n.sentAt, n.stale = needs, now, false
		d.Call(&scheduler.Call{Type: scheduler.Call_REQUEST.Enum(), Request: &scheduler.Call_Request{Needs: needs}})
	}
}

// describe returns the needs for the first few sizes of each group's tasks. It omits the tasks that free resources would
// not help.
func (n *Needs) describe(p Policy, all []Waiting) (needs []*reportedNeed) {
	if n.checks = 0; len(all) == 0 {
		n.nodes = nil
		return nil
	}
	type queue struct{ role, group string }
	tenants, nodes, byQueue := p.Directory(), n.admittedNodes(p), map[queue][]*reportedNeed{}
	queues, tried, backlog := make([]queue, len(all)), map[queue]int{}, map[*reportedNeed]int{}
	for i, w := range all {
		queues[i] = queue{w.App.Role, tenants.QueueOf(w.Path, w.App.Role)}
		tried[queues[i]] = 0
	}
	// Divide the limit, or one group's long queue would keep the others from being reported.
	left, perQueue := maxNeeds, max(maxNeeds/len(tried), 1)
	rollouts := map[queue]int{}
	for i, w := range all {
		q := queues[i]
		// Each description visits all nodes, and a few rollouts already fill the queue's backlog.
		isRollout := w.Backlog >= maxBacklog
		if isRollout && rollouts[q] == maxNeedsPerQueue {
			continue
		}
		if len(byQueue[q]) == maxNeedsPerQueue || left == 0 || tried[q] == perQueue || !p.lacksOnlyResources(w) {
			continue
		}
		need := newNeed(w, q.group, nodes)
		n.checks, left, tried[q] = n.checks+len(nodes), left-1, tried[q]+1
		if need == nil {
			continue
		}
		if isRollout {
			rollouts[q]++
		}
		if at := slices.IndexFunc(byQueue[q], equalTo(need)); at >= 0 {
			need = byQueue[q][at]
		} else {
			needs, byQueue[q] = append(needs, need), append(byQueue[q], need)
		}
		backlog[need] += p.backlogWithinQuota(w)
	}
	for _, need := range needs {
		// Round down to a power of two, so that most launches do not change the report.
		need.Backlog = new(int32(1) << (bits.Len(uint(min(max(backlog[need], 1), maxBacklog))) - 1))
		need.AgentIds = need.AgentIds[:min(len(need.AgentIds), maxListedAgents/len(needs))]
	}
	return needs
}

func equalTo(need *reportedNeed) func(*reportedNeed) bool {
	return func(other *reportedNeed) bool { return proto.Equal(need, other) }
}

// lacksOnlyResources reports whether waiting tasks could use freed resources, and their group's quota allows them.
func (p Policy) lacksOnlyResources(w Waiting) bool {
	accepted := w.App.AcceptedResourceRoles
	if w.App.Revocable || !w.App.IsResident() && len(accepted) > 0 && !slices.Contains(accepted, "*") {
		return false
	}
	quotas := p.QuotasOf(w.Path)
	return p.CheckRole(w.App.Role) == nil && checkBounded(quotas, w.App) == nil &&
		p.Ledger.Check(quotas, QuotaCost(w.App).Times(w.Tasks)) == nil
}

func (p Policy) backlogWithinQuota(w Waiting) int {
	quotas, cost := p.QuotasOf(w.Path), QuotaCost(w.App)
	return sort.Search(w.Backlog, func(n int) bool { return p.Ledger.Check(quotas, cost.Times(n+1)) != nil })
}

// newNeed returns nil if the tasks request nothing, or if none of the nodes suits them.
func newNeed(w Waiting, group string, nodes []*Node) *reportedNeed {
	need := &reportedNeed{Role: &w.App.Role, Group: &group, Tasks: new(int32(w.Tasks))}
	for _, amount := range needs(w.App, true) {
		if amount.milli > 0 {
			scalar := &mesos.Resource{Name: &amount.name, Type: mesos.Value_SCALAR.Enum()}
			need.Resources = append(need.Resources, withAmount(scalar, amount.milli))
		}
	}
	request := &Request{App: w.App}
	if len(w.App.Constraints) > 0 {
		request = w.Request()
		need.OnePerAgent = new(slices.ContainsFunc(w.App.Constraints, func(c definition.Constraint) bool { return c[1] == "UNIQUE" }))
	}
	for _, node := range nodes {
		if request.unmetConstraint(node) == "" && w.Images.Mismatch(node) == "" {
			need.AgentIds = append(need.AgentIds, node.Agent)
		}
	}
	switch {
	case len(need.Resources) == 0 || len(need.AgentIds) == 0:
		return nil
	case len(need.AgentIds) == len(nodes):
		need.AgentIds = nil
	}
	return need
}

// admittedNodes returns the nodes that may get tasks, sorted by agent ID.
func (n *Needs) admittedNodes(p Policy) (nodes []*Node) {
	known := n.nodes
	n.nodes = make(map[*mesos.AgentInfo]*Node, len(known))
	for _, a := range p.Agents() {
		if a.GetStatus() != registry.Agent_ADMITTED {
			continue
		}
		node := known[a.GetInfo()]
		if node == nil {
			node = NodeOf(a.GetInfo())
		}
		n.nodes[a.GetInfo()], nodes = node, append(nodes, node)
	}
	return nodes
}

// SplitByGroup divides offers by the group that they were made for, in the order of each group's first offer.
func SplitByGroup(offers []*mesos.Offer) (parts [][]*mesos.Offer) {
	index := map[string]int{}
	for _, o := range offers {
		at, seen := index[o.GetGroup()]
		if !seen {
			at, parts = len(parts), append(parts, nil)
			index[o.GetGroup()] = at
		}
		parts[at] = append(parts[at], o)
	}
	return parts
}
