package world

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
	"muster/node/client"
)

// Config configures a World. Defaults are in brackets.
type Config struct {
	Muster        string   // path of the muster binary
	UpgradeBinary string   // binary of another version for upgrades; if empty, an upgrade is only a restart
	Dir           string   // directory for the daemons' data and logs; the caller removes it
	Nodes         int      // number of nodes; with four or more, the last is behind a NAT
	HighLatency   bool     // simulates round-trip times of 50 to 400 ms and 1% packet loss, without a NAT
	Bandwidth     int      // bandwidth between sites in KB/s if HighLatency is set (default: unlimited)
	Disk          int      // disk size per node, in MB
	Args          []string // extra arguments for each daemon
	Seed          uint64   // selects the first change of Drift faults
}

const (
	bridge         = "wan"
	minNodesForNAT = 4 // minimum number of nodes for one to be behind a NAT
)

// Round-trip times between sites when Config.HighLatency is set.
var farTrips = [...]time.Duration{200 * time.Millisecond, 50 * time.Millisecond, 400 * time.Millisecond}

const (
	farLoss       = 0.01
	latencyWarmup = 15 * time.Second // time for the voters to measure their latency and elect a stable leader
)

// World is a running cluster. It is safe for concurrent use.
type World struct {
	*testbed.Cluster
	MarkerDir string // directory in which tasks record their runs, mounted at /side

	cfg    Config
	hosts  []*hosts.Host
	router *hosts.Host
	natted int // incremented to give the NAT router a new address
	far    *hosts.WAN
	saved  backups

	mu     sync.Mutex // held while daemons are started or stopped
	down   []bool     // the daemon was killed and awaits a restart
	full   []bool     // the node's disk is full
	lives  []int      // restart count per node
	ended  []int      // per node, which daemon start (from 1) was last reported as exiting on a full disk
	cut    cuts
	drifts drifts
}

// cuts describes the current network partition.
type cuts struct {
	nodes   []int
	in, out bool // whether to drop the nodes' incoming and outgoing packets
	among   bool // partition the nodes from each other instead of from the rest
}

// New creates the machines, starts the daemons and waits for them to settle. On failure, it removes everything that it
// created.
func New(ctx context.Context, cfg Config) (*World, error) {
	w := &World{
		cfg: cfg, MarkerDir: filepath.Join(cfg.Dir, "side"),
		down: make([]bool, cfg.Nodes), full: make([]bool, cfg.Nodes), lives: make([]int, cfg.Nodes), ended: make([]int, cfg.Nodes),
	}
	if err := w.build(); err != nil {
		return nil, errors.Join(err, w.remove())
	}
	var env []string
	var err error
	if w.saved, env, err = newBackups(ctx, cfg); err != nil {
		return nil, errors.Join(err, w.remove())
	}
	w.Cluster, err = testbed.Start(ctx, testbed.Config{
		Muster: cfg.Muster, Dir: cfg.Dir, Hosts: w.hosts, Resources: "cpus:4;mem:1024;disk:64",
		Args: append([]string{"--host-path-volumes", w.MarkerDir}, cfg.Args...),
		Env:  env,
	})
	if err != nil {
		return nil, errors.Join(err, w.remove())
	}
	if cfg.HighLatency {
		if err := testbed.Pause(ctx, latencyWarmup); err != nil {
			return nil, errors.Join(err, w.Close())
		}
	}
	return w, nil
}

func (w *World) build() error {
	if err := os.Mkdir(w.MarkerDir, 0o777); err != nil {
		return err
	}
	if err := hosts.Bridge(bridge, ""); err != nil {
		return err
	}
	if w.cfg.HighLatency {
		w.far = hosts.NewWAN(0, farLoss)
		w.far.LimitRate(w.cfg.Bandwidth << 10)
	}
	for i := range w.cfg.Nodes {
		dir := w.dir(i)
		if err := os.Mkdir(dir, 0o755); err != nil {
			return err
		}
		if err := w.disk(i); err != nil {
			return err
		}
		if err := w.plug(i); err != nil {
			return err
		}
	}
	return w.prepareDrift()
}

// disk gives a node an empty disk.
func (w *World) disk(i int) error {
	if err := unix.Mount("faults", w.dir(i), "tmpfs", 0, fmt.Sprintf("size=%dm,mode=755", w.cfg.Disk)); err != nil {
		return fmt.Errorf("disk of node %d: %w", i, err)
	}
	return nil
}

func (w *World) plug(i int) error {
	h, err := hosts.New(w.cfg.Dir, w.name(i))
	if err != nil {
		return err
	}
	w.hosts = append(w.hosts, h)
	if w.far != nil {
		for j := range i {
			w.far.SetDelay(w.address(i), w.address(j), farTrips[(i+j)%len(farTrips)]/2)
		}
		return w.far.Connect(h, w.address(i).String()+"/24")
	}
	if !w.hidden(i) {
		return h.ConnectToBridge("eth0", w.address(i).String()+"/24", "", nil, bridge)
	}
	w.natted = 1
	if w.router, err = hosts.Router(w.cfg.Dir, "router", w.address(i).String()+"/24", bridge); err != nil {
		return err
	}
	return h.ConnectToBridge("eth0", "192.168.1.2/24", "192.168.1.1", w.router, "lan")
}

func (w *World) name(i int) string { return fmt.Sprintf("node%d", i+1) }
func (w *World) dir(i int) string  { return filepath.Join(w.cfg.Dir, w.name(i)) }

// hidden reports whether the node is behind the NAT.
func (w *World) hidden(i int) bool {
	return !w.cfg.HighLatency && w.cfg.Nodes >= minNodesForNAT && i == w.cfg.Nodes-1
}

// address returns the node's address as seen by the other nodes.
func (w *World) address(i int) netip.Addr {
	if w.hidden(i) {
		return netip.AddrFrom4([4]byte{198, 18, 0, byte(100 + w.natted)})
	}
	return netip.AddrFrom4([4]byte{198, 18, 0, byte(i + 1)})
}

// MinRoundTrip returns the round-trip time between the two closest nodes. The nodes listed in without are not
// considered.
func (w *World) MinRoundTrip(without []int) (least time.Duration) {
	for i := range w.cfg.Nodes {
		for j := range i {
			if w.far == nil || slices.Contains(without, i) || slices.Contains(without, j) {
				continue
			}
			if d := farTrips[(i+j)%len(farTrips)]; least == 0 || d < least {
				least = d
			}
		}
	}
	return least
}

// Names returns the names of all nodes.
func (w *World) Names() (names []string) {
	for _, d := range w.Machines {
		names = append(names, d.Name)
	}
	return names
}

// Clients returns one client per node.
func (w *World) Clients(cfg client.Config) (out []*client.Client, err error) {
	for _, d := range w.Machines {
		c, err := d.Client(cfg)
		if err != nil {
			return nil, err
		}
		out = append(out, c)
	}
	return out, nil
}

// Close stops the daemons and their tasks, and removes the machines.
func (w *World) Close() error {
	return errors.Join(w.Heal(), w.Stop(), w.remove())
}

func (w *World) remove() error {
	var errs []error
	for _, h := range w.hosts {
		errs = append(errs, h.Release())
	}
	if w.router != nil {
		errs = append(errs, w.router.Release())
	}
	if w.far != nil {
		errs = append(errs, w.far.Close())
	}
	for i := range w.cfg.Nodes {
		if err := unix.Unmount(w.dir(i), unix.MNT_DETACH); err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) {
			errs = append(errs, fmt.Errorf("disk of node %d: %w", i, err))
		}
	}
	return errors.Join(errs...)
}
