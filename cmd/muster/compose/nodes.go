package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/cmd/muster/compose/allow"
	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/nodewarnings"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/marathon"
	clusterstorage "muster/node/frameworks/storage"
)

const (
	nodeTimeout    = 5 * time.Second // for a query of one node
	maxNodeQueries = 16              // concurrent
)

// target is a node that accepts tasks.
type target struct {
	apitypes.NodeView
	properties *placement.Node
	freeMem    float64
	gpus       float64 // including those in use
}

func fetchTargets(ctx context.Context, nodes *client.Client) ([]target, error) {
	active, err := resolve.ActiveNodes(ctx, nodes)
	if err != nil {
		return nil, err
	}
	var targets []target
	for _, n := range active {
		total := output.SumScalars(n.Agent.GetTotalResources())
		free := total["mem"] - output.SumScalars(n.Agent.GetAllocatedResources())["mem"]
		targets = append(targets, target{n.NodeView, placement.NodeOf(n.Agent.GetAgentInfo()), free, total["gpus"]})
	}
	return targets, nil
}

// selectNodes keeps the project away from nodes outside the cluster network, where its names would not resolve.
func (u *update) selectNodes(all []target) error {
	var peers, avoided []string
	for _, t := range all {
		peers = append(peers, string(t.Peer))
	}
	absences := resolve.OutsideNetwork(u.cmd.Context(), u.nodes, peers)
	var faults []string
	for i, t := range all {
		switch fault := t.properties.NetworkFault(); {
		case fault != "": // the scheduler avoids the node while the fault lasts, so the services need no constraint
			faults = append(faults, t.Name+": "+fault)
		case absences[i].Reason != "":
			avoided = append(avoided, t.properties.Host)
		default:
			u.targets = append(u.targets, t)
		}
	}
	if len(faults) > 0 && len(u.targets) == 0 {
		return fmt.Errorf("a Compose project needs the cluster network, but no node can provide it (%s): "+
			"see `muster status`", faults[0])
	}
	for _, fault := range faults {
		output.Notef(u.cmd, "not using %s", fault)
	}
	if len(avoided) > 0 && len(u.targets) == 0 {
		return fmt.Errorf("a Compose project needs the cluster network, but no node takes part in it (%s: %s): "+
			"set cluster_network to on", all[0].Name, absences[0].Reason)
	}
	if len(avoided) > 0 {
		output.Notef(u.cmd, "not using %s outside the cluster network: %s", output.Count(len(avoided), "node"),
			output.JoinTruncated(avoided, ", "))
	}
	u.avoided = avoided
	return nil
}

// printNodeWarnings prints the warnings of the nodes that have the project's containers, once for each node.
func (u *update) printNodeWarnings(state *deployed) {
	if u.nodeWarnings == nil {
		u.nodeWarnings = nodewarnings.New(u.cmd, u.nodes)
	}
	var agents []string
	for _, unit := range u.units {
		agents = append(agents, nodewarnings.AgentsOf(state.service(unit.ID))...)
	}
	u.nodeWarnings.Print(agents)
}

// assignNodes chooses a node for each set of units that share volumes.
func (u *update) assignNodes() error {
	for _, unit := range u.project.Units {
		unit.AvoidNodes(u.avoided)
	}
	for _, units := range u.project.Colocated {
		host, err := u.hostFor(units)
		if err != nil {
			return err
		}
		for _, unit := range units {
			chosen := host
			if u.isTracked(units) && !unit.HasHostData() { // another choice would be a change, and run a job again
				chosen = cmp.Or(u.input.Deployed[unit.ID].Labels[translate.NodeLabel], host)
			}
			unit.PinToNode(host, chosen)
		}
	}
	return nil
}

// isTracked reports whether the cluster tracks the shared volumes of colocated units, and keeps the units with them.
func (u *update) isTracked(units []*translate.Unit) bool {
	return slices.ContainsFunc(units, func(unit *translate.Unit) bool {
		return slices.ContainsFunc(unit.Shared, func(v *storage.Volume) bool { return u.storage.Tracked[v.Path] != "" })
	}) && !slices.ContainsFunc(units, func(unit *translate.Unit) bool { return unit.Definition["mode"] == definition.Global })
}

// hostFor returns the node for units that share volumes: the node that already has their data, or else the best
// matching node.
func (u *update) hostFor(units []*translate.Unit) (string, error) {
	var names []string
	var constraints []definition.Constraint
	var matchers []func(*placement.Node) bool
	for _, unit := range units {
		names, constraints = append(names, unit.Name), append(constraints, unit.Constraints...)
		matchers = append(matchers, placement.Matcher(&definition.App{Constraints: unit.Constraints, Pools: unit.Pools}))
	}
	who := strings.Join(names, ", ")
	matches := func(n *placement.Node) bool {
		return !slices.ContainsFunc(matchers, func(allows func(*placement.Node) bool) bool { return !allows(n) })
	}
	for _, unit := range units {
		for _, v := range unit.Shared {
			if err := confirmClaimant(v, constraints); err != nil {
				return "", err
			}
			if err := u.selectRestoredCopy(v, constraints); err != nil {
				return "", err
			}
		}
	}
	hosts := u.hostsWithData(units)
	for _, host := range u.hostsWithHostPaths(units) {
		if !allowsHostname(constraints, host) {
			u.warnOnce(fmt.Sprintf("moving %s away from %s: the files in its host paths are not copied", who, host))
		} else if !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	switch {
	case len(hosts) > 1:
		return "", fmt.Errorf("%s share a volume or a network, but already have data on different nodes: %s",
			who, strings.Join(hosts, ", "))
	case len(hosts) == 1:
		excluded := func(t target) bool { return t.properties.Host == hosts[0] && !matches(t.properties) }
		if slices.ContainsFunc(u.targets, excluded) {
			return "", fmt.Errorf("the pools or the placement constraints of %s exclude %s, which has their volumes",
				who, hosts[0])
		}
		return hosts[0], nil
	}
	for _, t := range u.targets {
		if matches(t.properties) && u.hasUndeletedVolume(t, units) {
			return t.properties.Host, nil
		}
	}
	if err := u.checkAwaitedNodes(units, constraints); err != nil {
		return "", err
	}
	candidates, err := u.volumeCandidates(units, matches)
	if err != nil {
		return "", err
	}
	var best *target
	for i, t := range candidates {
		if u.hostsSharedNetwork(t.properties.Host, units) {
			return t.properties.Host, nil
		}
		if best == nil || u.isBetter(t, *best, units) {
			best = &candidates[i]
		}
	}
	if best == nil {
		return "", errors.New("deploy.placement: no available node satisfies the placement constraints of " + who +
			" and is in their pools")
	}
	selected := slices.ContainsFunc(units, func(unit *translate.Unit) bool { return slices.Contains(u.units, unit) })
	if paths := hostPathsOf(units); selected && len(paths) > 0 && len(candidates) > 1 {
		u.warnOnce(fmt.Sprintf("chose the node %s for %s: if the files in %s are on another node, add "+
			"`node.hostname == NODE` to deploy.placement.constraints",
			best.properties.Host, who, output.JoinTruncated(paths, ", ")))
	}
	return best.properties.Host, nil
}

// checkAwaitedNodes rejects a new shared volume while a recovery waits for a node that may already have it. The scheduler
// cannot delay the choice, as it does for persistent volumes, because the chosen node is part of the definitions.
func (u *update) checkAwaitedNodes(units []*translate.Unit, constraints []definition.Constraint) error {
	for _, unit := range units {
		if len(unit.Shared) == 0 {
			continue
		}
		for _, host := range u.inventory.awaited {
			if allowsHostname(constraints, host) {
				return fmt.Errorf("%s has not reported since the cluster was recovered, and may have the %s: start that "+
					"node, or add the placement constraint `node.hostname != %[1]s` to ignore its data; if it is lost, see "+
					"`muster cluster recovery`", host, unit.Shared[0].Source())
			}
		}
	}
	return nil
}

// isBetter reports whether a is a better node than b for units that have no node yet. Nodes do not report which host
// paths they have, so the node that the CLI is connected to is the best guess. Free memory does not count for those,
// because the next up must choose the node for which this one prints a settings command.
func (u *update) isBetter(a, b target, units []*translate.Unit) bool {
	if prepared := u.isPrepared(a, units); prepared != u.isPrepared(b, units) {
		return prepared
	}
	if len(hostPathsOf(units)) > 0 {
		return a.Self
	}
	return a.freeMem > b.freeMem
}

// hostPathsOf returns the host paths that the units mount.
func hostPathsOf(units []*translate.Unit) (paths []string) {
	for _, unit := range units {
		for _, need := range unit.Settings {
			if need.Setting == allow.HostPaths {
				paths = append(paths, strings.TrimSuffix(need.Value, ":ro"))
			}
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// hasUndeletedVolume reports whether a node has a persistent volume that one of the units adopts when it is created.
func (u *update) hasUndeletedVolume(t target, units []*translate.Unit) bool {
	return slices.ContainsFunc(u.inventory.sets, func(set marathon.VolumeSet) bool {
		return set.State == clusterstorage.Orphaned && set.Host == t.properties.Host &&
			slices.ContainsFunc(units, func(unit *translate.Unit) bool { return unit.ID == set.ServiceID })
	})
}

// confirmClaimant uses the copy that a confined node reports only if the file selects that node by name. Ignoring the
// copy could start the services on an empty volume, so the file must otherwise exclude the node.
func confirmClaimant(v *storage.Volume, constraints []definition.Constraint) error {
	switch {
	case v.Claimant == "" || !allowsHostname(constraints, v.Claimant):
	case namesHost(constraints, v.Claimant):
		v.Node = v.Claimant
	default:
		return fmt.Errorf("only the worker %s reports the %s: add the placement constraint `node.hostname == %[1]s` "+
			"to use that copy, or `node.hostname != %[1]s` to ignore it", v.Claimant, v.Source())
	}
	return nil
}

// namesHost reports whether constraints select a host, instead of only excluding others.
func namesHost(constraints []definition.Constraint, host string) bool {
	return allowsHostname(constraints, host) && !allowsHostname(constraints, host+".invalid")
}

// selectRestoredCopy switches a shared volume to its copy on another node, if its own node does not list it and the
// file excludes that node by name. Without the constraint, a node that is only offline would lose its newer data.
func (u *update) selectRestoredCopy(v *storage.Volume, constraints []definition.Constraint) error {
	hosts := u.storage.NodesWith(v.Location)
	available := slices.ContainsFunc(u.targets, func(t target) bool { return t.properties.Host == v.Node })
	if v.Node == "" || available || slices.Contains(hosts, v.Node) || allowsHostname(constraints, v.Node) {
		return nil
	}
	hosts = slices.DeleteFunc(hosts, func(host string) bool {
		return !allowsHostname(constraints, host) || u.storage.IsConfined(host) && !namesHost(constraints, host)
	})
	if len(hosts) != 1 {
		return fmt.Errorf("the placement constraints exclude %s, which has the %s: run `muster volume restore %s BACKUP "+
			"--group %s --node NODE`, and select that node", v.Node, v.Source(), v.Path, u.inventory.group)
	}
	u.warnOnce(fmt.Sprintf("using the copy of the %s on %s instead of the one on %s", v.Source(), hosts[0], v.Node))
	v.Node = hosts[0]
	return nil
}

// hostsWithData returns the nodes that have the units' shared or persistent volumes.
func (u *update) hostsWithData(units []*translate.Unit) (hosts []string) {
	for _, unit := range units {
		for _, v := range unit.Shared {
			if v.Node != "" {
				hosts = append(hosts, v.Node)
			}
		}
		for _, set := range u.inventory.sets {
			if usesVolumes(unit, set) {
				hosts = append(hosts, set.Host)
			}
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// usesVolumes reports whether an instance of a unit has some persistent volumes, or gets them when it starts. A spare
// with a higher index can be on any node, such as the copy that a user has rejected after a recovery.
func usesVolumes(unit *translate.Unit, set marathon.VolumeSet) bool {
	if set.ServiceID != unit.ID || set.Index == nil {
		return false
	}
	instances, err := strconv.Atoi(fmt.Sprint(unit.Definition["instances"])) // fails if the count is not fixed
	return set.State != clusterstorage.Spare || err != nil || *set.Index < max(instances, 1)
}

// hostsWithHostPaths returns the nodes on which the units have used their host paths.
func (u *update) hostsWithHostPaths(units []*translate.Unit) (hosts []string) {
	isHostPath := func(v definition.Volume) bool { return strings.HasPrefix(v.HostPath, "/") }
	for id, d := range u.current.summary() {
		uses := func(unit *translate.Unit) bool {
			return unit.ID == id && unit.HasHostData() || unit.SharesHostPathWith(d.Labels)
		}
		switch a := u.current.service(id); {
		case !slices.ContainsFunc(units, uses):
		case d.Labels[translate.NodeLabel] != "":
			hosts = append(hosts, d.Labels[translate.NodeLabel])
		case a != nil && a.Container != nil && slices.ContainsFunc(a.Container.Volumes, isHostPath): // not pinned yet
			for _, t := range *a.Tasks {
				hosts = append(hosts, t.Host)
			}
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// allowsHostname evaluates only the constraints on the host name, so it also works for a node that no longer exists.
func allowsHostname(constraints []definition.Constraint, host string) bool {
	constraints = slices.DeleteFunc(slices.Clone(constraints), func(c definition.Constraint) bool { return c[0] != "hostname" })
	return placement.Matcher(&definition.App{Constraints: constraints})(&placement.Node{Host: host})
}

// misplaced reports whether a service has an instance that violates its constraints and is not going to be replaced.
func (u *update) misplaced(a *marathon.App) bool {
	if a.IsGlobal() || a.IsResident() { // the scheduler stops such instances, or rejects the constraints
		return false
	}
	matches := placement.Matcher(a.App)
	return slices.ContainsFunc(currentTasks(a), func(task marathon.Task) bool {
		return slices.ContainsFunc(u.targets, func(t target) bool {
			return t.properties.Host == task.Host && !matches(t.properties)
		})
	})
}
