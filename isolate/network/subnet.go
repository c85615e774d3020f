package network

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"muster/isolate"
	"muster/isolate/network/bridge"
)

const (
	// SubnetLabel is the NetworkInfo label with which a privileged container requests a routed subnet of cluster
	// addresses, in addition to its own address. Its value is "true" or "false".
	SubnetLabel = "muster.subnet"
	// SubnetVariable is the environment variable that holds the container's routed subnet in CIDR notation.
	SubnetVariable = "MUSTER_SUBNET"
)

// wantsSubnet reports whether a request includes a routed subnet. It fails if the container cannot have one.
func (s *Step) wantsSubnet(spec *isolate.Spec, w request) (bool, error) {
	value := "false"
	for _, label := range w.info.GetLabels().GetLabels() {
		if label.GetKey() == SubnetLabel {
			value = label.GetValue()
		}
	}
	var problem string
	switch {
	case value == "false":
		return false, nil
	case value != "true":
		problem = fmt.Sprintf("%q is neither true nor false", value)
	case w.name != Name:
		problem = fmt.Sprintf("network %q has no routed subnets; use network %q", w.name, Name)
	case !spec.Privileged:
		problem = "only a privileged container can have a subnet"
	case !s.cfg.routed:
		problem = "the cluster network is off on this node, or container_subnet is set"
	default:
		return true, nil
	}
	return false, fmt.Errorf("%w: label %s: %s", isolate.ErrStart, SubnetLabel, problem)
}

var errNoSubnet = errors.New("failed to allocate a subnet")

// tryLeaseWithSubnet leases an address and a routed subnet. If the node has no free block, it requests one from the
// leader and returns errNoSubnet.
func (s *Step) tryLeaseWithSubnet(id isolate.ID, ports []bridge.Port) (bridge.Lease, error) {
	l, err := s.bridge.LeaseWithSubnet(string(id), s.linkName(id), ports)
	if errors.Is(err, bridge.ErrNoFreeAddress) {
		s.cluster.RefreshRequirements()
		return l, fmt.Errorf("%w: %w; see `muster network status`", errNoSubnet, err)
	}
	return l, err
}

// exportSubnet sets SubnetVariable if the container has a routed subnet.
func exportSubnet(spec *isolate.Spec, r *record) {
	for _, j := range r.Joined {
		if j.Lease != nil && j.Lease.Subnet.IsValid() {
			isOld := func(v string) bool { return strings.HasPrefix(v, SubnetVariable+"=") }
			others := slices.DeleteFunc(slices.Clone(spec.Env), isOld)
			spec.Env = append(others, SubnetVariable+"="+j.Lease.Subnet.String())
		}
	}
}
