package builtin

import (
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// NodeObstacle returns why none of the agents can ever meet one of a framework's requests, or "". The reason is the one
// that a service or job of that size gets.
func NodeObstacle(f *mesos.FrameworkInfo, role string, requests []*mesos.Request, agents []*mesos.AgentInfo) string {
	cause := ""
	for _, request := range requests {
		var machines []placement.Machine
		for _, a := range agents {
			if request.AgentId == nil || request.GetAgentId().GetValue() == a.GetId().GetValue() {
				machines = append(machines, placement.MachineOf(a))
			}
		}
		size := resource.Of(request.GetResources()...)
		amount := func(name string) float64 { return float64(size.Scalar(name)) / resource.Milli }
		task := &definition.App{
			Role: role, Pools: pool.OfFramework(f),
			CPUs: amount("cpus"), Mem: amount("mem"), Disk: amount("disk"), GPUs: amount("gpus"),
		}

		found := placement.NodeObstacle(placement.Waiting{App: task, Tasks: 1}, machines)
		if found == nil {
			return ""
		}
		cause = found.String()
	}
	return cause
}
