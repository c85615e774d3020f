package offers

import (
	"slices"

	"time"

	"muster/offers/core/cluster"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/resource"
)

// checkSharing removes all tasks, reservations, volumes, quotas and offer preferences. It then checks that all
// resources are offered, that a guarantee is met, and that the weighted shares are fair.
func (s *simulation) checkSharing() {
	s.sharing = true
	for i, f := range s.frameworks {
		f.roles, f.wants, f.lacks = [][]string{{"a"}, {"b"}, {"a/b", "b"}}[i], 0, mesos.FrameworkInfo_Capability_UNKNOWN
		s.w.do(s.callOf(f, f.updateFramework()))
		s.w.do(s.callOf(f, &scheduler.Call{Type: scheduler.Call_REQUEST.Enum(), Request: &scheduler.Call_Request{}}))
	}
	s.setQuota(idleRole, nil)
	// Start with child roles, because a quota cannot be removed while a child has a guarantee.
	for _, role := range slices.Backward(simRoles) {
		s.setQuota(role, nil)
	}
	if left := s.w.core.Registry.Quotas(); len(left) > 0 {
		s.t.Fatalf("quotas remain after cleanup: %v", left)
	}
	for range 60 {
		s.connect()
		for _, a := range s.agents {
			s.undo(a)
		}
		s.work()
		s.w.advance(5 * time.Second)
	}
	for _, a := range s.agents {
		if want := s.set(a.machine.resources); !s.w.core.Agents[a.id].Capacity().Equal(want) || len(a.tasks) > 0 {
			s.t.Fatalf("agent %s has %s and %d tasks after cleanup, want %s", a.id, s.w.core.Agents[a.id].Capacity(), len(a.tasks), want)
		}
	}
	for _, f := range s.frameworks {
		s.w.do(s.callOf(f, &scheduler.Call{Type: scheduler.Call_REVIVE.Enum(), Revive: &scheduler.Call_Revive{}}))
	}
	s.setQuota("b", map[string]*mesos.Value_Scalar{"cpus": {Value: proto.Float64(5)}})
	s.reoffer()
	if got := s.charged("b", "cpus"); got < 5*resource.Milli {
		s.t.Errorf("role b is guaranteed 5 CPUs but has %d millicores", got)
	}
	s.setQuota("b", nil)
	weights := s.reoffer()
	for _, a := range s.w.core.Agents {
		if !a.Offered.Unallocate().Equal(a.Total) {
			s.t.Errorf("agent %s has %s, but only %s is offered; want everything offered", a.ID, a.Total, a.Offered)
		}
	}
	s.checkFair(weights)
}

// undo resets an agent as far as currently possible. It terminates the agent's tasks, and removes its revocable
// resources, volumes and dynamic reservations.
func (s *simulation) undo(a *simAgent) {
	for _, key := range cluster.SortedKeys(a.tasks) {
		s.setTaskState(a, a.tasks[key], mesos.TaskState_TASK_FINISHED)
	}
	if !a.registered {
		return
	}
	if a.revocable = (resource.Set{}); !s.w.core.Agents[a.id].Revocable.Empty() {
		s.w.do(FromAgent{a.link, &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Oversubscribed{Oversubscribed: &protocol.Oversubscribed{}}}})
	}
	for _, r := range a.total.Proto() {
		list := []*mesos.Resource{r}
		stack := r.GetReservations()
		switch {
		case r.GetDisk().GetPersistence() != nil:
			s.operate(operatorCall(cluster.AgentID(a.id), &mesos.Offer_Operation{Type: mesos.Offer_Operation_DESTROY.Enum(),
				Destroy: &mesos.Offer_Operation_Destroy{Volumes: list}}))
		case len(stack) > 0 && stack[len(stack)-1].GetType() == mesos.Resource_ReservationInfo_DYNAMIC:
			s.operate(operatorCall(cluster.AgentID(a.id), &mesos.Offer_Operation{Type: mesos.Offer_Operation_UNRESERVE.Enum(),
				Unreserve: &mesos.Offer_Operation_Unreserve{Resources: list}}))
		}
	}
}

func (s *simulation) setQuota(role string, guarantees map[string]*mesos.Value_Scalar) {
	s.operate(&master.Call{Type: master.Call_UPDATE_QUOTA.Enum(), UpdateQuota: &master.Call_UpdateQuota{
		Force: new(true), QuotaConfigs: []*quota.QuotaConfig{{Role: &role, Guarantees: guarantees}}}})
}

// reoffer sets random weights, which causes all offers to be rescinded and made again.
func (s *simulation) reoffer() (weights map[string]float64) {
	weights = map[string]float64{}
	call := &master.Call_UpdateWeights{}
	for _, role := range simRoles {
		w := 1 + s.r.Float64()*3
		weights[role] = w
		call.WeightInfos = append(call.WeightInfos, &mesos.WeightInfo{Role: &role, Weight: &w})
	}
	s.operate(&master.Call{Type: master.Call_UPDATE_WEIGHTS.Enum(), UpdateWeights: call})
	s.w.advance(2 * time.Second)
	return weights
}

// checkFair checks DRF fairness at every level of the role tree. Before a role or framework was offered its last agent,
// its weighted share must not have exceeded the share of any sibling.
func (s *simulation) checkFair(weights map[string]float64) {
	under := func(role string) func(*cluster.Offer) bool {
		return func(o *cluster.Offer) bool { return o.Role == role }
	}
	below := func(role string) func(*cluster.Offer) bool {
		return func(o *cluster.Offer) bool { return o.Role == role || resource.IsBelow(o.Role, role) }
	}
	of := func(f *simFramework) func(*cluster.Offer) bool {
		return func(o *cluster.Offer) bool { return o.Role == "b" && o.Framework.ID == f.id }
	}
	s.fair(below("a"), below("b"), weights["a"], weights["b"])
	s.fair(under("a"), under("a/b"), 1, weights["a/b"])
	s.fair(of(s.frameworks[1]), of(s.frameworks[2]), 1, 1)
}

// fair checks that neither of two competing roles or frameworks exceeds the other's share by more than DRF allows.
func (s *simulation) fair(x, y func(*cluster.Offer) bool, xWeight, yWeight float64) {
	xAll, xBefore := s.shares(x)
	yAll, yBefore := s.shares(y)
	if xBefore/xWeight > yAll/yWeight+1e-9 || yBefore/yWeight > xAll/xWeight+1e-9 {
		s.t.Errorf("unfair shares %g and %g (at least %g and %g before the last offer) with weights %g and %g", xAll, yAll, xBefore, yBefore, xWeight, yWeight)
	}
}

// shares returns two values for a role or framework. The first is the dominant share of the resources that it is
// offered. The second is a lower bound on its share before it received the last offer for which others competed.
func (s *simulation) shares(matches func(*cluster.Offer) bool) (all, before float64) {
	total, sum, last := resource.Quantities{}, resource.Quantities{}, 0.0
	for _, a := range s.w.core.Agents {
		total = total.Add(a.Total.Quantities())
	}
	reserved := resource.Quantities{} // reserved resources are excluded from the competition
	for _, o := range s.w.core.Offers {
		if matches(o) {
			q := o.Resources.Quantities()
			sum, reserved = sum.Add(q), reserved.Add(o.Resources.Reserved().Quantities())
			last = max(last, q.DominantShare(&total))
		}
	}
	all = sum.DominantShare(&total)
	return all, max(0, all-last-reserved.DominantShare(&total))
}
