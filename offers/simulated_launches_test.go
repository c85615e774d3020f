package offers

import (
	"fmt"

	"muster/offers/core/cluster"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

// accept makes a framework convert part of an offer and launch tasks on the rest. Some of the tasks are invalid.
func (s *simulation) accept(f *simFramework, o *mesos.Offer) {
	ops, left := s.convert(o)
	launch := &mesos.Offer_Operation_Launch{}
	for range 1 + s.r.IntN(3) {
		s.tasks++
		used := s.pickResources(left)
		t := &mesos.TaskInfo{Name: new("n"), TaskId: cluster.TaskID(fmt.Sprintf("t%d", s.tasks)), AgentId: o.GetAgentId(),
			Resources: used.Proto(), Command: &mesos.CommandInfo{Value: new("true")}}
		if s.r.IntN(8) == 0 {
			s.makeInvalid(t)
		} else if used.Empty() {
			s.tasks-- // it is never submitted
			continue
		} else {
			left = left.Sub(used)
		}
		launch.TaskInfos = append(launch.TaskInfos, t)
	}
	call := s.callOf(f, &scheduler.Call{Type: scheduler.Call_ACCEPT.Enum(), Accept: &scheduler.Call_Accept{OfferIds: []*mesos.OfferID{o.GetId()},
		Operations: append(ops, &mesos.Offer_Operation{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: launch}),
		Filters:    &mesos.Filters{RefuseSeconds: new(float64(s.r.IntN(4)))}}})
	f.calling[s.calls] = launch.TaskInfos
	s.w.do(call)
}

// makeInvalid changes a task so that it cannot be launched.
func (s *simulation) makeInvalid(t *mesos.TaskInfo) {
	switch s.r.IntN(4) {
	case 0:
		t.Resources = s.set("cpus:1000").Proto()
	case 1:
		t.Resources = nil
	case 2:
		t.AgentId = cluster.AgentID("elsewhere")
	case 3:
		t.Command = nil
	}
}

// pickResources returns a random subset of the remaining offered resources for a task. It may include reserved and
// revocable resources and volumes.
func (s *simulation) pickResources(left resource.Set) resource.Set {
	revocable, seen := map[string]bool{}, map[string]bool{}
	used := resource.Set{}
	for _, r := range left.Proto() {
		name := r.GetName()
		if s.r.IntN(4) == 0 || seen[name] && revocable[name] != (r.Revocable != nil) {
			continue // a task cannot mix revocable and non-revocable resources of one name
		}
		seen[name], revocable[name] = true, r.Revocable != nil
		switch {
		case r.GetType() == mesos.Value_RANGES:
			port := r.GetRanges().GetRange()[0].GetBegin()
			r.Ranges = &mesos.Value_Ranges{Range: []*mesos.Value_Range{{Begin: &port, End: &port}}}
		case r.GetDisk().GetPersistence() == nil:
			most := map[string]float64{"cpus": 1, "mem": 200, "disk": 2, "gpus": 1}[name]
			r.Scalar = &mesos.Value_Scalar{Value: new(min(most, r.GetScalar().GetValue()))}
		}
		used = used.Add(resource.Of(r))
	}
	return used
}

// convert generates a random sequence of operations on an offer. Some of the operations request feedback. It also
// returns the resources that remain after the operations.
func (s *simulation) convert(o *mesos.Offer) (ops []*mesos.Offer_Operation, left resource.Set) {
	left = resource.Of(o.GetResources()...)
	if s.resting {
		return nil, left
	}
	for range s.r.IntN(4) {
		op := s.conversion(left.Proto(), o.GetAllocationInfo().GetRole())
		if op == nil {
			continue
		}
		if s.r.IntN(2) == 0 {
			s.operations++
			op.Id = &mesos.OperationID{Value: new(fmt.Sprint("o", s.operations))}
		}
		ops = append(ops, op)
		conversions, err := resource.Convert(op)
		if err != nil {
			s.t.Fatalf("%v: %v", op, err)
		}
		if after, no := left.Apply(conversions...); no == nil {
			left = after
		}
		if op.GrowVolume != nil || op.ShrinkVolume != nil { // a resized volume cannot be used in the same call
			left = left.Sub(conversions[0].Converted)
		}
	}
	return ops, left
}
