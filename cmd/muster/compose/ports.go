package compose

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/resolve"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/marathon"
	"muster/node/netmap"
	"muster/node/network/diagnose"
	"muster/node/network/publish/portstatus"
)

// checkPorts waits until some nodes have opened the published ports, and with untilReady until they know a ready
// instance. It fails if a port is closed on a node with an instance or on all nodes, and warns of any other node.
func (u *update) checkPorts(state *deployed, untilReady bool) error {
	var published []*marathon.App
	for _, unit := range u.units {
		if a := state.service(unit.ID); a != nil && len(a.Publish) > 0 && a.Running > 0 {
			published = append(published, a)
		}
	}

	targets := u.selectPortTargets(published)
	ports := make([][]portstatus.Port, len(targets))
	var queries sync.WaitGroup
	for i, t := range targets {
		queries.Go(func() { ports[i] = u.awaitPorts(t, published, untilReady) })
	}
	queries.Wait()

	var errs []error
	for _, a := range published {
		for _, p := range a.Publish {
			errs = append(errs, u.checkPort(a, p, targets, ports))
		}
	}
	return errors.Join(errs...)
}

// selectPortTargets returns some of the nodes that open ports of the services. It prefers those with instances.
func (u *update) selectPortTargets(published []*marathon.App) []target {
	var hosts, others []target
	for _, t := range u.targets {
		opensSome := func(a *marathon.App) bool {
			return slices.ContainsFunc(a.Publish, func(p definition.Published) bool { return t.opens(a, p) })
		}
		if slices.ContainsFunc(published, t.hasInstance) {
			hosts = append(hosts, t)
		} else if slices.ContainsFunc(published, opensSome) {
			others = append(others, t)
		}
	}
	return slices.Concat(hosts, others)[:min(len(hosts)+len(others), maxNodeQueries)]
}

// checkPort is the part of checkPorts for one port. ports has the ports of each target.
func (u *update) checkPort(a *marathon.App, p definition.Published, targets []target, ports [][]portstatus.Port) error {
	var failures []string
	isFatal := false
	for i, t := range targets {
		if at := portIndex(ports[i], a, p); at >= 0 && ports[i][at].Error != "" {
			failures = append(failures, t.Name+": "+ports[i][at].Error)
			isFatal = isFatal || t.hasInstance(a)
		}
	}
	if len(failures) == 0 {
		return nil
	}

	text := fmt.Sprintf("services.%s.ports: %s is not open on %s", a.Labels[translate.ServiceLabel], p,
		strings.Join(failures, "; "))
	opening := slices.DeleteFunc(slices.Clone(u.targets), func(t target) bool { return !t.opens(a, p) })
	if isFatal || len(failures) >= len(opening) {
		return errors.New(text)
	}
	warnf(u.cmd, "%s", text)
	return nil
}

// opens reports whether the node should open one of a service's ports.
func (t target) opens(a *marathon.App, p definition.Published) bool {
	if s, found := placement.PortSelector(a.App, p); p.Nodes == definition.AllNodes || (found && s.Matcher()(t.properties)) {
		return true
	}
	return t.hasInstance(a)
}

func (t target) hasInstance(a *marathon.App) bool {
	return slices.ContainsFunc(*a.Tasks, func(task marathon.Task) bool { return task.SlaveID == t.properties.Agent })
}

func portIndex(ports []portstatus.Port, a *marathon.App, p definition.Published) int {
	return slices.IndexFunc(ports, func(q portstatus.Port) bool {
		return q.Service == a.ID && int(q.Port) == p.Port && q.UDP == (p.Protocol == "udp")
	})
}

// awaitPorts waits a short time until a node has tried to open the ports of the services. It returns the node's ports,
// or nothing if the node cannot be queried.
func (u *update) awaitPorts(t target, published []*marathon.App, untilReady bool) (ports []portstatus.Port) {
	ctx, cancel := context.WithTimeout(u.cmd.Context(), nodeTimeout)
	defer cancel()
	query := url.Values{}
	if len(published) == 1 {
		query.Set("name", netmap.ServiceName(published[0].ID))
	}

	// The check is best effort: `muster network` reports the same problems.
	_ = cli.Retry(ctx, nodeTimeout, func() (bool, error) {
		status, err := resolve.NetworkStatus(ctx, u.nodes, string(t.Peer))
		if err != nil {
			return cli.IsOutage(err), err
		}
		ports = status.Published

		var list diagnose.ServiceList
		if err := u.nodes.GetJSON(ctx, cli.NodePath(diagnose.ServicesPath, string(t.Peer), query), &list); err != nil {
			return cli.IsOutage(err), err
		}
		return slices.ContainsFunc(published, func(a *marathon.App) bool {
			isKnown := slices.ContainsFunc(list.Services, func(s diagnose.Service) bool {
				return s.Name == netmap.ServiceName(a.ID) && (s.Ready > 0 || !untilReady)
			})
			return t.awaitsService(a, isKnown, ports)
		}), nil
	})
	return ports
}

// awaitsService reports whether the node has yet to learn of a service whose ports it opens, or to try one of them.
func (t target) awaitsService(a *marathon.App, isKnown bool, ports []portstatus.Port) bool {
	return slices.ContainsFunc(a.Publish, func(p definition.Published) bool {
		hasAddress := p.Address == "" || strings.HasPrefix(p.Address, "127.")
		return t.opens(a, p) && (!isKnown || (hasAddress && portIndex(ports, a, p) < 0))
	})
}

// formatPorts lists the ports on which clients outside the cluster reach a service.
func formatPorts(a *marathon.App) string {
	var ports []string
	for _, p := range joinConsecutive(a.Publish) {
		text := fmt.Sprintf("%s->%d", strings.TrimSuffix(p.String(), "/tcp"), p.TargetPort)
		if p.EndPort != 0 {
			text += fmt.Sprintf("-%d", p.TargetPort+p.EndPort-p.Port)
		}
		ports = append(ports, text)
	}
	for _, e := range a.Expose {
		ports = append(ports, e.Address())
	}
	for _, t := range *a.Tasks {
		for _, p := range hostPorts(a, t) {
			ports = append(ports, fmt.Sprintf("%s:%d->%d", p.URL, p.PublishedPort, p.TargetPort))
		}
	}
	return strings.Join(ports, ", ")
}

// joinConsecutive turns each run of three or more consecutive ports into a range, for display.
func joinConsecutive(all []definition.Published) (out []definition.Published) {
	for len(all) > 0 {
		p, count := all[0], 1
		for next := p; count < len(all) && p.EndPort == 0; count++ {
			if next.Port, next.TargetPort = next.Port+1, next.TargetPort+1; all[count] != next {
				break
			}
		}
		if count < 3 {
			count = 1
		} else {
			p.EndPort = p.Port + count - 1
		}
		out, all = append(out, p), all[count:]
	}
	return out
}

// hostPorts returns the ports that only a task's own node forwards to it.
func hostPorts(a *marathon.App, t marathon.Task) (ports []publisher) {
	mapped := slices.DeleteFunc(slices.Clone(t.Ports), func(port uint64) bool { return port == 0 })
	for i := 0; a.Container != nil && i < len(a.Container.PortMappings) && len(mapped) > 0; i++ {
		if m := a.Container.PortMappings[i]; m.HostPort != nil {
			ports, mapped = append(ports, publisher{t.Host, m.ContainerPort, int(mapped[0]), m.Protocol}), mapped[1:]
		}
	}
	return ports
}
