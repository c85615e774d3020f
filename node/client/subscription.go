package client

import (
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// subscription holds the contents of the framework's next SUBSCRIBE call. It starts from the configuration passed to
// Run, and records the framework ID and any settings that later calls change. Without this record, resubscribing would
// reset those settings.
type subscription struct {
	mu   sync.Mutex // Handle may call the session from other goroutines
	call *scheduler.Call_Subscribe
}

func newSubscription(info *mesos.FrameworkInfo, suppressed []string) *subscription {
	return &subscription{call: &scheduler.Call_Subscribe{
		FrameworkInfo: proto.Clone(info).(*mesos.FrameworkInfo), SuppressedRoles: slices.Clone(suppressed),
	}}
}

func (s *subscription) next() *scheduler.Call_Subscribe {
	s.mu.Lock()
	defer s.mu.Unlock()
	return proto.Clone(s.call).(*scheduler.Call_Subscribe)
}

func (s *subscription) id() *mesos.FrameworkID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.call.FrameworkInfo.Id
}

func (s *subscription) subscribed(id *mesos.FrameworkID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.call.FrameworkInfo.Id = id
}

// applyCall updates the subscription from a call that the cluster has accepted.
func (s *subscription) applyCall(call *scheduler.Call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch call.GetType() {
	case scheduler.Call_UPDATE_FRAMEWORK:
		u := call.GetUpdateFramework()
		info := proto.Clone(u.GetFrameworkInfo()).(*mesos.FrameworkInfo)
		info.Id = s.call.FrameworkInfo.Id
		s.call = &scheduler.Call_Subscribe{FrameworkInfo: info, SuppressedRoles: slices.Clone(u.GetSuppressedRoles()), OfferConstraints: u.GetOfferConstraints()}
	case scheduler.Call_SUPPRESS:
		more := call.GetSuppress().GetRoles()
		if len(more) == 0 {
			more = roles(s.call.FrameworkInfo)
		}
		s.call.SuppressedRoles = append(without(s.call.SuppressedRoles, more), more...)
	case scheduler.Call_REVIVE:
		s.call.SuppressedRoles = without(s.call.SuppressedRoles, call.GetRevive().GetRoles())
	}
}

// without returns the roles in the first list that are not in the second. An empty second list stands for all roles.
func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(r string) bool { return len(some) == 0 || slices.Contains(some, r) })
}

func roles(info *mesos.FrameworkInfo) []string {
	if len(info.GetRoles()) > 0 {
		return info.GetRoles()
	}
	return []string{info.GetRole()} // "*" if it is not set
}
