package node

import (
	"net/netip"
	"strings"

	"muster/isolate"
	"muster/isolate/network/ports"
	"muster/isolate/runc/state"
	"muster/node/api"
)

// callerResolver returns a function that identifies the container that sent an API request. The function looks at the
// cgroup of the client's socket, which a task cannot change. callerResolver fails if the kernel does not support this
// lookup.
func (n *Node) callerResolver() (api.Caller, error) {
	if err := ports.CheckOwnerSupport(); err != nil {
		return nil, err
	}
	above := strings.Trim(n.cfg.CgroupRoot, "/")
	return func(client, server netip.AddrPort) (string, error) {
		cgroup, err := ports.Owner(client, server)
		if err != nil {
			return "", err
		}
		return containerOf(cgroup, above, func(id isolate.ID) bool {
			_, err := n.machine.Driver.Status(id)
			return err == nil
		}), nil
	}, nil
}

// containerOf returns the outermost container that owns cgroup, or "" if there is none. The parameter `above` is the
// configured root cgroup for containers. Containers that were started before the root was reconfigured are still under
// the old root.
func containerOf(cgroup, above string, runs func(isolate.ID) bool) string {
	for _, parent := range state.ParentCgroups(above) {
		if below, ok := strings.CutPrefix(cgroup, "/"+parent+"/"); ok {
			container, _, _ := strings.Cut(below, "/")
			return container
		}
	}
	for name := range strings.SplitSeq(strings.Trim(cgroup, "/"), "/") {
		if runs(isolate.ID(name)) {
			return name
		}
	}
	return ""
}
