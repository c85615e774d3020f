package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate"
	"muster/isolate/network/bridge"
	"muster/isolate/network/cluster"
	"muster/isolate/network/netns"
	"muster/isolate/reconcile"
)

// Step is the isolate.Step that sets up container networks. It is safe for concurrent use.
type Step struct {
	cfg    parsedConfig
	log    *slog.Logger
	boot   string
	bridge *bridge.Bridge

	reservations     *reservations
	warnNoNameServer sync.Once
	cluster          *cluster.Network
	// blockDeadline is the time at which containers stop waiting for the leader to assign an address block. It is nil
	// unless the node is waiting for a block.
	blockDeadline atomic.Pointer[time.Time]
}

var _ isolate.Step = (*Step)(nil)

// New returns the network step for the containers in cfg.Dir, including containers that an earlier daemon started. It
// removes any devices and rules of the built-in network that no container needs.
func New(cfg Config, log *slog.Logger) (*Step, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	p, err := cfg.parse()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(p.dir, 0o711); err != nil {
		return nil, fmt.Errorf("container networks: %w", err)
	}
	if p.dir, err = filepath.EvalSymlinks(p.dir); err != nil {
		return nil, fmt.Errorf("container networks: %w", err)
	}
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return nil, fmt.Errorf("container networks: %w", err)
	}
	s := &Step{cfg: p, log: log, boot: strings.TrimSpace(string(boot))}
	leases, devices, err := s.leases()
	if err != nil {
		return nil, err
	}
	s.bridge = bridge.New(bridge.Config{
		Name: deviceName("-", 8, p.dir), Subnet: p.subnet, Shared: cfg.Shared, DockerRules: cfg.DockerRules,
	}, leases, log)
	for id, device := range devices {
		s.bridge.Adopt(string(id), s.dirOf(id).namespace(), device)
	}
	s.reservations = &reservations{file: p.dir + reservationsSuffix, bridge: s.bridge, isRemoved: cfg.IsRemoved}
	if err := s.reservations.load(); err != nil {
		log.Warn("failed to read the reserved addresses; Compose containers will get new ones", "err", err)
	}
	s.cluster = cluster.New(s.bridge, p.dir, cmp.Or(cfg.Cgroup, "muster"))
	gateways := map[netip.Addr]bool{}
	for _, l := range leases {
		gateways[bridge.Gateway(l)] = true
	}
	for gateway := range gateways {
		s.cfg.resolver(gateway) // start serving DNS to the containers of an earlier daemon
	}
	// A failure is not fatal: a machine that forbids bridge changes can still run containers in the host's network.
	if err = s.bridge.RemoveOrphans(); !cfg.Cluster { // IPv6 needs the filters of the cluster network
		err = errors.Join(err, s.bridge.SetIPv6(false))
	}
	if err != nil {
		log.Warn("failed to clean up the container network from the previous daemon run", "err", err)
	}
	return s, nil
}

// Cluster returns the object that configures the cluster network on this node. It also provides the address blocks for
// containers.
func (s *Step) Cluster() *cluster.Network { return s.cluster }

// Checks returns the checks of the built-in network.
func (s *Step) Checks() reconcile.Checks { return s.bridge.Checks() }

// RemoveDockerRules removes the node's rules from Docker's firewall.
func (s *Step) RemoveDockerRules() error { return s.bridge.RemoveDockerRules() }

// FilterLinkLocal applies a change of egress.Policy.FilterLinkLocal to a running container.
func (s *Step) FilterLinkLocal(container string, closed bool) error {
	return s.bridge.UpdateNoLinkLocal(container, closed, func(l bridge.Lease) error {
		h := s.dirOf(isolate.ID(container))
		r, err := h.read()
		if r == nil || !r.Done { // setUp is still writing it
			return err
		}
		for _, j := range r.Joined {
			if j.Lease != nil {
				*j.Lease = l
			}
		}
		return h.write(r)
	})
}

// leases returns the bridge leases that earlier daemons recorded, and the devices of the containers that are connected.
func (s *Step) leases() (map[string]bridge.Lease, map[isolate.ID]string, error) {
	ids, err := s.List()
	if err != nil {
		return nil, nil, err
	}
	out, devices := map[string]bridge.Lease{}, map[isolate.ID]string{}
	for _, id := range ids {
		r, err := s.dirOf(id).read()
		if err != nil {
			s.log.Warn("failed to read a container's network state", "container_id", id, "err", err)
			continue
		}
		if r == nil {
			continue
		}
		for _, j := range r.Joined {
			if j.Lease != nil {
				out[string(id)] = *j.Lease
				if r.Done && r.Boot == s.boot {
					devices[id] = j.Device
				}
			}
		}
	}
	return out, devices, nil
}

// Name returns the step's name for use in error messages.
func (s *Step) Name() string { return "network" }

// Prepare creates the network that spec requests.
func (s *Step) Prepare(ctx context.Context, spec *isolate.Spec) error {
	if spec.NetworkOf != "" {
		return s.joinContainer(spec)
	}
	if !isolate.NeedsNetworkNamespace(spec.Container) || spec.Debug {
		if err := rejectPortMappings(spec.Container); err != nil {
			return fmt.Errorf("%w: %w", isolate.ErrStart, err)
		}
		if spec.Parent == "" {
			if err := s.useClusterDNS(spec); err != nil {
				return err
			}
			return s.writeHostNetworkFiles(spec)
		}
		return s.shareParentNetwork(spec)
	}
	h := s.dirOf(spec.ID)
	if r, err := h.read(); err == nil && r != nil && r.Done && r.Boot == s.boot && netns.Mounted(h.namespace()) {
		return s.applyToSpec(spec, r, h)
	}
	cleanup := s.Cleanup
	if spec.Restart {
		cleanup = s.disconnect
	}
	if err := cleanup(ctx, spec.ID); err != nil { // remove a partial setup, or one from before a reboot
		return err
	}
	r, err := s.plan(ctx, spec)
	if err != nil {
		return err
	}
	if err := s.setUp(ctx, spec, r, h); err != nil {
		// Use a new context, because the cancellation of ctx may be what caused the failure.
		undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), pluginTimeout)
		defer cancel()
		return errors.Join(err, cleanup(undo, spec.ID))
	}
	return s.applyToSpec(spec, r, h)
}

// writeHostNetworkFiles applies the DNS and add-host parameters of a container in the host's network, as Docker does.
func (s *Step) writeHostNetworkFiles(spec *isolate.Spec) error {
	loopback := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	extra, err := extraHosts(spec.Container, loopback, loopback)
	if err != nil {
		return fmt.Errorf("%w: %w", isolate.ErrStart, err)
	}
	asked, err := dnsParameters(spec.Container)
	if err != nil {
		return fmt.Errorf("%w: %w", isolate.ErrStart, err)
	}
	files := map[string][]byte{}
	if len(extra) > 0 {
		hosts, _, err := s.machineHosts()
		if err != nil {
			return err
		}
		files["hosts"] = append(hosts, "\n"+strings.Join(extra, "\n")+"\n"...)
	}
	if len(asked.Nameservers)+len(asked.Search)+len(asked.Options) > 0 {
		if files["resolv.conf"], err = s.resolv(spec, &record{}); err != nil {
			return err
		}
	}
	if len(files) == 0 {
		return nil
	}
	spec.Network = cmp.Or(spec.Network, &isolate.Network{Files: map[string]string{}})
	for name, body := range files {
		if err := s.addOwnFile(spec, name, body); err != nil {
			return err
		}
	}
	return nil
}

// shareParentNetwork puts a nested container in its parent's network. A debug container needs nothing, because it joins
// all of its parent's namespaces.
func (s *Step) shareParentNetwork(spec *isolate.Spec) error {
	if spec.Parent == "" || spec.Debug {
		return nil
	}
	owner := spec.Parent
	r, err := s.dirOf(owner).read()
	if err == nil && r != nil && r.Shares != "" {
		owner = r.Shares
		r, err = s.dirOf(owner).read()
	}
	if err != nil {
		return err
	}
	if r == nil || !r.Done {
		return s.useClusterDNS(spec) // the parent is in the host's network
	}
	if err := s.dirOf(spec.ID).write(&record{Boot: s.boot, Shares: owner, Done: true}); err != nil {
		return err
	}
	if err := s.applyToSpec(spec, r, s.dirOf(owner)); err != nil {
		return err
	}
	spec.Hostname = "" // the container also shares its parent's UTS namespace
	return s.addGroupSearch(spec)
}

// applyToSpec adds the network that a record describes to spec.
func (s *Step) applyToSpec(spec *isolate.Spec, r *record, h containerDir) error {
	infos, err := r.infos()
	if err != nil {
		return err
	}
	n := &isolate.Network{Namespace: h.namespace(), Files: map[string]string{}, Infos: infos}
	for _, name := range []string{"hosts", "hostname", "resolv.conf"} {
		n.Files[name] = h.file(name)
	}
	spec.Network, spec.Hostname = n, r.Hostname
	exportSubnet(spec, r)
	exportAddress(spec)
	return nil
}

// exportAddress gives a framework's task the address to advertise, because it cannot bind to the offer's host name.
func exportAddress(spec *isolate.Spec) {
	const variable = "MESOS_CONTAINER_IP="
	if spec.BuiltIn || slices.ContainsFunc(spec.Env, func(v string) bool { return strings.HasPrefix(v, variable) }) {
		return
	}
	for _, n := range spec.Network.Infos {
		if addresses := n.GetIpAddresses(); len(addresses) > 0 {
			spec.Env = append(slices.Clip(spec.Env), variable+addresses[0].GetIpAddress())
			return
		}
	}
}

// detach detaches a container from the CNI networks in its record.
func (s *Step) detach(ctx context.Context, id isolate.ID) error {
	h := s.dirOf(id)
	r, err := h.read()
	if err != nil {
		s.log.Warn("failed to read a container's network state; CNI plugin resources will not be released", "container_id", id, "err", err)
	}
	if r == nil {
		return nil
	}
	return s.detachPlugins(ctx, id, r, h)
}

// disconnect is like Cleanup, but keeps the container's record and its lease, so that it gets the same address again.
func (s *Step) disconnect(ctx context.Context, id isolate.ID) error {
	if err := s.detach(ctx, id); err != nil {
		return err
	}
	s.bridge.Suspend(string(id))
	return netns.Release(s.dirOf(id).namespace())
}

// Cleanup removes a container's network.
func (s *Step) Cleanup(ctx context.Context, id isolate.ID) error {
	h := s.dirOf(id)
	if err := s.detach(ctx, id); err != nil {
		return err
	}
	s.reservations.markUsed(id)
	if err := s.bridge.Release(string(id)); err != nil {
		return err
	}
	if err := netns.Release(h.namespace()); err != nil {
		return err
	}
	return os.RemoveAll(string(h))
}

// List returns the containers that have a complete or partial network.
func (s *Step) List() ([]isolate.ID, error) {
	entries, err := os.ReadDir(s.cfg.dir)
	if err != nil {
		return nil, fmt.Errorf("list container networks: %w", err)
	}
	var ids []isolate.ID
	for _, e := range entries {
		if e.IsDir() && !strings.HasPrefix(e.Name(), ".") {
			ids = append(ids, isolate.ID(e.Name()))
		}
	}
	return ids, nil
}
