package object

import (
	"math"
	"slices"
)

// ContainerStatus is the kubelet's report about a container.
type ContainerStatus struct {
	Name      string       `json:"name"`
	Allocated ResourceList `json:"allocatedResources"` // the requests that the kubelet has accepted
}

// ResizePending reports whether the kubelet has deferred or rejected the requests in the pod's specification.
func (p *Pod) ResizePending() bool {
	return FindCondition(p.Status.Conditions, "PodResizePending").Status == "True"
}

// AllocatedRequests is like Requests, but returns the values that the kubelet has accepted.
func (p *Pod) AllocatedRequests() ResourceList {
	if p.Status.Allocated != (ResourceList{}) {
		return p.Status.Allocated
	}
	statuses := slices.Concat(p.Status.InitContainers, p.Status.Containers)
	return p.resized(func(c *Container) {
		if i := slices.IndexFunc(statuses, func(s ContainerStatus) bool { return s.Name == c.Name }); i >= 0 {
			c.Resources.Requests = statuses[i].Allocated
		}
	}).Requests()
}

// ShrunkTo returns the pod's specification. If its requests exceed the limit, they are reduced proportionally.
func (p *Pod) ShrunkTo(limit ResourceList) PodSpec {
	total, overhead := p.Requests(), p.Spec.Overhead
	shrink := func(resources *Resources) {
		r := &resources.Requests
		if total.CPU.Milli() > limit.CPU.Milli() {
			r.CPU = scale(r.CPU*1000, limit.CPU-overhead.CPU, total.CPU-overhead.CPU) / 1000
		}
		if total.Memory > limit.Memory {
			r.Memory = scale(r.Memory, limit.Memory-overhead.Memory, total.Memory-overhead.Memory)
		}
		if p.Status.QOSClass == "Guaranteed" { // a resize must not change the class
			resources.Limits = *r
		}
	}
	spec := p.resized(func(c *Container) { shrink(&c.Resources) }).Spec
	// Only Kubernetes 1.36 and later can resize the rest. Before that, it cannot have outgrown the limit.
	shrink(&spec.Resources)
	for i, c := range spec.InitContainers {
		if r := c.Resources.Requests; r.CPU.Milli() > limit.CPU.Milli() || r.Memory > limit.Memory {
			shrink(&spec.InitContainers[i].Resources)
		}
	}
	return spec
}

// scale returns q*part/whole, rounded down. A positive quantity stays positive.
func scale(q, part, whole Quantity) Quantity {
	if q == 0 {
		return 0
	}
	return max(Quantity(math.Floor(float64(q*part/whole)+1e-6)), 1)
}

// resized returns a copy of the pod in which change was applied to the containers and sidecars.
func (p *Pod) resized(change func(*Container)) *Pod {
	next := *p
	next.Spec.InitContainers, next.Spec.Containers = slices.Clone(p.Spec.InitContainers), slices.Clone(p.Spec.Containers)
	for i, c := range next.Spec.InitContainers {
		if c.RestartPolicy == "Always" {
			change(&next.Spec.InitContainers[i])
		}
	}
	for i := range next.Spec.Containers {
		change(&next.Spec.Containers[i])
	}
	return &next
}
