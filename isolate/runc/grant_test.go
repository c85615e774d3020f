package runc_test

import (
	"fmt"
	"testing"

	"muster/isolate"
	"muster/isolate/runc"
	"muster/offers/mesos"
)

func TestDockerParametersChangeOnlyTheirCapabilities(t *testing.T) {
	const (
		defaults    = 0xa00405fb // in the host network, so without NET_RAW
		chownBit    = 1 << 0
		killBit     = 1 << 5
		netAdminBit = 1 << 12

		chown    = mesos.CapabilityInfo_CHOWN
		kill     = mesos.CapabilityInfo_KILL
		netAdmin = mesos.CapabilityInfo_NET_ADMIN
	)
	type changes = isolate.CapabilityChanges
	list := func(c ...mesos.CapabilityInfo_Capability) []mesos.CapabilityInfo_Capability { return c }
	allButTwo := isolate.AllCapabilities().Capabilities[2:] // without CHOWN and DAC_OVERRIDE
	lenient := runc.Privileges{Bounding: isolate.AllCapabilities()}

	for name, c := range map[string]struct {
		node        runc.Privileges
		linux       *mesos.LinuxInfo
		changes     changes
		root, other uint64
	}{
		"drop":             {changes: changes{Drop: list(kill)}, root: defaults &^ killBit},
		"drop all":         {changes: changes{DropAll: true}},
		"add a default":    {changes: changes{Add: list(kill)}, root: defaults, other: killBit},
		"add":              {lenient, nil, changes{Add: list(netAdmin)}, defaults | netAdminBit, netAdminBit},
		"add and drop one": {changes: changes{Add: list(kill), Drop: list(kill)}, root: defaults, other: killBit},
		"drop all and add": {changes: changes{Add: list(kill), DropAll: true}, root: killBit, other: killBit},
		"add all and drop": {changes: changes{AddAll: true, Drop: allButTwo}, root: 3},
		"drop on a node with a small bounding set": {
			node: runc.Privileges{Bounding: caps(chown, kill)}, changes: changes{Drop: list(kill)}, root: chownBit,
		},
		"drop on a node with its own default": {
			node:    runc.Privileges{Effective: caps(chown, kill, netAdmin), Bounding: isolate.AllCapabilities()},
			changes: changes{Drop: list(kill)}, root: chownBit, other: chownBit,
		},
		"drop from linux_info": {
			lenient, &mesos.LinuxInfo{EffectiveCapabilities: caps(kill, netAdmin)}, changes{Drop: list(kill)},
			netAdminBit, netAdminBit,
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			b.cfg.Rights = c.node
			b.Driver = b.open()
			for user, want := range map[string]uint64{"root": c.root, "nobody": c.other} {
				parent, task := b.with(c.linux, "sleep 1000"), b.with(c.linux, "cat /proc/self/status")
				parent.User, task.User = user, user
				parent.Capabilities, task.Capabilities = c.changes, c.changes
				b.start(parent)
				b.expectCapabilities(task, want, c.root)
				b.expectCapabilities(b.debug(parent, "cat /proc/self/status"), want, c.root)

				asRoot := b.debug(parent, "cat /proc/self/status")
				asRoot.User = "root"
				b.expectCapabilities(asRoot, c.root, c.root)
			}
		})
	}
}

func TestCapAddCannotExceedWhatTheNodeAllows(t *testing.T) {
	b := newBench(t)
	for capability, want := range map[mesos.CapabilityInfo_Capability]string{
		mesos.CapabilityInfo_NET_RAW:   "cap-add: NET_RAW are not allowed on this node with host networking",
		mesos.CapabilityInfo_SYS_ADMIN: "cap-add: SYS_ADMIN are not allowed on this node;",
	} {
		spec := b.shell("")
		spec.Capabilities.Add = caps(capability).Capabilities
		b.expectRejected(spec, want)
	}
}

func TestPrivilegedContainerLosesDroppedCapabilities(t *testing.T) {
	b := newBench(t)
	for user, want := range map[string]uint64{"root": 1, "nobody": 0} {
		spec := privileged(b.shell("cat /proc/self/status"))
		spec.User = user
		spec.Capabilities = isolate.CapabilityChanges{DropAll: true, Add: caps(mesos.CapabilityInfo_CHOWN).Capabilities}
		b.expectCapabilities(spec, want, 1)
	}
}

// expectCapabilities runs a container that prints /proc/self/status.
func (b *bench) expectCapabilities(spec isolate.Spec, effective, bounding uint64) {
	b.t.Helper()
	_, out := b.run(spec)
	for set, mask := range map[string]uint64{"CapEff": effective, "CapPrm": effective, "CapBnd": bounding} {
		if got, want := status(out)[set], fmt.Sprintf("%016x", mask); got != want {
			b.t.Errorf("user %q, debug container %t: %s is %s, want %s", spec.User, spec.Debug, set, got, want)
		}
	}
}
