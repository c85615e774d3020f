package validate

import (
	"google.golang.org/protobuf/proto"
	"strings"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

// These constants limit the size of a REQUEST call. The limits are needed because requests are stored for as long as
// the framework is subscribed, and are compared with each offer.
const (
	maxRequests     = 100
	maxRequestBytes = 1 << 16
)

// validateRequests validates the size and contents of a REQUEST call. Mesos has no such validation, because it ignores
// requests.
func validateRequests(call *scheduler.Call_Request) error {
	if n := proto.Size(&scheduler.Call_Request{Requests: call.GetRequests()}); n > maxRequestBytes {
		return mesos.Errorf("'request' has %d bytes; the limit is %d", n, maxRequestBytes)
	}
	for i, n := range call.GetNeeds() {
		set, err := resource.FromProto(n.GetResources())
		if err != nil || set.Quantities().Empty() || n.GetTasks() < 1 || resource.ValidateRole(n.GetRole()) != nil ||
			!strings.HasPrefix(n.GetGroup(), "/") {
			return mesos.Errorf("'request.needs[%d]': Expecting a role, a group, scalar resources and a number of tasks", i)
		}
	}
	return Requests(call.GetRequests())
}

// Requests validates a framework's resource requests.
func Requests(list []*mesos.Request) error {
	if err := tooMany("request.requests", len(list), maxRequests); err != nil {
		return err
	}
	for i, r := range list {
		set, err := resource.FromProto(r.GetResources())
		if err != nil {
			return mesos.Errorf("'request.requests[%d].resources': %v", i, err)
		}
		if set.Empty() && r.GetAgentId().GetValue() == "" {
			return mesos.Errorf("'request.requests[%d]': Expecting 'agent_id' or 'resources' to be present", i)
		}
	}
	return nil
}

// maxExchanged is the maximum number of offers that one DECLINE call may request in exchange.
const maxExchanged = 10_000

func validateExchange(list []*mesos.Request) error {
	if err := tooMany("decline.exchange", len(list), maxExchanged); err != nil {
		return err
	}
	for i, r := range list {
		set, err := resource.FromProto(r.GetResources())
		switch roles := set.AllocatedRoles(); {
		case err != nil:
			return mesos.Errorf("'decline.exchange[%d].resources': %v", i, err)
		case r.GetAgentId().GetValue() == "":
			return mesos.Errorf("'decline.exchange[%d]': Expecting 'agent_id' to be present", i)
		case len(roles) != 1 || !set.AllocatedTo(roles[0]).Contains(set):
			return mesos.Errorf("'decline.exchange[%d].resources': Expecting the same 'allocation_info' in each", i)
		}
	}
	return nil
}
