package node

import (
	"net/netip"
	"strings"

	"muster/isolate"
	"muster/isolate/network/ports"
	"muster/node/api"
)

// inside tells the callers of the APIs that are tasks from all others: by the cgroup that
// their sockets belong to, which they cannot change. An error: this kernel does not let it.
func (n *Node) inside() (api.Caller, error) {
	if err := ports.Known(); err != nil {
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

// containerOf returns the outermost container that has the cgroup, "" if none has. It is below
// above, or, where that was set anew, below what it was when the container started.
func containerOf(cgroup, above string, runs func(isolate.ID) bool) string {
	if below, ok := strings.CutPrefix(cgroup, "/"+above+"/"); ok {
		container, _, _ := strings.Cut(below, "/")
		return container
	}
	for name := range strings.SplitSeq(strings.Trim(cgroup, "/"), "/") {
		if runs(isolate.ID(name)) {
			return name
		}
	}
	return ""
}
