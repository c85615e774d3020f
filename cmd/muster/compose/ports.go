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

// releaseMovedPorts stops publishing the ports that move from one service to another. The cluster would otherwise
// reject whichever service is updated first.
func (u *update) releaseMovedPorts() error {
	owners := map[definition.Published]string{}
	for _, unit := range u.units {
		var next struct{ Publish []definition.Published }
		if err := convert(unit.Definition, &next); err != nil {
			return err
		}
		for _, p := range next.Publish {
			owners[p] = unit.ID
		}
	}
	for _, a := range u.current.services {
		kept := slices.DeleteFunc(slices.Clone(a.Publish), func(p definition.Published) bool {
			for other, id := range owners {
				if id != a.ID && p.Overlaps(other) {
					return true
				}
			}
			return false
		})
		if len(kept) < len(a.Publish) && u.obsolete().service(a.ID) == nil {
			if err := updateService(u.cmd.Context(), u.nodes, a.ID, map[string]any{"publish": kept}); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkPorts waits until some nodes serve the published ports. It warns of each node that cannot open a port, and
// returns an error if none of them can.
func (u *update) checkPorts(state *deployed) error {
	var errs []error
	for _, unit := range u.units {
		a := state.service(unit.ID)
		if a == nil || len(a.Publish) == 0 || a.Running == 0 {
			continue
		}
		listening := slices.DeleteFunc(slices.Clone(u.targets), func(t target) bool {
			return !slices.ContainsFunc(a.Publish, func(p definition.Published) bool { return t.opens(a, p) })
		})
		targets := listening[:min(len(listening), maxNodeQueries)]
		ports := make([][]portstatus.Port, len(targets))
		var queries sync.WaitGroup
		for i, t := range targets {
			queries.Go(func() { ports[i] = u.awaitPorts(t, a) })
		}
		queries.Wait()
		for _, p := range a.Publish {
			var failures []string
			for i, t := range targets {
				if at := portIndex(ports[i], a, p); at >= 0 && ports[i][at].Error != "" {
					failures = append(failures, t.Name+": "+ports[i][at].Error)
				}
			}
			if len(failures) == 0 {
				continue
			}
			text := fmt.Sprintf("services.%s.ports: %s is not open on %s", a.Labels[translate.ServiceLabel], p,
				strings.Join(failures, "; "))
			opening := slices.DeleteFunc(slices.Clone(listening), func(t target) bool { return !t.opens(a, p) })
			if len(failures) >= len(opening) {
				errs = append(errs, errors.New(text))
			} else {
				warnf(u.cmd, "%s", text)
			}
		}
	}
	return errors.Join(errs...)
}

// opens reports whether the node should open one of a service's ports.
func (t target) opens(a *marathon.App, p definition.Published) bool {
	if s, found := placement.PortSelector(a.App, p); p.Nodes == definition.AllNodes || (found && s.Matcher()(t.properties)) {
		return true
	}
	return slices.ContainsFunc(*a.Tasks, func(task marathon.Task) bool { return task.SlaveID == t.properties.Agent })
}

func portIndex(ports []portstatus.Port, a *marathon.App, p definition.Published) int {
	return slices.IndexFunc(ports, func(q portstatus.Port) bool {
		return q.Service == a.ID && int(q.Port) == p.Port && q.UDP == (p.Protocol == "udp")
	})
}

// awaitPorts waits a short time until a node has tried to open a service's ports and knows one of its instances. It
// returns the node's ports, or nothing if the node cannot be queried.
func (u *update) awaitPorts(t target, a *marathon.App) (ports []portstatus.Port) {
	ctx, cancel := context.WithTimeout(u.cmd.Context(), nodeTimeout)
	defer cancel()
	servicePath := cli.NodePath(diagnose.ServicesPath, string(t.Peer), url.Values{"name": {netmap.ServiceName(a.ID)}})
	// The check is best effort: `muster network` reports the same problems.
	_ = cli.Retry(ctx, nodeTimeout, func() (bool, error) {
		status, err := resolve.NetworkStatus(ctx, u.nodes, string(t.Peer))
		var list diagnose.ServiceList
		if err == nil {
			ports, err = status.Published, u.nodes.GetJSON(ctx, servicePath, &list)
		}
		if len(list.Services) == 0 {
			return err == nil || cli.IsOutage(err), err
		}
		pending := slices.ContainsFunc(a.Publish, func(p definition.Published) bool {
			hasAddress := p.Address == "" || strings.HasPrefix(p.Address, "127.")
			return hasAddress && t.opens(a, p) && portIndex(ports, a, p) < 0
		})
		return pending || list.Services[0].Ready == 0, err
	})
	return ports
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
