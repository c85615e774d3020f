package network

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/network/bridge"
	"muster/isolate/network/cni"
	"muster/isolate/network/netns"
	"muster/isolate/network/priority"
)

// pluginTimeout limits how long CNI plugins may take to attach or detach a container. Without it, a plugin whose
// backend service is down could keep other tasks from starting.
const pluginTimeout = time.Minute

// plan builds the record of the networks to create, and leases the bridge address and host ports.
func (s *Step) plan(ctx context.Context, spec *isolate.Spec) (*record, error) {
	all, err := requestedNetworks(spec)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", isolate.ErrStart, err)
	}
	r := &record{Boot: s.boot, Hostname: cmp.Or(spec.Hostname, defaultHostname(spec.ID))}
	for i, w := range all {
		j := joined{Name: w.name, Device: fmt.Sprintf("eth%d", i)}
		if j.Info, err = proto.Marshal(w.info); err != nil {
			return nil, fmt.Errorf("network %q: %w", w.name, err)
		}
		subnet, err := s.wantsSubnet(spec, w)
		if err != nil {
			return nil, errors.Join(err, s.bridge.Release(string(spec.ID)))
		}
		if w.name == Name {
			l, err := s.lease(ctx, spec, w.ports, subnet)
			if errors.Is(err, bridge.ErrPortUnavailable) {
				err = fmt.Errorf("%w: %w", isolate.ErrStart, err)
			}
			if err != nil {
				return nil, errors.Join(err, s.bridge.Release(string(spec.ID)))
			}
			l = s.bridge.SetNoLinkLocal(string(spec.ID), spec.Egress != nil && spec.Egress.FilterLinkLocal)
			j.Lease = &l
			if i == 0 && l.Routed() && spec.Hostname == "" {
				r.Hostname = clusterHostname(spec.ID, l.Address.Addr())
			}
		} else if err := s.planPlugins(&j, w); err != nil {
			return nil, errors.Join(err, s.bridge.Release(string(spec.ID)))
		}
		r.Joined = append(r.Joined, j)
	}
	return r, nil
}

// lease leases an address and host ports on the bridge. If another container holds one of the ports, it waits. That is
// needed because the ports of an exited container can be offered again before its network has been removed. It waits
// equally long for a routed subnet, and for the replica's address.
func (s *Step) lease(ctx context.Context, spec *isolate.Spec, ports []bridge.Port, subnet bool) (l bridge.Lease, err error) {
	for until := time.Now().Add(s.cfg.wait); ; {
		canWait := time.Now().Before(until)
		if subnet {
			l, err = s.tryLeaseWithSubnet(spec.ID, ports)
		} else {
			l, err = s.tryLease(spec, ports, canWait)
		}
		temporary := errors.Is(err, bridge.ErrPortLeased) || errors.Is(err, errNoSubnet) || errors.Is(err, errAddressHeld)
		if !errors.Is(err, errAwaitingBlock) && (!temporary || !canWait) {
			return l, err
		}
		select {
		case <-time.After(s.cfg.wait / 300):
		case <-ctx.Done():
			return bridge.Lease{}, context.Cause(ctx)
		}
	}
}

var errAwaitingBlock = errors.New("waiting for an address block")

// tryLease leases an address in the cluster network, if that network is enabled. The node first needs an address block
// from the leader, but there may be no leader. After a timeout, tryLease therefore falls back to the bridge's
// private subnet. All waiting containers share the same deadline.
func (s *Step) tryLease(spec *isolate.Spec, ports []bridge.Port, canWait bool) (bridge.Lease, error) {
	id, link := spec.ID, s.linkName(spec.ID)
	if !s.cfg.routed {
		return s.bridge.Lease(string(id), link, ports)
	}
	l, err := s.reservations.lease(spec, link, ports, canWait)
	if err == nil {
		s.blockDeadline.Store(nil)
		if err := s.reservations.save(); err != nil {
			s.log.Warn("failed to save the reserved addresses; a restart of the daemon would lose the new ones", "err", err)
		}
	}
	if !errors.Is(err, bridge.ErrNoFreeAddress) {
		return l, err
	}
	s.blockDeadline.CompareAndSwap(nil, new(time.Now().Add(s.cfg.blockWait)))
	if deadline := s.blockDeadline.Load(); deadline == nil || time.Now().Before(*deadline) {
		return l, errAwaitingBlock
	}
	if l, err = s.bridge.Lease(string(id), link, ports); err == nil {
		s.log.Warn("no address in the cluster network is available; other nodes reach the container only at its host ports",
			"container_id", id)
	}
	return l, err
}

func (s *Step) planPlugins(j *joined, w request) (err error) {
	if s.cfg.cni == nil {
		return fmt.Errorf("%w: network %q: this node has only %q (network_cni_config_dir is not set)", isolate.ErrStart, w.name, Name)
	}
	if j.Config, err = s.cfg.cni.Find(w.name, w.info); errors.Is(err, cni.ErrUnknown) {
		return fmt.Errorf("%w: %w", isolate.ErrStart, err)
	}
	j.Plugins = s.cfg.cni.Plugins
	for _, p := range w.ports {
		j.Ports = append(j.Ports, cni.Port{Host: int(p.Host), Container: int(p.Container), Protocol: p.Protocol})
	}
	return err
}

// setUp creates the networks that a record describes, and saves its progress in the record.
func (s *Step) setUp(ctx context.Context, spec *isolate.Spec, r *record, h containerDir) error {
	ctx, cancel := context.WithTimeoutCause(ctx, pluginTimeout, fmt.Errorf("network setup timed out after %v", pluginTimeout))
	defer cancel()
	if err := h.write(r); err != nil {
		return err
	}
	if err := netns.Create(h.namespace(), initNamespace); err != nil {
		return err
	}
	if spec.Revocable {
		if err := netns.Do(h.namespace(), priority.LowerNamespace); err != nil {
			s.log.Warn("failed to lower the network priority of a revocable container", "container_id", spec.ID, "err", err)
		}
	}
	for i := range r.Joined {
		j := &r.Joined[i]
		if j.Lease != nil {
			if err := s.bridge.Connect(string(spec.ID), h.namespace(), j.Device); err != nil {
				return err
			}
			continue
		}
		got, err := s.cfg.cni.Add(ctx, s.attachment(spec.ID, j, h))
		if err != nil {
			return err
		}
		j.Addresses, j.Gateway = got.Addresses, got.Gateway
		j.DNS = dns{Nameservers: got.DNS.Nameservers, Domain: got.DNS.Domain, Search: got.DNS.Search, Options: got.DNS.Options}
		if err := h.write(r); err != nil {
			return err
		}
	}
	if err := s.writeEtcFiles(spec, r, h); err != nil {
		return err
	}
	r.Done = true
	return h.write(r)
}

func (s *Step) attachment(id isolate.ID, j *joined, h containerDir) cni.Attachment {
	return cni.Attachment{
		Container: string(id), Namespace: h.namespace(), Device: j.Device, Config: j.Config, Cache: h.file("cni"), Ports: j.Ports,
	}
}

// detachPlugins detaches the container from its CNI networks, in reverse order.
func (s *Step) detachPlugins(ctx context.Context, id isolate.ID, r *record, h containerDir) error {
	ctx, cancel := context.WithTimeout(ctx, pluginTimeout)
	defer cancel()
	for i := len(r.Joined) - 1; i >= 0; i-- {
		j := &r.Joined[i]
		if j.Config == nil {
			continue
		}
		a := s.attachment(id, j, h)
		if !netns.Mounted(a.Namespace) {
			a.Namespace = "" // the namespace was lost in a reboot
		}
		if err := (cni.Networks{Plugins: j.Plugins}).Del(ctx, a); err != nil {
			return err
		}
	}
	return nil
}

// initNamespace brings up the loopback interface and sets the sysctls that every namespace gets.
func initNamespace() error {
	lo, err := netlink.LinkByName("lo")
	if err == nil {
		err = netlink.LinkSetUp(lo)
	}
	if err != nil {
		return fmt.Errorf("device lo: %w", err)
	}
	// As in Docker, allow non-root users to bind any port and to use ping. This is safe because the ports are private
	// to the container.
	for name, value := range map[string]string{"ip_unprivileged_port_start": "0", "ping_group_range": "0 2147483647"} {
		if err := os.WriteFile("/proc/sys/net/ipv4/"+name, []byte(value), 0); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

// linkName returns the name of the host's end of a container's veth pair.
func (s *Step) linkName(id isolate.ID) string { return deviceName("", 9, s.cfg.dir, string(id)) }

// deviceName derives a unique device name of at most 15 bytes from a hash of the given strings.
func deviceName(separator string, length int, of ...string) string {
	sum := sha256.Sum256([]byte(filepath.Join(of...)))
	return "muster" + separator + strings.ToLower(base32.StdEncoding.EncodeToString(sum[:]))[:length]
}
