package tally

import (
	"muster/offers"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

// ValidatedMessages lists the message types for which Mesos has valid_… and invalid_… counters.
var ValidatedMessages = []string{
	"status_updates", "status_update_acknowledgements", "operation_status_updates", "operation_status_update_acknowledgements",
	"framework_to_executor_messages", "executor_to_framework_messages",
}

// validity identifies one of those counters.
type validity struct {
	message string
	valid   bool
}

func (v validity) counterName() string {
	if v.valid {
		return "valid_" + v.message
	}
	return "invalid_" + v.message
}

// classify returns the name under which an input is counted in the valid_… and invalid_… metrics. It also reports
// whether the input was valid, meaning that it had its intended effect.
func (t *Tally) classify(in offers.Input, effects []offers.Effect) (name string, valid bool) {
	switch in := in.(type) {
	case offers.FromAgent:
		return t.classifyAgentMessage(in.Message, effects)
	case offers.FromGateway:
		return classifyCall(in.Message.GetCall(), effects)
	}
	return "", false
}

func (t *Tally) classifyAgentMessage(m *protocol.AgentToMaster, effects []offers.Effect) (name string, valid bool) {
	switch m := m.GetMessage().(type) {
	case *protocol.AgentToMaster_Update:
		return "status_updates", publishesTask(effects, m.Update.GetStatus().GetTaskId().GetValue())
	case *protocol.AgentToMaster_UpdateOperation:
		if m.UpdateOperation.Status == nil { // Mesos has no such message
			return "", false
		}
		return "operation_status_updates", countPublished(effects, func(e *protocol.ViewEvent) bool {
			return e.GetOperation() != nil || e.GetOperationRemoved() != nil
		}) > 0
	case *protocol.AgentToMaster_ExecutorMessage:
		f := t.by[m.ExecutorMessage.GetFrameworkId().GetValue()]
		return "executor_to_framework_messages", f != nil && f.connected
	}
	return "", false
}

// classifyCall is like classify, for calls that are forwarded to an agent. A call is counted only once it has a
// response.
func classifyCall(call *protocol.Call, effects []offers.Effect) (name string, valid bool) {
	var hears func(*protocol.MasterToAgent) bool
	switch call.GetCall().GetType() {
	case scheduler.Call_ACKNOWLEDGE:
		name, hears = "status_update_acknowledgements", func(m *protocol.MasterToAgent) bool { return m.GetAcknowledge() != nil }
	case scheduler.Call_ACKNOWLEDGE_OPERATION_STATUS:
		name, hears = "operation_status_update_acknowledgements", func(m *protocol.MasterToAgent) bool { return m.GetAcknowledgeOperation() != nil }
	case scheduler.Call_MESSAGE:
		name, hears = "framework_to_executor_messages", func(m *protocol.MasterToAgent) bool { return m.GetFrameworkMessage() != nil }
	default:
		return "", false
	}
	answered := false
	for _, e := range effects {
		switch e := e.(type) {
		case offers.ToAgent:
			valid = valid || hears(e.Message)
		case offers.ToGateway:
			answered = answered || e.Message.GetReply() != nil
		}
	}
	if !answered {
		return "", false // not counted yet, because the call is buffered until its session is restored
	}
	return name, valid
}
