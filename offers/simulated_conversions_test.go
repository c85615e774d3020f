package offers

import (
	"bytes"
	"fmt"

	"muster/offers/core/cluster"

	"google.golang.org/protobuf/proto"

	"muster/offers/allocator"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/resource"
)

// simOperation is an operation that has finished or failed on a simulated agent.
type simOperation struct {
	msg    *mesos.Operation
	update *mesos.OperationStatus // status that the agent resends until it is acknowledged
}

// apply makes an agent apply an operation immediately. Some operations fail at random.
func (s *simulation) apply(a *simAgent, m *protocol.ApplyOperation) {
	key := string(m.GetOperationUuid())
	if a.operations[key] != nil {
		s.t.Fatalf("operation %x was sent to the agent twice", key)
	}
	state := mesos.OperationState_OPERATION_FAILED
	conversions, err := resource.Convert(m.GetInfo())
	if err != nil {
		s.t.Fatalf("failed to apply %v: %v", m.GetInfo(), err)
	}
	for i := range conversions {
		conversions[i] = conversions[i].Unallocate()
	}
	if total, no := a.total.Apply(conversions...); no != nil {
		if !a.failed {
			s.t.Fatalf("agent %s with resources %s received an operation that it cannot apply: %v", a.id, a.total, no)
		}
	} else if s.reliable || s.r.IntN(12) > 0 {
		a.total, state = total, mesos.OperationState_OPERATION_FINISHED
	}
	a.failed = a.failed || state == mesos.OperationState_OPERATION_FAILED
	status := &mesos.OperationStatus{OperationId: m.GetInfo().GetId(), State: state.Enum(), AgentId: cluster.AgentID(a.id), Uuid: &mesos.UUID{Value: s.uuid()}}
	a.operations[key] = &simOperation{update: status, msg: &mesos.Operation{
		FrameworkId: m.GetFrameworkId(), AgentId: cluster.AgentID(a.id), Info: m.GetInfo(), Uuid: &mesos.UUID{Value: m.GetOperationUuid()}, LatestStatus: status}}
}

func (s *simulation) uuid() []byte {
	b := make([]byte, 16)
	for i := range b {
		b[i] = byte(s.r.IntN(256))
	}
	return b
}

// acknowledged removes an operation whose terminal status has been acknowledged.
func (a *simAgent) acknowledged(m *protocol.AcknowledgeOperation) {
	if o := a.operations[string(m.GetOperationUuid())]; o != nil && bytes.Equal(o.update.GetUuid().GetValue(), m.GetStatusUuid()) {
		delete(a.operations, string(m.GetOperationUuid()))
	}
}

// drop reports OPERATION_DROPPED for the operations that an agent never received.
func (s *simulation) drop(a *simAgent, uuids [][]byte) {
	for _, u := range uuids {
		if a.operations[string(u)] == nil {
			s.later(a, &protocol.AgentToMaster{Message: &protocol.AgentToMaster_UpdateOperation{UpdateOperation: &protocol.UpdateOperation{
				OperationUuid: u, Status: &mesos.OperationStatus{State: mesos.OperationState_OPERATION_DROPPED.Enum()}}}})
		}
	}
}

func (s *simulation) later(a *simAgent, m *protocol.AgentToMaster) {
	s.w.later = append(s.w.later, FromAgent{a.link, m})
}

// sendOperationUpdates sends an agent's operation statuses, and occasionally changes its revocable resources.
func (s *simulation) sendOperationUpdates(a *simAgent) {
	for _, key := range cluster.SortedKeys(a.operations) {
		if o := a.operations[key]; o != nil && a.link != 0 && a.registered {
			s.w.do(FromAgent{a.link, &protocol.AgentToMaster{Message: &protocol.AgentToMaster_UpdateOperation{UpdateOperation: &protocol.UpdateOperation{
				OperationUuid: []byte(key), Status: o.update, LatestStatus: o.update}}}})
		}
	}
	if a.link != 0 && a.registered && !s.sharing && s.r.IntN(8) == 0 {
		a.revocable = s.set([]string{"", "cpus{REV}:1", "cpus{REV}:3"}[s.r.IntN(3)])
		a.highestEstimate = a.highestEstimate.Max(a.revocable.Quantities())
		s.w.do(FromAgent{a.link, &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Oversubscribed{
			Oversubscribed: &protocol.Oversubscribed{Total: a.revocable.Proto(), AcceptsIdleGuarantees: new(true)}}}})
	}
}

func (s *simulation) set(text string) resource.Set {
	r, err := resource.Parse(text)
	if err != nil {
		s.t.Fatal(err)
	}
	return r
}

// conversion returns a random operation on one of the given resources, or nil if no operation is applicable.
func (s *simulation) conversion(some []*mesos.Resource, role string) *mesos.Offer_Operation {
	if len(some) == 0 {
		return nil
	}
	r := proto.CloneOf(some[s.r.IntN(len(some))])
	if r.GetType() != mesos.Value_SCALAR || r.Revocable != nil {
		return nil
	}
	part := func() {
		if most := int(r.GetScalar().GetValue()); most > 1 {
			r.Scalar = &mesos.Value_Scalar{Value: new(float64(1 + s.r.IntN(most)))}
		}
	}
	list := []*mesos.Resource{r}
	dynamically := &mesos.Resource_ReservationInfo{Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: &role}
	switch persistent := r.GetDisk().GetPersistence() != nil; {
	case persistent && r.Shared == nil && s.r.IntN(3) == 0:
		if r.GetScalar().GetValue() < 2 {
			return nil
		}
		return &mesos.Offer_Operation{Type: mesos.Offer_Operation_SHRINK_VOLUME.Enum(),
			ShrinkVolume: &mesos.Offer_Operation_ShrinkVolume{Volume: r, Subtract: &mesos.Value_Scalar{Value: proto.Float64(1)}}}
	case persistent && r.Shared == nil && s.r.IntN(3) == 0:
		more := proto.CloneOf(r)
		more.Disk, more.Scalar = nil, &mesos.Value_Scalar{Value: proto.Float64(1)}
		return &mesos.Offer_Operation{Type: mesos.Offer_Operation_GROW_VOLUME.Enum(),
			GrowVolume: &mesos.Offer_Operation_GrowVolume{Volume: r, Addition: more}}
	case persistent:
		return &mesos.Offer_Operation{Type: mesos.Offer_Operation_DESTROY.Enum(), Destroy: &mesos.Offer_Operation_Destroy{Volumes: list}}
	case len(r.GetReservations()) == 0:
		part()
		r.Reservations = append(r.Reservations, dynamically)
		return &mesos.Offer_Operation{Type: mesos.Offer_Operation_RESERVE.Enum(), Reserve: &mesos.Offer_Operation_Reserve{Resources: list}}
	case r.GetName() == "disk" && s.r.IntN(2) == 0:
		part()
		s.volumes++
		r.Disk = &mesos.Resource_DiskInfo{Persistence: &mesos.Resource_DiskInfo_Persistence{Id: new(fmt.Sprint("v", s.volumes))},
			Volume: &mesos.Volume{ContainerPath: new("data"), Mode: mesos.Volume_RW.Enum()}}
		if s.r.IntN(3) == 0 {
			r.Shared = &mesos.Resource_SharedInfo{}
		}
		return &mesos.Offer_Operation{Type: mesos.Offer_Operation_CREATE.Enum(), Create: &mesos.Offer_Operation_Create{Volumes: list}}
	}
	part()
	return &mesos.Offer_Operation{Type: mesos.Offer_Operation_UNRESERVE.Enum(), Unreserve: &mesos.Offer_Operation_Unreserve{Resources: list}}
}

// changeResourcePolicy makes a random operator call that converts resources or changes a quota or weight.
func (s *simulation) changeResourcePolicy() {
	role := simRoles[s.r.IntN(len(simRoles))]
	switch s.r.IntN(4) {
	case 0:
		s.operate(&master.Call{Type: master.Call_UPDATE_WEIGHTS.Enum(), UpdateWeights: &master.Call_UpdateWeights{WeightInfos: []*mesos.WeightInfo{
			{Role: &role, Weight: new(float64(1 + s.r.IntN(4)))}}}})
	case 1:
		config := &quota.QuotaConfig{Role: &role, Limits: map[string]*mesos.Value_Scalar{}, Guarantees: map[string]*mesos.Value_Scalar{}}
		if s.r.IntN(2) == 0 {
			config.Limits["cpus"] = &mesos.Value_Scalar{Value: new(float64(2 + s.r.IntN(6)))}
		}
		if s.r.IntN(2) == 0 {
			config.Guarantees["cpus"] = &mesos.Value_Scalar{Value: new(float64(1 + s.r.IntN(2)))}
		}
		s.operate(&master.Call{Type: master.Call_UPDATE_QUOTA.Enum(), UpdateQuota: &master.Call_UpdateQuota{
			Force: new(s.r.IntN(2) == 0), QuotaConfigs: []*quota.QuotaConfig{config}}})
	default:
		a := s.agents[s.r.IntN(len(s.agents))]
		if op := s.conversion(a.total.Proto(), role); op != nil {
			s.operate(operatorCall(cluster.AgentID(a.id), op))
		}
	}
}

// makeRandomCall makes a framework change its offer preferences, reconcile, or kill a task.
func (s *simulation) makeRandomCall(f *simFramework) {
	call := &scheduler.Call{}
	switch s.r.IntN(7) {
	case 0:
		call = s.changePreferences(f)
	case 1:
		call.Type, call.Suppress = scheduler.Call_SUPPRESS.Enum(), &scheduler.Call_Suppress{Roles: f.roles[:s.r.IntN(2)]}
	case 2, 3:
		call.Type, call.Revive = scheduler.Call_REVIVE.Enum(), &scheduler.Call_Revive{}
	case 4:
		call = s.request(f)
	case 5:
		call.Type, call.Reconcile = scheduler.Call_RECONCILE.Enum(), &scheduler.Call_Reconcile{}
	case 6:
		ids := cluster.SortedKeys(f.alive)
		if len(ids) == 0 {
			return
		}
		call.Type, call.Kill = scheduler.Call_KILL.Enum(), &scheduler.Call_Kill{TaskId: cluster.TaskID(ids[s.r.IntN(len(ids))])}
	}
	s.w.do(s.callOf(f, call))
	if call.Revive != nil {
		s.checkRevived(f)
	}
}

// decline declines an offer. Sometimes it requests the offer's CPUs on a random agent in exchange.
func (s *simulation) decline(o *mesos.Offer) *scheduler.Call_Decline {
	call := &scheduler.Call_Decline{OfferIds: []*mesos.OfferID{o.GetId()}}
	cpus, agents := resource.Of(o.GetResources()...).Named("cpus"), cluster.SortedValues(s.w.core.Agents)
	if len(cpus.AllocatedRoles()) == 1 && len(agents) > 0 && s.r.IntN(3) == 0 {
		call.Exchange = []*mesos.Request{{AgentId: agents[s.r.IntN(len(agents))].Info.GetId(), Resources: cpus.Proto()}}
		s.exchange = call.Exchange
	}
	return call
}

// checkRevived checks that a framework has no offer filters immediately after REVIVE.
func (s *simulation) checkRevived(f *simFramework) {
	known := s.w.core.Frameworks[f.id]
	if known == nil || !known.Active() || known.Session == nil || known.Session.ID != f.session {
		return // the call was not accepted
	}
	for _, role := range known.Roles {
		why, _ := s.w.core.Allocator.Explain(s.w.now, f.id, role, "", func(string) string { return "" })
		for _, finding := range why.Findings {
			if finding.Reason == allocator.Filtered {
				s.t.Fatalf("framework %s revived offers, but is still not offered agents %v in role %s",
					f.id, finding.Examples, role)
			}
		}
	}
}

// checkQuota checks that an offer of unreserved resources does not exceed the quota limits of the offer's role or of
// any ancestor role. It computes the quota consumption from the agents, independently of the allocator.
func (s *simulation) checkQuota(o *cluster.Offer) {
	mine := o.Resources.Unreserved().NonRevocable()
	for _, role := range simRoles {
		if o.Role != role && !resource.IsBelow(o.Role, role) {
			continue
		}
		for kind, limit := range s.w.core.Registry.Quota(role).GetLimits() {
			most := int64(limit.GetValue() * resource.Milli)
			if now := s.charged(role, kind); mine.Scalar(kind) > 0 && now > most {
				s.t.Fatalf("role %s was offered %s and now has %d thousandths of %s, above its quota limit of %d",
					role, mine, now, kind, most)
			}
		}
	}
}

// charged returns a role's quota consumption: the reservations of the role's subtree, and the unreserved resources that
// the subtree uses or is offered.
func (s *simulation) charged(role, kind string) (sum int64) {
	for _, a := range s.w.core.Agents {
		for _, name := range simRoles {
			if name == role || resource.IsBelow(name, role) {
				held := a.Allocated.Add(a.Offered).AllocatedTo(name).Unreserved().NonRevocable()
				sum += a.Total.ReservedTo(name).Scalar(kind) + held.Scalar(kind)
			}
		}
	}
	return sum
}

// checkTotalsConserved checks that conversions have not created or lost resources.
func (s *simulation) checkTotalsConserved() {
	for _, a := range cluster.SortedValues(s.w.core.Agents) {
		if got, want := a.Total.Original(), s.set(s.machine(a).resources); !got.Equal(want) {
			s.t.Fatalf("agent %s has %s, which is %s without reservations and volumes; want %s",
				a.ID, a.Total, got, want)
		}
	}
}
