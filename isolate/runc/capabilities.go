package runc

import (
	"fmt"
	"math/bits"
	"strings"

	"golang.org/x/sys/unix"

	"muster/offers/mesos"
)

// capabilities is a set of Linux capabilities, with one bit for each in the kernel's numbering.
type capabilities uint64

// defaultCapabilities is the capability set that root gets in a container that requests none. It is Docker's default
// set without CAP_MKNOD.
const defaultCapabilities = capabilities(1<<unix.CAP_AUDIT_WRITE | 1<<unix.CAP_CHOWN | 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_FOWNER |
	1<<unix.CAP_FSETID | 1<<unix.CAP_KILL | 1<<unix.CAP_NET_BIND_SERVICE | 1<<unix.CAP_NET_RAW |
	1<<unix.CAP_SETFCAP | 1<<unix.CAP_SETGID | 1<<unix.CAP_SETPCAP | 1<<unix.CAP_SETUID | 1<<unix.CAP_SYS_CHROOT)

const (
	allCapabilities = capabilities(1<<(unix.CAP_CHECKPOINT_RESTORE+1) - 1) // those that Mesos's messages can name
	netRaw          = capabilities(1 << unix.CAP_NET_RAW)
)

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

// warnOfMissingCapabilities logs a warning if containers are configured to have capabilities that this process does not
// hold.
func (d *Driver) warnOfMissingCapabilities() {
	if missing := (d.rights.effective | d.rights.bounding) &^ d.rights.held; missing != 0 {
		d.log.Warn("containers will run without the capabilities that the daemon itself lacks", "capabilities", missing.String())
	}
}
