package tally

import (
	"muster/offers"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

// MessageNames lists the message types for which the Mesos master has counters. muster never receives some of them, but
// the Site24x7 plugin fails unless all are present. Mesos: src/master/metrics.cpp.
var MessageNames = []string{
	"authenticate", "deactivate_framework", "decline_offers", "executor_to_framework", "exited_executor", "framework_to_executor",
	"kill_task", "launch_tasks", "operation_status_update", "operation_status_update_acknowledgement", "reconcile_operations",
	"reconcile_tasks", "register_framework", "register_slave", "reregister_framework", "reregister_slave", "resource_request",
	"revive_offers", "status_update", "status_update_acknowledgement", "suppress_offers", "unregister_framework", "unregister_slave", "update_slave",
}

// callNames maps scheduler calls to the legacy message names under which Mesos counts them.
var callNames = map[scheduler.Call_Type]string{
	scheduler.Call_ACCEPT: "launch_tasks", scheduler.Call_DECLINE: "decline_offers", scheduler.Call_REVIVE: "revive_offers",
	scheduler.Call_SUPPRESS: "suppress_offers", scheduler.Call_KILL: "kill_task", scheduler.Call_RECONCILE: "reconcile_tasks",
	scheduler.Call_ACKNOWLEDGE: "status_update_acknowledgement", scheduler.Call_MESSAGE: "framework_to_executor",
	scheduler.Call_REQUEST: "resource_request", scheduler.Call_TEARDOWN: "unregister_framework",
	scheduler.Call_RECONCILE_OPERATIONS:         "reconcile_operations",
	scheduler.Call_ACKNOWLEDGE_OPERATION_STATUS: "operation_status_update_acknowledgement",
}

// messageName returns the entry of MessageNames for an input, or "" if Mesos has no equivalent message.
func messageName(in offers.Input) string {
	switch in := in.(type) {
	case offers.FromAgent:
		return agentMessageName(in.Message)
	case offers.FromGateway:
		if s := in.Message.GetSubscribe(); s != nil {
			if s.GetCall().GetSubscribe().GetFrameworkInfo().GetId().GetValue() != "" {
				return "reregister_framework"
			}
			return "register_framework"
		}
		return callNames[in.Message.GetCall().GetCall().GetType()]
	}
	return ""
}

func agentMessageName(m *protocol.AgentToMaster) string {
	switch m := m.GetMessage().(type) {
	case *protocol.AgentToMaster_Register:
		if m.Register.GetAgent().GetId().GetValue() != "" {
			return "reregister_slave"
		}
		return "register_slave"
	case *protocol.AgentToMaster_Update:
		return "status_update"
	case *protocol.AgentToMaster_ExecutorMessage:
		return "executor_to_framework"
	case *protocol.AgentToMaster_ExecutorExited:
		return "exited_executor"
	case *protocol.AgentToMaster_Oversubscribed:
		return "update_slave"
	case *protocol.AgentToMaster_UpdateOperation:
		if m.UpdateOperation.Status != nil {
			return "operation_status_update"
		}
	}
	return ""
}
