package validate

import (
	"cmp"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// Call performs the checks on a scheduler call that need no cluster state. The error text matches Mesos's text, without
// the prefix "Failed to validate scheduler::Call: ". Mesos: src/master/validation.cpp, scheduler::call::validate.
func Call(call *scheduler.Call) error {
	if call == nil || call.Type == nil {
		return mesos.Error("Expecting 'type' to be present")
	}
	if call.FrameworkId == nil && call.GetType() != scheduler.Call_SUBSCRIBE {
		return absent("framework_id")
	}
	field, present := payload(call, call.GetType())
	if !present && call.GetType() != scheduler.Call_REVIVE && call.GetType() != scheduler.Call_SUPPRESS {
		return absent(field)
	}
	switch call.GetType() {
	case scheduler.Call_SUBSCRIBE:
		return validateInfo(call, field, call.GetSubscribe().GetFrameworkInfo(), call.GetSubscribe().GetSuppressedRoles())
	case scheduler.Call_UPDATE_FRAMEWORK:
		return validateInfo(call, field, call.GetUpdateFramework().GetFrameworkInfo(), call.GetUpdateFramework().GetSuppressedRoles())
	case scheduler.Call_ACKNOWLEDGE:
		return prefixed("'acknowledge.uuid': ", UUID(call.GetAcknowledge().GetUuid()))
	case scheduler.Call_ACKNOWLEDGE_OPERATION_STATUS:
		return cmp.Or(
			prefixed("'acknowledge_operation_status.uuid': ", UUID(call.GetAcknowledgeOperationStatus().GetUuid())),
			require(call.GetAcknowledgeOperationStatus().AgentId != nil, "Expecting 'agent_id' to be present"),
		)
	case scheduler.Call_ACCEPT:
		return validateAccept(call.GetAccept())
	case scheduler.Call_DECLINE:
		return cmp.Or(
			tooMany("decline.offer_ids", len(call.GetDecline().GetOfferIds()), maxDeclined),
			validateExchange(call.GetDecline().GetExchange()),
		)
	case scheduler.Call_ACCEPT_INVERSE_OFFERS:
		return tooMany("accept_inverse_offers.inverse_offer_ids", len(call.GetAcceptInverseOffers().GetInverseOfferIds()), maxDeclined)
	case scheduler.Call_DECLINE_INVERSE_OFFERS:
		return tooMany("decline_inverse_offers.inverse_offer_ids", len(call.GetDeclineInverseOffers().GetInverseOfferIds()), maxDeclined)
	case scheduler.Call_SUPPRESS:
		return tooMany("suppress.roles", len(call.GetSuppress().GetRoles()), maxRoles)
	case scheduler.Call_REVIVE:
		return validateRevive(call.GetRevive())
	case scheduler.Call_RECONCILE_OPERATIONS:
		return tooMany("reconcile_operations.operations", len(call.GetReconcileOperations().GetOperations()), maxDeclined)
	case scheduler.Call_REQUEST:
		return validateRequests(call.GetRequest())
	}
	return nil
}

func validateRevive(r *scheduler.Call_Revive) error {
	added, dropped := len(r.GetAgentIds()), len(r.GetDroppedAgentIds())
	return cmp.Or(
		tooMany("revive.roles", len(r.GetRoles()), maxRoles),
		tooMany("revive.agent_ids", added, maxDeclined),
		tooMany("revive.dropped_agent_ids", dropped, maxDeclined),
		require(added+dropped == 0 || len(r.GetRoles()) == 1, "'revive.roles' must have one element if agents are named"),
	)
}

// payload returns the name of a call's payload field, and whether that field is set. The field is named after the
// call's type, in lower case. If the type has no payload field, the result present is true.
func payload(m proto.Message, typ fmt.Stringer) (field string, present bool) {
	field = strings.ToLower(typ.String())
	f := m.ProtoReflect().Descriptor().Fields().ByName(protoreflect.Name(field))
	return field, f == nil || m.ProtoReflect().Has(f)
}

// validateInfo checks that the FrameworkInfo in the given field of a call belongs to the calling framework.
func validateInfo(call *scheduler.Call, field string, info *mesos.FrameworkInfo, suppressed []string) error {
	switch {
	case info == nil:
		return absent(field + ".framework_info")
	case info.GetId().GetValue() != call.GetFrameworkId().GetValue():
		return mesos.Errorf("'framework_id' differs from '%s.framework_info.id'", field)
	}
	return tooMany(field+".suppressed_roles", len(suppressed), maxRoles)
}

func absent(field string) error { return mesos.Errorf("Expecting '%s' to be present", field) }

// require returns an error with the given text unless ok is true. Pass several results to cmp.Or to get the first
// failed requirement.
func require(ok bool, text string) error {
	if ok {
		return nil
	}
	return mesos.Error(text)
}

func prefixed(text string, err error) error {
	if err == nil {
		return nil
	}
	return mesos.Errorf("%s%v", text, err)
}

// These constants limit the size of a framework's calls, so that one call cannot monopolize the master. Mesos has no
// such limits.
const (
	maxRoles         = 1000    // roles per framework, and per call
	maxMinimums      = 100     // min_allocatable_resources entries per role
	maxFrameworkInfo = 1 << 20 // bytes of FrameworkInfo, which is stored in the replicated state
	maxAccepted      = 1000    // maximum number of offers per ACCEPT; all offers must be for one agent
	maxDeclined      = 100_000 // maximum number of offers or operations in other calls; exceeds the number of agents
)

func tooMany(field string, n, most int) error {
	if n > most {
		return mesos.Errorf("'%s' has %d elements; the limit is %d", field, n, most)
	}
	return nil
}
