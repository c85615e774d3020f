package network

import (
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"slices"

	"muster/isolate/network"
	"muster/isolate/network/cluster"
	"muster/isolate/network/netns"
	"muster/node/netmap"
)

// resetLostConnections resets the local clients' connections to tasks when those are lost, until ctx is done.
func (f *Feature) resetLostConnections(ctx context.Context) {
	for detector := newLossDetector(); ; {
		m, mapChanged := f.Local.Map()
		unreachable, pathsChanged := f.paths.Unreachable()
		if lost := detector.observe(m, unreachable); len(lost.blocks)+len(lost.backends) > 0 {
			f.rules.Sync() // the clients must not reconnect to the same tasks
			namespaces, err := f.containerNamespaces()
			if err = errors.Join(err, f.cfg.Machine.Kernel.ResetConnections(namespaces, lost.serves)); err != nil {
				f.cfg.Log.Warn("failed to reset connections to lost tasks; their clients may have to time out", "err", err)
			}
		}
		select {
		case <-mapChanged:
		case <-pathsChanged:
		case <-ctx.Done():
			return
		}
	}
}

func (f *Feature) containerNamespaces() (paths []string, _ error) {
	dir := f.cfg.Node.NetworkDir()
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if path := network.NamespacePath(dir, e.Name()); netns.Mounted(path) {
			paths = append(paths, path)
		}
	}
	return paths, err
}

// lostTasks identifies tasks whose clients would wait in vain, or write data that nobody will read.
type lostTasks struct {
	blocks   []netip.Prefix // of whole nodes
	backends []formerBackend
}

// formerBackend is a backend that has left the map.
type formerBackend struct {
	netmap.Backend
	vip netip.Addr
}

// serves reports whether a connection leads to one of the tasks.
func (l lostTasks) serves(f cluster.Flow) bool {
	isTarget := func(p netmap.Port) bool { return p.Target == f.ServerPort }
	return slices.Contains(l.blocks, netmap.BlockOf(f.Server)) || slices.ContainsFunc(l.backends, func(b formerBackend) bool {
		return f.Server == b.Address && (b.Own || f.Destination == b.vip || slices.ContainsFunc(b.Ports, isTarget))
	})
}

// lossDetector finds lost tasks in successive versions of the map.
type lossDetector struct {
	previous *netmap.Map
	dead     map[netmap.NodeID]bool // the nodes that neither the leader nor the tunnel reaches
	// former holds each instance's last backend that has left the map, by service and index. A recovery can follow
	// much later.
	former map[string]map[int]formerBackend
}

func newLossDetector() *lossDetector {
	return &lossDetector{previous: &netmap.Map{}, former: map[string]map[int]formerBackend{}}
}

// observe returns the tasks that have been lost since the last call. unreachable holds the tunnel's unresponsive peers.
func (d *lossDetector) observe(m *netmap.Map, unreachable map[netmap.NodeID]bool) (lost lostTasks) {
	if m.Local() == nil {
		return lost
	}
	dead := map[netmap.NodeID]bool{}
	for id := range unreachable {
		if n := m.Nodes[id]; n != nil && n.Offline {
			if dead[id] = true; !d.dead[id] {
				lost.blocks = append(lost.blocks, n.Blocks...)
			}
		}
	}
	if m != d.previous {
		d.recordFormerBackends(m)
		lost.blocks, lost.backends = append(lost.blocks, d.removedBlocks(m)...), d.takeLeftBehind(m)
	}
	d.previous, d.dead = m, dead
	return lost
}

// removedBlocks returns the blocks of the nodes that have left the cluster network, and not only a partial map.
func (d *lossDetector) removedBlocks(m *netmap.Map) (blocks []netip.Prefix) {
	for id, n := range d.previous.Nodes {
		if m.Nodes[id] != nil {
			continue
		}
		for _, block := range n.Blocks {
			if m.Covers(m.Ranges.AddressKey(block.Addr())) {
				blocks = append(blocks, block)
			}
		}
	}
	return blocks
}

func (d *lossDetector) recordFormerBackends(m *netmap.Map) {
	for name, old := range d.previous.Services {
		s := m.Services[name]
		if s == nil || s == old {
			continue
		}
		for b, successor := range pairBackends(old.Backends, s.Backends) {
			if b.Index == nil || successor != nil {
				continue
			}
			if d.former[name] == nil {
				d.former[name] = map[int]formerBackend{}
			}
			d.former[name][*b.Index] = formerBackend{*b, old.VIP}
		}
	}
}

// takeLeftBehind returns and deletes the former backends that a recovery has replaced.
func (d *lossDetector) takeLeftBehind(m *netmap.Map) (backends []formerBackend) {
	for name, instances := range d.former {
		s := m.Services[name]
		if s == nil {
			delete(d.former, name)
			continue
		}
		if len(s.LeftBehind) == 0 {
			continue
		}
		for index, b := range instances {
			if slices.Contains(s.LeftBehind, b.Task) {
				delete(instances, index)
				backends = append(backends, b)
			}
		}
	}
	return backends
}
