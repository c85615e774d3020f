package cluster

import (
	"cmp"
	"maps"
	"slices"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/operation"
	"muster/offers/protocol"
	"muster/offers/resource"
	"muster/offers/view"
)

// operations tracks the operations on all agents until their terminal status is acknowledged.
type operations struct {
	*Cluster
	ByFramework Index[string, *operation.Operation] // includes frameworks that this leader does not know
	unwritten   map[string]*OperationReply          // replies that wait for the agent to write an operation, by UUID
}

// Apply sends a validated operation to an agent and returns the operation's UUID. The argument f is nil if an operator
// requested the operation.
//
// The leader applies the resource conversion immediately, without waiting for the agent. This is safe because the agent
// handles later messages on the same link after the operation. Mesos: src/master/master.cpp, Master::_apply.
func (p *operations) Apply(a *Agent, f *Framework, info *mesos.Offer_Operation, conversions []resource.Conversion) string {
	uuid := p.IDs.operation()
	apply := &protocol.ApplyOperation{Info: info, OperationUuid: uuid}
	if f != nil {
		apply.FrameworkId = f.Info.GetId()
	}
	o := operation.New(uuid, a.Info.GetId(), apply.FrameworkId, info)
	p.add(a, o)
	for _, c := range conversions {
		if f != nil {
			p.Allocator.UpdateAllocation(f.ID, a.ID, c.Consumed, c.Converted)
		}
		a.Total = a.Total.Sub(c.Consumed.Unallocate()).Add(c.Converted.Unallocate())
	}
	if f == nil {
		p.Allocator.UpdateAgent(p.Now, a.ID, a.Options())
	}
	p.Dirty.MarkAgent(a)
	p.SendToAgent(a, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_ApplyOperation{ApplyOperation: apply}})
	return o.UUID
}

// add starts tracking an operation. A framework can have several operations with the same ID. This happens if a new
// leader accepts an operation before an agent has reported an earlier operation with that ID.
func (p *operations) add(a *Agent, o *operation.Operation) {
	if a.Operations == nil {
		a.Operations = map[string]*operation.Operation{}
	}
	if claimed := a.Operations[o.UUID]; claimed != nil { // an agent has already reported an operation with this UUID
		p.remove(a, claimed)
	}
	a.Operations[o.UUID] = o
	p.ByFramework.Add(o.Framework, o)
	if f := p.Frameworks[o.Framework]; f != nil && o.ID() != "" {
		f.Operations[o.ID()] = append(f.Operations[o.ID()], o)
	}
	p.Publish(view.OperationEvent(o.Msg))
}

// attachToFramework links a newly added framework to the operations that agents reported for it earlier.
func (p *operations) attachToFramework(f *Framework) {
	for _, o := range p.ofFramework(f) {
		if o.ID() != "" {
			f.Operations[o.ID()] = append(f.Operations[o.ID()], o)
		}
	}
}

// ofFramework returns a framework's operations, sorted by agent and UUID.
func (p *operations) ofFramework(f *Framework) []*operation.Operation {
	return slices.SortedFunc(maps.Keys(p.ByFramework[f.ID]), func(x, y *operation.Operation) int {
		return cmp.Or(cmp.Compare(x.Agent, y.Agent), cmp.Compare(x.UUID, y.UUID))
	})
}

func (p *operations) remove(a *Agent, o *operation.Operation) {
	delete(a.Operations, o.UUID)
	p.ByFramework.Remove(o.Framework, o)
	if f := p.Frameworks[o.Framework]; f != nil && o.ID() != "" {
		if left := slices.DeleteFunc(f.Operations[o.ID()], func(x *operation.Operation) bool { return x == o }); len(left) > 0 {
			f.Operations[o.ID()] = left
		} else {
			delete(f.Operations, o.ID())
		}
	}
	p.Publish(view.OperationRemovedEvent(o.Agent, []byte(o.UUID)))
	p.recordOutcome(o.UUID, StatusUnavailable, "The agent was lost: the operation may or may not be applied")
	p.OnWorkRemoved(a)
}

// Fail sends OPERATION_ERROR for a rejected operation, if the framework gave it an ID.
// Mesos: src/master/master.cpp, Master::drop.
func (p *operations) Fail(f *Framework, op *mesos.Offer_Operation, text string) {
	if op.GetId().GetValue() == "" {
		return
	}
	p.sendStatus(f, &mesos.OperationStatus{
		OperationId: op.GetId(), State: mesos.OperationState_OPERATION_ERROR.Enum(), Message: new(Truncate(text)),
	})
}

func (p *operations) sendStatus(f *Framework, s *mesos.OperationStatus) {
	p.SendEvent(f, &scheduler.Event{
		Type:                  scheduler.Event_UPDATE_OPERATION_STATUS.Enum(),
		UpdateOperationStatus: &scheduler.Event_UpdateOperationStatus{Status: f.Caps.OperationStatus(s)},
	})
}

// HandleUpdate handles an operation status update from an agent. If the operation has a framework-assigned ID, the
// framework must acknowledge the update. Otherwise the leader acknowledges it. Mesos: src/master/master.cpp,
// Master::updateOperationStatus.
func (p *operations) HandleUpdate(a *Agent, msg *protocol.UpdateOperation) {
	o := a.Operations[string(msg.GetOperationUuid())]
	s := msg.GetStatus()
	if s == nil && o != nil {
		p.recordOutcome(string(msg.GetOperationUuid()), StatusAccepted, "")
	}
	if s == nil || s.State == nil {
		return
	}
	if o == nil { // the operation is already removed, but the agent missed the acknowledgement
		p.acknowledgeOperation(a, msg.GetOperationUuid(), s)
		return
	}
	s = o.FillStatus(s)
	latest := s
	if msg.GetLatestStatus() != nil && msg.GetLatestStatus().State != nil {
		latest = o.FillStatus(msg.GetLatestStatus())
	}
	o.Update(s, latest)
	p.recordTerminalStatus(o.UUID, latest)
	p.Publish(view.OperationEvent(o.Msg))
	switch f := p.Frameworks[o.Framework]; {
	case f != nil && o.ID() != "":
		if f.Subscribed() {
			p.sendStatus(f, s)
		}
		if s.GetState().Terminal() && s.Uuid == nil { // a status without a UUID is sent once and never acknowledged
			p.remove(a, o)
		}
	default:
		p.acknowledgeOperation(a, msg.GetOperationUuid(), s)
		if s.GetState().Terminal() {
			p.remove(a, o)
		}
	}
	if o.State().Terminal() && o.Counted != (o.State() == mesos.OperationState_OPERATION_FINISHED) {
		// The outcome differs from what the leader assumed. Make the agent re-register and report its resources.
		p.CloseAgentLink(a, "operation ended as "+o.State().String()+": register again")
	}
}

// Acknowledge forwards a framework's acknowledgement of an operation status to the agent. If the status is terminal,
// it removes the operation.
// Mesos: src/master/master.cpp, Master::acknowledgeOperationStatus.
func (p *operations) Acknowledge(f *Framework, call *scheduler.Call_AcknowledgeOperationStatus) {
	a := p.Agents[call.GetAgentId().GetValue()]
	if a == nil || a.Link == nil {
		return
	}
	for _, o := range f.Operations[call.GetOperationId().GetValue()] {
		if s := o.Status(call.GetUuid()); s != nil && o.Agent == a.ID {
			p.acknowledgeOperation(a, []byte(o.UUID), s)
			if s.GetState().Terminal() {
				p.remove(a, o)
				f.acknowledgedOperations.Add(o.ID(), MinRetainedIDs)
			}
			return
		}
	}
}

// Merge updates the leader's records of an agent's operations from the agent's registration. It applies the pending
// operations to the agent's total resources. It returns the operations that the leader knows but the registration does
// not list.
func (p *operations) Merge(a *Agent, reg *protocol.Register) (missing []*operation.Operation) {
	named := map[string]bool{}
	for _, msg := range reg.GetOperations() {
		now := operation.FromAgentReport(msg, a.Info.GetId())
		if now == nil || named[now.UUID] {
			continue
		}
		named[now.UUID] = true
		o := a.Operations[now.UUID]
		if o == nil {
			o = now
			p.add(a, o)
		} else if o.Refresh(now) {
			p.Publish(view.OperationEvent(o.Msg))
		}
		o.Counted = o.State() == mesos.OperationState_OPERATION_FINISHED
		if o.State().Terminal() {
			continue
		}
		conversions, err := resource.Convert(o.Msg.GetInfo())
		for i := range conversions {
			conversions[i] = conversions[i].Unallocate()
		}
		if total, no := a.Total.Apply(conversions...); err == nil && no == nil {
			a.Total, o.Counted = total, true
		}
	}
	for _, uuid := range SortedKeys(a.Operations) {
		if !named[uuid] {
			o := a.Operations[uuid]
			o.Counted = o.State() == mesos.OperationState_OPERATION_FINISHED
			missing = append(missing, o)
		}
	}
	return missing
}

// RemoveAllOn removes all of an agent's operations. For each operation that requested feedback, it sends the framework
// a status with the given state. Mesos: src/master/master.cpp, Master::sendBulkOperationFeedback.
func (p *operations) RemoveAllOn(a *Agent, state mesos.OperationState, text string) {
	for _, uuid := range SortedKeys(a.Operations) {
		o := a.Operations[uuid]
		p.remove(a, o)
		if f := p.Frameworks[o.Framework]; f != nil && o.ID() != "" {
			p.sendStatus(f, &mesos.OperationStatus{
				OperationId: o.Msg.GetInfo().GetId(), State: state.Enum(), Message: new(text), AgentId: a.Info.GetId(),
			})
		}
	}
}

// releaseFramework acknowledges and removes the terminal operations of a removed framework, which can no longer
// acknowledge them itself.
func (p *operations) releaseFramework(f *Framework) {
	for _, o := range p.ofFramework(f) {
		a := p.Agents[o.Agent]
		if n := len(o.Msg.GetStatuses()); a.Link != nil && n > 0 && o.State().Terminal() {
			p.acknowledgeOperation(a, []byte(o.UUID), o.Msg.GetStatuses()[n-1])
			p.remove(a, o)
		}
	}
}
