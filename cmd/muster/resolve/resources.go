package resolve

import (
	"maps"
	"slices"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
)

// UsualResources lists the resources that a quota may name even if no agent has them.
var UsualResources = []string{"cpus", "mem", "disk", "gpus"}

// UnknownResources returns the sorted names of the custom resources that a quota guarantees or limits, but that no
// agent has.
func UnknownResources(q *quota.QuotaConfig, agents []*master.Response_GetAgents_Agent) []string {
	names := map[string]bool{}
	for _, amounts := range []map[string]*mesos.Value_Scalar{q.GetGuarantees(), q.GetLimits()} {
		for name := range amounts {
			names[name] = true
		}
	}
	for _, name := range UsualResources {
		delete(names, name)
	}
	for _, a := range agents {
		for _, r := range a.GetTotalResources() {
			delete(names, r.GetName())
		}
	}
	return slices.Sorted(maps.Keys(names))
}
