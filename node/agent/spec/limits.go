package spec

import (
	"math"

	"muster/isolate"
	"muster/offers/mesos"
	"muster/offers/resource"
)

var infinite = math.Inf(1)

// Limits converts Mesos resource limits to the format of isolate.Spec.
func Limits(limits map[string]*mesos.Value_Scalar) map[string]float64 {
	if len(limits) == 0 {
		return nil
	}
	m := make(map[string]float64, len(limits))
	for name, l := range limits {
		m[name] = l.GetValue()
		if math.IsInf(l.GetValue(), 0) {
			m[name] = infinite
		}
	}
	return m
}

// ShareLimits removes a nested container's own resource limits, so that only its parent's limits apply. A container can
// opt out by setting share_cgroups to false. Mesos: ContainerInfo.LinuxInfo.share_cgroups.
func ShareLimits(spec *isolate.Spec, c *mesos.ContainerInfo) {
	if !SharesLimits(c) {
		return
	}
	spec.Limits = nil
	// Set infinite limits explicitly. Without a limit, the resource request would become the limit.
	for _, name := range []string{"cpus", "mem"} {
		if spec.Resources.Scalar(name) > 0 {
			if spec.Limits == nil {
				spec.Limits = map[string]float64{}
			}
			spec.Limits[name] = infinite
		}
	}
}

// SharesLimits reports whether a nested container has no limits of its own.
func SharesLimits(c *mesos.ContainerInfo) bool {
	l := c.GetLinuxInfo()
	return l == nil || l.ShareCgroups == nil || l.GetShareCgroups()
}

// CombinedLimits returns the combined resource limits of an executor and its tasks. A resource is limited if any task
// has a limit for it. The executor, and any task without such a limit, then contribute their requested amount to the
// sum.
// Mesos: src/slave/slave.cpp, computeExecutorLimits.
func CombinedLimits(executor []*mesos.Resource, tasks []*mesos.TaskInfo) map[string]float64 {
	joint := make(map[string]float64)
	for _, name := range []string{"cpus", "mem"} {
		limited := false
		sum := scalarOf(executor, name)
		for _, t := range tasks {
			l, ok := Limits(t.GetLimits())[name]
			if limited = limited || ok; !ok {
				l = scalarOf(t.GetResources(), name)
			}
			sum += l
		}
		if limited {
			joint[name] = sum
		}
	}
	if len(joint) == 0 {
		return nil
	}
	return joint
}

func scalarOf(rs []*mesos.Resource, name string) (sum float64) {
	for _, r := range rs {
		if r.GetName() == name {
			sum += r.GetScalar().GetValue()
		}
	}
	return math.Round(sum*resource.Milli) / resource.Milli
}
