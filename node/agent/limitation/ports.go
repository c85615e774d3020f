package limitation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/isolate/network/ports"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// PortRules configures the detection of tasks on the host network that listen on TCP ports that were not allocated to
// them. Mesos: src/slave/containerizer/mesos/isolators/network/ports.cpp.
type PortRules struct {
	Enforce  bool             // kill containers that listen on unallocated ports [off]
	Interval time.Duration    // time between checks [30s]
	Own      bool             // check only the ports that the agent offers [all]
	Range    []resource.Range // check only these ports [all]

	List func() (ListeningPorts, error) // lists the listening ports; for tests [queries the kernel]
}

// ListeningPorts holds the listening ports by cgroup ID, and a function that lists the cgroup IDs under a directory.
type ListeningPorts struct {
	Ports   map[uint64][]uint16
	Cgroups func(dir string) ([]uint64, error)
}

func queryListening() (ListeningPorts, error) {
	found, err := ports.Listening()
	return ListeningPorts{found, ports.CgroupIDs}, err
}

// Listeners returns the ports that each container listens on. dirs maps container IDs to cgroup v2 directories.
func (r PortRules) Listeners(dirs map[string]string) (map[string][]uint16, error) {
	if r.List == nil {
		r.List = queryListening
	}
	found, err := r.List()
	if err != nil || len(found.Ports) == 0 {
		return nil, err
	}
	out := map[string][]uint16{}
	for container, dir := range dirs {
		inodes, err := found.Cgroups(dir)
		if err != nil {
			return nil, err
		}
		for _, i := range inodes {
			out[container] = append(out[container], found.Ports[i]...)
		}
	}
	return out, nil
}

// Check returns a Violation if the container listens on a port that is not in allowed, and nil otherwise. It considers
// only the ports that the rules select. own holds the ports that the agent offers.
func (r PortRules) Check(container string, listens []uint16, allowed, own []resource.Range) *Violation {
	checked := r.Range
	if r.Own {
		checked = own
	}
	var stray []*mesos.Value_Range
	var names []string
	slices.Sort(listens)
	for _, p := range slices.Compact(listens) {
		if (among(checked, p) || len(checked) == 0 && !r.Own) && !among(allowed, p) {
			stray = append(stray, &mesos.Value_Range{Begin: new(uint64(p)), End: new(uint64(p))})
			names = append(names, fmt.Sprint(p))
		}
	}
	if len(stray) == 0 {
		return nil
	}
	return &Violation{
		Container: container, Reason: mesos.TaskStatus_REASON_CONTAINER_LIMITATION,
		Message:   "Container is listening on unallocated port(s): " + strings.Join(names, ", "),
		Resources: []*mesos.Resource{{Name: new("ports"), Type: mesos.Value_RANGES.Enum(), Ranges: &mesos.Value_Ranges{Range: stray}}},
	}
}

func among(all []resource.Range, p uint16) bool {
	return slices.ContainsFunc(all, func(r resource.Range) bool { return r.Begin <= uint64(p) && uint64(p) <= r.End })
}
