package instance

import (
	"muster/offers/tenant"
)

// UnknownAgent is the agent of an instance that is known only from its backups.
const UnknownAgent = "unknown"

// Resident reports whether the instance has persistent volumes.
func (i *Instance) Resident() bool { return len(i.Volumes) > 0 }

// VolumeCost returns what the volumes count towards a quota.
func (i *Instance) VolumeCost() (cost tenant.Amounts) {
	for _, v := range i.Volumes {
		cost = cost.Add(tenant.NewAmounts(0, 0, v.Size, 0))
	}
	return cost
}
