package validate

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

func repeat[T any](n int, v T) []T { return slices.Repeat([]T{v}, n) }

// The test checks that calls which could overload the master are rejected. Such calls either take quadratic time to
// process, or contain data that is stored indefinitely.
func TestOversizedCallsAreRejected(t *testing.T) {
	roles := make([]string, maxRoles+1)
	for i := range roles {
		roles[i] = fmt.Sprint("r", i)
	}
	multi := []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}}
	framework := func(change func(*mesos.FrameworkInfo)) *scheduler.Call {
		info := &mesos.FrameworkInfo{User: new("u"), Name: new("n"), Role: new("a")}
		change(info)
		return &scheduler.Call{Type: scheduler.Call_UPDATE_FRAMEWORK.Enum(), UpdateFramework: &scheduler.Call_UpdateFramework{FrameworkInfo: info}}
	}
	inRole := func(role string) *scheduler.Call {
		return framework(func(f *mesos.FrameworkInfo) { f.Role = &role })
	}
	accept := func(ops ...*mesos.Offer_Operation) *scheduler.Call {
		return &scheduler.Call{Type: scheduler.Call_ACCEPT.Enum(), Accept: &scheduler.Call_Accept{Operations: ops}}
	}
	launch := func(tasks ...*mesos.TaskInfo) *mesos.Offer_Operation {
		return &mesos.Offer_Operation{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: tasks}}
	}
	task := &mesos.TaskInfo{Name: new("t"), TaskId: &mesos.TaskID{Value: new("t")}}
	fat := accept(&mesos.Offer_Operation{Type: mesos.Offer_Operation_LAUNCH_GROUP.Enum(), LaunchGroup: &mesos.Offer_Operation_LaunchGroup{
		Executor: &mesos.ExecutorInfo{Data: make([]byte, 1<<20)}, TaskGroup: &mesos.TaskGroupInfo{Tasks: repeat(17, task)}}})
	ports := func(ranges int) *mesos.Resource {
		one := &mesos.Value_Range{Begin: proto.Uint64(1), End: proto.Uint64(1)}
		return &mesos.Resource{Name: new("ports"), Type: mesos.Value_RANGES.Enum(), Ranges: &mesos.Value_Ranges{Range: repeat(ranges, one)}}
	}
	offer := &mesos.OfferID{Value: new("o")}
	for _, c := range []struct {
		call *scheduler.Call
		want string
	}{
		{&scheduler.Call{Type: scheduler.Call_SUPPRESS.Enum(), Suppress: &scheduler.Call_Suppress{Roles: repeat(maxRoles+1, "a")}},
			"'suppress.roles' has 1001 elements; the limit is 1000"},
		{&scheduler.Call{Type: scheduler.Call_REVIVE.Enum(), Revive: &scheduler.Call_Revive{Roles: repeat(maxRoles+1, "a")}},
			"'revive.roles' has 1001 elements; the limit is 1000"},
		{framework(func(f *mesos.FrameworkInfo) { f.Role, f.Roles, f.Capabilities = nil, roles, multi }),
			"'FrameworkInfo.roles' has 1001 elements; the limit is 1000"},
		{inRole(strings.Repeat("d/", maxRoles) + "d"), "is not a valid role: role \"d/d/"},
		{inRole(strings.Repeat("d", 256)), "has a component of 256 bytes, more than 255"},
		{framework(func(f *mesos.FrameworkInfo) { f.Hostname = new(strings.Repeat("h", maxFrameworkInfo)) }),
			"bytes; the limit is 1048576"},
		{framework(func(f *mesos.FrameworkInfo) {
			one := &mesos.OfferFilters_ResourceQuantities{Quantities: map[string]*mesos.Value_Scalar{"cpus": {Value: proto.Float64(1)}}}
			f.OfferFilters = map[string]*mesos.OfferFilters{"a": {MinAllocatableResources: &mesos.OfferFilters_MinAllocatableResources{Quantities: repeat(maxMinimums+1, one)}}}
		}), "'min_allocatable_resources.quantities' has 101 elements; the limit is 100"},
		{accept(repeat(maxConversions+1, &mesos.Offer_Operation{Type: mesos.Offer_Operation_RESERVE.Enum()})...),
			"'accept.operations' has 201 operations other than launches; the limit is 200"},
		{&scheduler.Call{Type: scheduler.Call_ACCEPT.Enum(), Accept: &scheduler.Call_Accept{OfferIds: repeat(maxAccepted+1, offer)}},
			"'accept.offer_ids' has 1001 elements; the limit is 1000"},
		{&scheduler.Call{Type: scheduler.Call_DECLINE.Enum(), Decline: &scheduler.Call_Decline{OfferIds: repeat(maxDeclined+1, offer)}},
			"'decline.offer_ids' has 100001 elements; the limit is 100000"},
		{&scheduler.Call{Type: scheduler.Call_ACCEPT_INVERSE_OFFERS.Enum(), AcceptInverseOffers: &scheduler.Call_AcceptInverseOffers{InverseOfferIds: repeat(maxDeclined+1, offer)}},
			"'accept_inverse_offers.inverse_offer_ids' has 100001 elements; the limit is 100000"},
		{&scheduler.Call{Type: scheduler.Call_DECLINE_INVERSE_OFFERS.Enum(), DeclineInverseOffers: &scheduler.Call_DeclineInverseOffers{InverseOfferIds: repeat(maxDeclined+1, offer)}},
			"'decline_inverse_offers.inverse_offer_ids' has 100001 elements; the limit is 100000"},
		{accept(launch(&mesos.TaskInfo{Resources: []*mesos.Resource{ports(maxPieces)}})),
			"'accept.operations' names 50001 resources, ranges and items of sets; the limit is 50000"},
		{accept(launch(repeat(maxLaunched+1, task)...)),
			"'accept.operations' launches 10001 tasks; the limit is 10000"},
		{fat, "'accept.operations' has task groups whose executors, counted once per task, total 17"},
		{&scheduler.Call{Type: scheduler.Call_REQUEST.Enum(), Request: &scheduler.Call_Request{Requests: []*mesos.Request{{Resources: []*mesos.Resource{ports(maxRequestBytes / 6)}}}}},
			"bytes; the limit is 65536"},
	} {
		c.call.FrameworkId = &mesos.FrameworkID{Value: new("f")}
		if info := c.call.GetUpdateFramework().GetFrameworkInfo(); info != nil {
			info.Id = c.call.FrameworkId
		}
		err := Call(c.call)
		if info := c.call.GetUpdateFramework().GetFrameworkInfo(); err == nil && info != nil {
			err = Framework(info)
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %.300v; want %s", c.call.GetType(), err, c.want)
		}
	}
}

func TestOverlappingDetectsSharedPortsAndItems(t *testing.T) {
	for text, want := range map[string]bool{
		"ports:[1-3, 9-9] ports:[4-8]": false, "ports:[5-5] ports:[1-3] ports:[1-9]": true, "ports:[1-9] ports:[2-3]": true, "ports:[1-3] other:[1-3]": false,
		"zones:{a,b} zones:{c}": false, "zones:{a,b} cpus:1 zones:{b}": true, "cpus:1 cpus:1": false,
	} {
		var sets []resource.Set
		for one := range strings.SplitSeq(strings.ReplaceAll(text, ", ", ","), " ") {
			set, err := resource.Parse(one)
			if err != nil {
				t.Fatal(err)
			}
			sets = append(sets, set)
		}
		if got := overlapping(sets); got != want {
			t.Errorf("%s: %t", text, got)
		}
	}
}
