package runc

import (
	"fmt"
	"math/bits"
	"strings"

	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
	"muster/offers/mesos"
)

// capabilities is a set of Linux capabilities, with one bit for each in the kernel's numbering.
type capabilities uint64

// defaultCapabilities is the capability set that root gets in a container that requests none. It is Docker's default
// set without CAP_MKNOD.
const defaultCapabilities = capabilities(1<<unix.CAP_AUDIT_WRITE | 1<<unix.CAP_CHOWN | 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_FOWNER |
	1<<unix.CAP_FSETID | 1<<unix.CAP_KILL | 1<<unix.CAP_NET_BIND_SERVICE | 1<<unix.CAP_NET_RAW |
	1<<unix.CAP_SETFCAP | 1<<unix.CAP_SETGID | 1<<unix.CAP_SETPCAP | 1<<unix.CAP_SETUID | 1<<unix.CAP_SYS_CHROOT)

// firstCapability is the Mesos enum value for the kernel's capability number 0. Mesos numbers the other capabilities
// consecutively, in the kernel's order.
const firstCapability = mesos.CapabilityInfo_CHOWN

func ownCapabilities() (capabilities, error) {
	var data [2]unix.CapUserData
	head := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	if err := unix.Capget(&head, &data[0]); err != nil {
		return 0, fmt.Errorf("read the daemon's capabilities: %w", err)
	}
	return capabilities(data[1].Permitted)<<32 | capabilities(data[0].Permitted), nil
}

// parseCapabilities converts a CapabilityInfo to a set. field is the name to use in errors.
func parseCapabilities(field string, info *mesos.CapabilityInfo) (capabilities, error) {
	var set capabilities
	for i, c := range info.GetCapabilities() {
		if c < firstCapability || c > mesos.CapabilityInfo_CHECKPOINT_RESTORE {
			return 0, fmt.Errorf("%s: capabilities[%d]: %d is not a known capability", field, i, c)
		}
		set |= 1 << (c - firstCapability)
	}
	return set, nil
}

func (s capabilities) has(number int) bool { return s&(1<<number) != 0 }

// names returns the names that libcontainer and seccomp profiles use, such as CAP_CHOWN.
func (s capabilities) names() []string {
	names := make([]string, 0, bits.OnesCount64(uint64(s)))
	for left := uint64(s); left != 0; left &= left - 1 {
		names = append(names, "CAP_"+(firstCapability+mesos.CapabilityInfo_Capability(bits.TrailingZeros64(left))).String())
	}
	return names
}

func (s capabilities) String() string {
	if s == 0 {
		return "none"
	}
	return strings.ReplaceAll(strings.Join(s.names(), ", "), "CAP_", "")
}

// capabilities returns a container's effective and bounding capability sets. If the container requests only a bounding
// set, the default effective set is reduced to fit. It is an error to request a capability that the node does not allow
// or that this process does not hold. Mesos: src/slave/containerizer/mesos/isolators/linux/capabilities.cpp.
func (r *rights) capabilities(linux *mesos.LinuxInfo, withheld capabilities) (effective, bounding capabilities, err error) {
	field, wanted := "effective_capabilities", linux.GetEffectiveCapabilities()
	if old := linux.GetCapabilityInfo(); old != nil {
		if wanted != nil {
			return 0, 0, invalid("capability_info and effective_capabilities cannot both be set")
		}
		field, wanted = "capability_info", old
	}
	effective, bounding = r.effective&^withheld, r.effective&^withheld
	if wanted != nil {
		if effective, err = r.checkRequested(field, wanted, withheld); err != nil {
			return 0, 0, err
		}
		bounding = effective
	}
	if limit := linux.GetBoundingCapabilities(); limit != nil {
		if bounding, err = r.checkRequested("bounding_capabilities", limit, withheld); err != nil {
			return 0, 0, err
		}
		if wanted == nil {
			effective &= bounding
		}
	}
	if beyond := effective &^ bounding; beyond != 0 {
		return 0, 0, invalid("%s: %v are not among its bounding_capabilities", field, beyond)
	}
	// Default capabilities that this process does not hold are dropped without an error.
	return effective & r.held, bounding & r.held, nil
}

// checkRequested parses a set that a container requests, and checks that it can be granted.
func (r *rights) checkRequested(field string, info *mesos.CapabilityInfo, withheld capabilities) (capabilities, error) {
	set, err := parseCapabilities(field, info)
	if err != nil {
		return 0, invalid("%w", err)
	}
	if beyond := set &^ r.bounding; beyond != 0 {
		return 0, invalid("%s: %v are not allowed on this node; allowed capabilities: %v", field, beyond, r.bounding)
	}
	if beyond := set & withheld; beyond != 0 {
		return 0, invalid("%s: %v are not allowed on this node with host networking", field, beyond)
	}
	if beyond := set &^ r.held; beyond != 0 {
		return 0, invalid("%s: cannot grant %v, which this node's daemon does not have", field, beyond)
	}
	return set, nil
}

// privileged returns the capabilities and devices of a privileged container. It gets all host devices, and those of the
// requested capabilities that this process holds.
func (r *rights) privileged(linux *mesos.LinuxInfo) (capabilities, []state.Device, error) {
	set, err := parseCapabilities("effective_capabilities", linux.GetEffectiveCapabilities())
	if err != nil {
		return 0, nil, invalid("%w", err)
	}
	devices, err := hostDevices()
	return set & r.held, devices, err
}

// warnOfMissingCapabilities logs a warning if containers are configured to have capabilities that this process does not
// hold.
func (d *Driver) warnOfMissingCapabilities() {
	if missing := (d.rights.effective | d.rights.bounding) &^ d.rights.held; missing != 0 {
		d.log.Warn("containers will run without the capabilities that the daemon itself lacks", "capabilities", missing.String())
	}
}
