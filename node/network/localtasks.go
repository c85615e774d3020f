package network

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/isolate/network"
	"muster/isolate/network/cluster"
	"muster/node/agent/state"
	"muster/node/frameworks/placement"
	"muster/node/netmap"
	"muster/node/network/dns/nameserver"
	"muster/node/network/rules"
	"muster/offers/acl"
	"muster/offers/extension/composelabel"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/tenant"
)

// ProtectTask applies allowFrom, group settings and Compose networks to a task before its command starts. It also
// waits until no Kubernetes node port occupies the task's host ports.
func (f *Feature) ProtectTask(t *state.Task) error {
	f.shareDNSPort(t)
	if f.publisher != nil {
		resources := slices.Concat(t.Info.GetResources(), t.Executor.GetResources())
		if err := awaitNodePorts(resources, f.Map(), f.publisher.IsOpen); err != nil {
			return err
		}
	}
	local, ok := f.localTask(t)
	if c := local.Compose; c != nil && (c.Internal || c.Disconnected()) && !local.Address.IsValid() {
		return errors.New("internal networks and network_mode none require an address in the cluster network, " +
			"but the container has none: run `muster doctor` on this node")
	}
	if ok && rules.LimitsEgress(f.Map(), local.Path) && !f.hasClusterAddress(local.Container) {
		return errNoEgressFilter
	}
	if err := f.applyLinkLocalRule(local); err != nil { // the rule may have changed during the image pull
		return fmt.Errorf("filter link-local addresses: %w", err)
	}
	if !ok || f.rules == nil {
		return nil
	}
	if err := f.fetchProject(local.Compose); err != nil && local.Compose.HasNetworks() {
		return fmt.Errorf("apply the networks of the Compose project: %w", err)
	} else if err != nil {
		f.cfg.Log.Warn("starting a container before the names of its project are known", "task_id", local.Backend, "err", err)
	}
	if rules.IsPending(f.Map(), local) {
		notify(f.follower.needed)
	}
	if err := f.rules.Protect(local); err != nil {
		return fmt.Errorf("apply allowFrom or the group's network settings (see `muster doctor`): %w", err)
	}
	if err := f.serveComposeNames(local, tasklabel.Value(t.Info.GetLabels(), tasklabel.Instance)); err != nil {
		return fmt.Errorf("set up the name server %s: %w", nameserver.DockerAddress, err)
	}
	return nil
}

// fetchProject adds a container's project to a partial map. Without it, the rules would not separate the container from
// the project's other networks. c may be nil.
func (f *Feature) fetchProject(c *netmap.Compose) error {
	if c == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), taskFetchTimeout)
	defer cancel()
	if c.HasNetworks() { // also with the whole map, which may become partial before it lists the container
		f.follower.demand.add(time.Now(), c.Keys())
	}
	// A restarted container's labels may name networks that it has left, so it must not depend on those keys.
	f.follower.Request(c.Keys()...)
	return f.Fetch(ctx, c.ProjectKey())
}

// serveComposeNames gives a Compose container the names and the name server address that it would have in Docker.
func (f *Feature) serveComposeNames(t rules.LocalTask, instance string) error {
	if t.Compose == nil || !t.Address.IsValid() || f.cfg.Machine.Names == nil {
		return nil
	}
	c := nameserver.Container{
		Address: t.Address, Namespace: network.NamespacePath(f.cfg.Node.NetworkDir(), t.Container), Compose: *t.Compose,
		Started: time.Now(),
	}
	if !t.Job {
		c.Service, c.Instance = t.Path, instance
	}
	if err := c.Register(f.cfg.Node.ClusterNetworkDir()); err != nil {
		return err
	}
	_, gateway := f.cfg.Machine.Kernel.ContainerAddress(t.Container)
	return network.RedirectDNS(c.Namespace, nameserver.DockerAddress, gateway)
}

func (f *Feature) localTasks() (all []rules.LocalTask) {
	for _, t := range f.cfg.Agent.State().Tasks {
		if local, ok := f.localTask(t); ok {
			all = append(all, local)
		}
	}
	return all
}

// localTask returns false for a task that has no container, or belongs to no service, job or group.
func (f *Feature) localTask(t *state.Task) (rules.LocalTask, bool) {
	id := t.Task.GetTaskId().GetValue()
	local := rules.LocalTask{
		Backend: tenant.BackendID(t.Framework, id), Path: tenant.PathOfTask(t.Framework, id),
		Job: t.Framework.GetName() != "marathon", Group: tasklabel.Value(t.Info.GetLabels(), tenant.IsolationLabel),
	}
	if local.Path == "" || t.ContainerID == "" || t.Task.GetState().Terminal() {
		return local, false
	}
	if t.Executor == nil && t.Framework.GetPrincipal() == acl.BuiltInPrincipal &&
		composelabel.OfTask(t.Info.GetLabels().GetLabels()).NetworkOf != "" {
		return local, false // the rules of the network's owner apply
	}
	if t.Executor != nil && !local.Job {
		local.Backend = placement.InstanceOfTask(id)
	}
	local.Container, _, _ = strings.Cut(t.ContainerID, ".")
	local.Restricted = slices.ContainsFunc(t.Info.GetLabels().GetLabels(), func(l *mesos.Label) bool {
		return l.GetKey() == placement.RestrictedLabel
	})
	local.Compose = netmap.ParseCompose(local.Path, func(key string) string {
		return tasklabel.Value(t.Info.GetLabels(), key)
	})
	if (local.Compose != nil || local.Group != "") && f.rules != nil {
		local.Address, _ = f.cfg.Machine.Kernel.ContainerAddress(local.Container)
	}
	for _, r := range slices.Concat(t.Info.GetResources(), t.Executor.GetResources()) {
		for _, ports := range r.GetRanges().GetRange() {
			for p := ports.GetBegin(); r.GetName() == "ports" && p <= ports.GetEnd(); p++ {
				local.HostPorts = append(local.HostPorts,
					cluster.Port{Protocol: "tcp", Number: uint16(p)}, cluster.Port{Protocol: "udp", Number: uint16(p)})
			}
		}
	}
	return local, true
}
