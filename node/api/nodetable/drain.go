package nodetable

import "muster/offers/mesos"

// The states in which an admin has taken a node out of service. They last while the node is offline.
const (
	Draining    = "draining"
	Drained     = "drained"
	Deactivated = "deactivated"
)

// OutOfService returns Draining, Drained or Deactivated for an agent, or "" if it is in service.
func OutOfService(drain *mesos.DrainInfo, deactivated bool) string {
	switch {
	case drain.GetState() == mesos.DrainState_DRAINING:
		return Draining
	case drain.GetState() == mesos.DrainState_DRAINED:
		return Drained
	case deactivated:
		return Deactivated
	}
	return ""
}
