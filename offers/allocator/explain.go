package allocator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/offers/constraints"
	"muster/offers/resource"
)

// Explanation lists the reasons why a framework is not offered more resources for a role, and the agents to which each
// reason applies.
type Explanation struct {
	AwaitedAgents int // number of agents that must re-register before any offers are made
	Findings      []Finding
	Holders       []Holder // the frameworks that hold the unavailable resources, largest share first
}

// Finding summarizes the agents whose resources are not offered to the framework for the same reason.
type Finding struct {
	Reason    Reason
	Detail    string
	Agents    int
	ExpiresIn time.Duration // time until the first of the agents can be offered again; 0 if the reason does not expire
	Examples  []string      // IDs of a few of the agents
}

// Holder is a framework that is offered or uses resources under a role.
type Holder struct {
	Framework, Role string
	Agents          int
	Resources       resource.Quantities
}

const (
	fewExamples = 3
	fewHolders  = 5
)

// cause is the key by which agents are grouped into findings.
type cause struct {
	reason    Reason
	condition *constraints.Condition // an offer constraint that the agent does not satisfy
	others    int                    // number of other constraint groups, which the agent does not satisfy either
	text      string
}

// Explain reports why a framework is not offered each agent's resources for a role. If agentID is set, only that agent
// is examined. Explain runs the same checks as Allocate, but does not change any allocation.
//
// The callback idle must return the reason why an agent is inactive. The second result is false if the framework is
// unknown or not subscribed to the role.
func (a *Allocator) Explain(now time.Time, frameworkID, roleName, agentID string, idle func(agent string) string) (Explanation, bool) {
	f := a.known(frameworkID)
	if f == nil {
		return Explanation{}, false
	}
	c := f.find(roleName)
	if c == nil || !c.subscribed {
		return Explanation{}, false
	}
	defer c.role.saveQuotaFlags()()
	e := explainer{
		Allocator: a, client: c, at: max(a.now, moment(now.Sub(a.origin))),
		findings: map[cause]*Finding{}, holders: map[*client]*Holder{},
	}
	agents := a.list
	if agentID != "" {
		agents = nil
		if ag := a.agents[agentID]; ag != nil {
			agents = []*agent{ag}
		}
	}
	for _, ag := range agents {
		kept := ag.withheld
		why, until := e.findCause(ag, idle)
		ag.withheld = kept
		e.addFinding(ag, why, until)
	}
	out := e.result()
	if a.awaiting() {
		out.AwaitedAgents = a.missingAgents()
	}
	return out, true
}

// saveQuotaFlags saves the quota.bound flags of role r and its ancestors, and returns a function that restores them.
// Explain needs this because applyQuota sets the flags as a side effect.
func (r *role) saveQuotaFlags() (restore func()) {
	var bound []bool
	for o := r; o.parent != nil; o = o.parent {
		bound = append(bound, o.quota.bound)
	}
	return func() {
		for i, o := 0, r; o.parent != nil; i, o = i+1, o.parent {
			o.quota.bound = bound[i]
		}
	}
}

// explainer holds the state of one Explain call.
type explainer struct {
	run
	client   *client
	at       moment
	findings map[cause]*Finding
	holders  map[*client]*Holder
	details  int // work spent on finding unsatisfied constraints
}

// findCause returns the reason why the agent is not offered to the client, and when that reason expires.
func (e *explainer) findCause(ag *agent, idle func(string) string) (cause, moment) {
	switch {
	case !e.client.framework.pools.Includes(ag.pool):
		return cause{reason: OtherPool, text: "pool " + ag.pool}, 0
	case !ag.active:
		return cause{reason: Inactive, text: idle(ag.id)}, 0
	case !e.client.selects(ag):
		return cause{reason: NotRequested, text: "it waits only for other agents"}, 0
	case ag.available.Empty():
		return cause{reason: FullyAllocated}, 0
	case e.client.framework.rationUsed:
		return cause{reason: OfferLimitReached}, 0
	case e.checks > e.maxChecks: // the budget for evaluating constraints is used up
		return cause{reason: OfferDue}, 0
	}
	e.beginAgent(ag)
	e.selectRole(e.client.role)
	v, why := e.evaluate(e.client)
	switch why {
	case Incompatible:
		return cause{reason: why, text: ag.incompatibility(e.client, &e.cfg)}, 0
	case BelowMinimum:
		return e.whyTooLittle(), 0
	case Filtered:
		return cause{reason: why, text: e.whyReduced()}, e.refusedUntil(v)
	case Constrained:
		groups := e.client.constraintSet.Groups
		if e.details += len(groups[0]) * constraints.PatternCost; e.details > e.maxChecks {
			return cause{reason: why}, 0
		}
		return cause{reason: why, condition: groups[0].FirstUnmet(ag.options.traits()), others: len(groups) - 1}, 0
	}
	return cause{reason: why}, 0
}

// whyTooLittle determines why the resources that can be offered to the client are below the minimum offer size.
func (e *explainer) whyTooLittle() cause {
	minimum := e.minimum(e.client)
	class := classOf(e.client.framework.caps)
	all := e.agent.available.AllocatableTo(e.client.role.name)
	readable := readableBy(all, class)
	switch {
	case all.Empty() && !e.agent.options.Total.AllocatableTo(e.client.role.name).Empty():
		return cause{reason: FullyAllocated}
	case all.Empty():
		return cause{reason: Reserved}
	case !enough(readable, minimum) && enough(all, minimum):
		return cause{reason: UnsupportedResources, text: missingCapabilities(class, all, minimum)}
	case !enough(readable, minimum):
		return cause{reason: BelowMinimum}
	}
	for r := e.client.role; r.parent != nil; r = r.parent {
		if limits := r.quota.limits; !limits.Empty() && !enough(readable.Chop(limits.Sub(r.quota.charged)), minimum) {
			return cause{reason: QuotaLimited, text: r.name}
		}
	}
	return cause{reason: HeldForGuarantees}
}

// whyReduced names the quota that makes the client's offer smaller than the agent's free resources, if there is one. A
// framework often declines an offer for that reason.
func (e *explainer) whyReduced() string {
	if b := e.client.framework.budget; b != nil && !b.Ordinary.Contains(chargeable(&e.agent.available)) {
		return fmt.Sprintf("the quota of its group leaves only %s", b.Ordinary)
	}
	if !e.cut {
		return ""
	}
	for r := e.client.role; r.parent != nil; r = r.parent {
		if left := r.quota.limits.Sub(r.quota.charged); !left.Contains(e.unreserved) {
			return fmt.Sprintf("the quota limit of role %s leaves only %s", r.name, left)
		}
	}
	return "the offer was reduced for the guarantees of other roles"
}

// missingCapabilities lists the capabilities that the framework would need in order to be offered enough of the agent's
// resources to reach the minimum offer size.
func missingCapabilities(class int, all resource.Set, minimum []resource.Quantities) string {
	var names []string
	for i, name := range []string{"SHARED_RESOURCES", "REVOCABLE_RESOURCES", "RESERVATION_REFINEMENT"} {
		if bit := 1 << i; class&bit == 0 {
			if enough(readableBy(all, class|bit), minimum) {
				return name
			}
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// refusedUntil returns the time until which the framework's offer filters block the given resources.
func (e *explainer) refusedUntil(v *view) moment {
	until := moment(0)
	for _, r := range v.refusals {
		if i, found := r.find(e.client.slot); found {
			until = max(until, r.members[i].until)
		}
	}
	return until
}

func (e *explainer) addFinding(ag *agent, why cause, until moment) {
	f := e.findings[why]
	if f == nil {
		f = &Finding{Reason: why.reason, Detail: why.detail()}
		e.findings[why] = f
	}
	f.Agents++
	if len(f.Examples) < fewExamples {
		f.Examples = append(f.Examples, ag.id)
	}
	if ends := time.Duration(until - e.at); until > 0 && (f.ExpiresIn == 0 || ends < f.ExpiresIn) {
		f.ExpiresIn = ends
	}
	if why.reason != FullyAllocated && why.reason != BelowMinimum {
		return
	}
	for i := range ag.holdings {
		c := ag.holdings[i].client
		h := e.holders[c]
		if h == nil {
			h = &Holder{Framework: c.framework.id, Role: c.role.name}
			e.holders[c] = h
		}
		h.Agents++
		h.Resources = h.Resources.Add(ag.holdings[i].set.Quantities())
	}
}

func (w cause) detail() string {
	switch {
	case w.condition != nil && w.others == 1:
		return fmt.Sprintf("unmet: %s, and 1 alternative", w.condition)
	case w.condition != nil && w.others > 1:
		return fmt.Sprintf("unmet: %s, and %d alternatives", w.condition, w.others)
	case w.condition != nil:
		return "unmet: " + w.condition.String()
	}
	return w.text
}

// result returns the explanation, with the most frequent findings and the largest holders first.
func (e *explainer) result() Explanation {
	var out Explanation
	for _, f := range e.findings {
		out.Findings = append(out.Findings, *f)
	}
	slices.SortFunc(out.Findings, func(x, y Finding) int {
		return cmp.Or(cmp.Compare(y.Agents, x.Agents), cmp.Compare(x.Reason, y.Reason), cmp.Compare(x.Detail, y.Detail))
	})
	for _, h := range e.holders {
		out.Holders = append(out.Holders, *h)
	}
	slices.SortFunc(out.Holders, func(x, y Holder) int {
		return cmp.Or(cmp.Compare(y.Resources.DominantShare(&e.shares), x.Resources.DominantShare(&e.shares)),
			cmp.Compare(x.Framework, y.Framework), cmp.Compare(x.Role, y.Role))
	})
	out.Holders = out.Holders[:min(len(out.Holders), fewHolders)]
	return out
}
