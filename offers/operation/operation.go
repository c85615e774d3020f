package operation

import (
	"bytes"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

const uuidSize = 16 // bytes

// maxStatuses is the maximum number of statuses that are stored for one operation.
const maxStatuses = 32

// Operation is a conversion of an agent's resources. The leader starts tracking an operation when it sends the
// operation to the agent, and stops when the terminal status is acknowledged.
type Operation struct {
	UUID      string // 16 raw bytes that identify the operation between leader and agent
	Agent     string
	Framework string // empty for an operator's operation
	Msg       *mesos.Operation
	Counted   bool // the agent's total resources already reflect the operation
}

// New returns a pending operation that is about to be sent to an agent. The framework f is nil if an operator requested
// the operation.
func New(uuid []byte, agent *mesos.AgentID, f *mesos.FrameworkID, info *mesos.Offer_Operation) *Operation {
	return &Operation{UUID: string(uuid), Agent: agent.GetValue(), Framework: f.GetValue(), Counted: true, Msg: &mesos.Operation{
		FrameworkId: f, AgentId: agent, Info: info, Uuid: &mesos.UUID{Value: uuid},
		LatestStatus: &mesos.OperationStatus{
			OperationId: info.GetId(), State: mesos.OperationState_OPERATION_PENDING.Enum(), AgentId: agent,
		},
	}}
}

// FromAgentReport returns an operation that an agent reported when it registered, or nil if msg lacks a required field.
func FromAgentReport(msg *mesos.Operation, agent *mesos.AgentID) *Operation {
	uuid := msg.GetUuid().GetValue()
	if len(uuid) != uuidSize || msg.GetInfo() == nil || msg.GetLatestStatus() == nil || msg.GetLatestStatus().State == nil {
		return nil
	}
	own := copyMessage(msg)
	own.AgentId = agent
	return &Operation{UUID: string(uuid), Agent: agent.GetValue(), Framework: msg.GetFrameworkId().GetValue(), Msg: own}
}

// ID returns the ID that the framework gave the operation, or "" if the framework did not request feedback.
func (o *Operation) ID() string { return o.Msg.GetInfo().GetId().GetValue() }

// State returns the operation's latest known state.
func (o *Operation) State() mesos.OperationState { return o.Msg.GetLatestStatus().GetState() }

// FillStatus returns a copy of s with the operation ID and agent ID filled in. It removes an invalid UUID.
func (o *Operation) FillStatus(s *mesos.OperationStatus) *mesos.OperationStatus {
	c := &mesos.OperationStatus{
		OperationId: o.Msg.GetInfo().GetId(), State: s.State, Message: s.Message, ConvertedResources: s.ConvertedResources,
		Uuid: s.Uuid, AgentId: o.Msg.GetAgentId(), ResourceProviderId: s.ResourceProviderId,
	}
	if len(s.GetUuid().GetValue()) != uuidSize {
		// Drop an invalid UUID. Otherwise the framework would send an acknowledgement that the leader cannot forward to
		// the agent.
		c.Uuid = nil
	}
	return c
}

// Update adds s to the status history. It also stores the agent's latest status, unless the operation is terminal.
func (o *Operation) Update(s, latest *mesos.OperationStatus) {
	msg := copyMessage(o.Msg)
	if !o.State().Terminal() {
		msg.LatestStatus = latest
	}
	if n := len(msg.Statuses); n == 0 || !proto.Equal(msg.Statuses[n-1], s) {
		kept := msg.Statuses[max(0, n+1-maxStatuses):n:n]
		msg.Statuses = append(kept, s)
	}
	o.Msg = msg
}

// Refresh applies a terminal status that the operation reached while its agent was disconnected. It reports whether the
// operation changed.
func (o *Operation) Refresh(now *Operation) bool {
	if o.State().Terminal() || !now.State().Terminal() {
		return false
	}
	o.Msg = copyMessage(o.Msg)
	o.Msg.LatestStatus = o.FillStatus(now.Msg.GetLatestStatus())
	return true
}

// copyMessage returns a shallow copy of o.
func copyMessage(o *mesos.Operation) *mesos.Operation {
	return &mesos.Operation{
		FrameworkId: o.FrameworkId, AgentId: o.AgentId, Info: o.Info, LatestStatus: o.LatestStatus, Statuses: o.Statuses, Uuid: o.Uuid,
	}
}

// Status returns the status with the given UUID, or nil.
func (o *Operation) Status(uuid []byte) *mesos.OperationStatus {
	for _, s := range o.Msg.GetStatuses() {
		if s.Uuid != nil && bytes.Equal(s.GetUuid().GetValue(), uuid) {
			return s
		}
	}
	return nil
}

// LastSent returns the last status that was sent to the framework, or the initial status if none was. The result has no
// UUID because it is not retried and needs no acknowledgement.
func (o *Operation) LastSent() *mesos.OperationStatus {
	last := o.Msg.GetLatestStatus()
	if n := len(o.Msg.GetStatuses()); n > 0 {
		last = o.Msg.GetStatuses()[n-1]
	}
	s := o.FillStatus(last)
	s.Uuid = nil
	return s
}
