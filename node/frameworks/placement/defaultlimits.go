package placement

import (
	"slices"

	"muster/node/frameworks/definition"
	"muster/offers/tenant"
)

// Under a quota, a container whose limit is "unlimited" gets a default limit when it is launched. Its definition does
// not change, and it counts towards the quota only with its request.
const (
	defaultCPULimit = 0.5
	defaultMemLimit = 1024 // MiB
	// maxMemOvercommit limits the ratio of the default to the request, and thereby of a group's sum to its quota.
	maxMemOvercommit = 16
)

// LimitsUnder returns the limits with which a container is launched. The quota and the limits may be nil.
func LimitsUnder(quota tenant.Quota, request definition.Amounts, limits *definition.Limits) *definition.Limits {
	if limits == nil {
		return nil
	}

	out := *limits
	if total, limited := quota["cpus"]; limited && isUnlimited(limits.CPUs) {
		out.CPUs = new(definition.Limit(max(request.CPUs, min(defaultCPULimit, total))))
	}
	if total, limited := quota["mem"]; limited && isUnlimited(limits.Mem) {
		out.Mem = new(definition.Limit(max(request.Mem, min(defaultMemLimit, maxMemOvercommit*request.Mem, total))))
	}
	return &out
}

// isOvercommitted reports whether a container may use more memory than it counts towards a quota.
func isOvercommitted(quota tenant.Quota, c definition.PodContainer) bool {
	if c.ResourceLimits == nil || !isUnlimited(c.ResourceLimits.Mem) {
		return false
	}
	return burst(c.Resources.Mem, LimitsUnder(quota, c.Resources, c.ResourceLimits).Mem) > 0
}

// WithDerivedLimits returns a copy of next in which each "unlimited" is replaced by the limit in old, if 0.7.0 could
// have derived that limit from a quota. That release wrote the defaults into the definitions.
func WithDerivedLimits(next, old *definition.App) *definition.App {
	before, containers := Containers(old), slices.Clone(Containers(next))
	if len(before) != len(containers) {
		return next
	}

	for n, c := range containers {
		previous := before[n].ResourceLimits
		if c.ResourceLimits == nil || previous == nil {
			continue
		}
		containers[n].ResourceLimits = &definition.Limits{
			CPUs: derivedLimit(c.ResourceLimits.CPUs, previous.CPUs, max(c.Resources.CPUs, defaultCPULimit)),
			Mem:  derivedLimit(c.ResourceLimits.Mem, previous.Mem, max(c.Resources.Mem, defaultMemLimit)),
		}
	}

	out := *next
	if next.Pod == nil {
		out.ResourceLimits = containers[0].ResourceLimits
	} else {
		out.Pod = new(*next.Pod)
		out.Pod.Containers = containers
	}
	return &out
}

func derivedLimit(next, old *definition.Limit, highest float64) *definition.Limit {
	if isUnlimited(next) && old != nil && float64(*old) <= highest {
		return old
	}
	return next
}
