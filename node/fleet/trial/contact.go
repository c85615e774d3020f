package trial

import (
	"slices"
	"strings"
)

// Problems that a lost uplink explains. The previous release's binary records them as text, so they must not change.
const (
	NoLeader     = "it cannot reach the leader"
	Unregistered = "its agent has not registered with the leader"
	Isolated     = "it is not connected to any other node"

	brieflyHealthy = "it was healthy only briefly"
)

// LostContact reports whether a Status.Cause says only that the node did not reach the leader in time. Such a change is
// worth a limited number of retries: the node cannot tell a lost uplink from a change that disconnects it.
func LostContact(cause string) bool {
	first, _, _ := strings.Cut(cause, "\n")
	return slices.ContainsFunc([]string{NoLeader, Unregistered, Isolated, brieflyHealthy}, func(problem string) bool {
		return strings.HasSuffix(first, problem)
	})
}
