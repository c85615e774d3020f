package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
	"muster/node/netmap"
)

func networkRows() []row {
	return []row{
		{name: "network/throughput", unit: "×", goal: 0.85, better: higher, root: true, measure: tunnelThroughput},
		{name: "network/published-port", unit: "×", goal: 0.9, better: higher, root: true, measure: publishedThroughput},
		{name: "network/round-trip", unit: "ms", goal: 0.3, better: lower, root: true, measure: addedRoundTrip},
		{name: "network/first-packet", unit: "ms", goal: 3*ms(slowLinkRoundTrip) + 100, better: lower, root: true,
			worst: true, measure: firstPacket},
		{name: "network/backend-change", unit: "s", goal: 1, better: lower, root: true, worst: true,
			measure: backendChange},
		{name: "network/idle-private", unit: "MB", goal: 8, better: lower, root: true, worst: true,
			measure: networkIdleMemory},
		{name: "network/idle-cpu", unit: "%", goal: 0.1, better: lower, root: true, worst: true,
			measure: networkIdleCPU},
	}
}

// machineSet is a set of simulated machines on one network. Machine i has the address siteAddress(i).
type machineSet struct {
	dir      string
	machines []*hosts.Host
}

// withMachineSet calls do with count machines. They are connected by distance, or by a switch if distance is nil.
func withMachineSet(count int, distance *hosts.WAN, do func(machineSet) error) (err error) {
	var b machineSet
	if b.dir, err = os.MkdirTemp("", "muster-bench-network-"); err != nil {
		return err
	}
	var created []*hosts.Host
	defer func() {
		if distance != nil {
			err = errors.Join(err, distance.Close())
		}
		for _, h := range created {
			err = errors.Join(err, h.Release())
		}
		err = errors.Join(err, os.RemoveAll(b.dir))
	}()
	for i := range count + 1 {
		h, err := hosts.New(b.dir, fmt.Sprint("machine", i+1))
		if err != nil {
			return err
		}
		created = append(created, h)
	}
	b.machines = created[:count]
	router, gateway := created[count], siteAddress(count).String()
	if err := router.Do(func() error { return hosts.Bridge("lan", gateway+"/24") }); err != nil {
		return err
	}
	for i, h := range b.machines {
		if cidr := siteAddress(i).String() + "/24"; distance != nil {
			err = distance.Connect(h, cidr)
		} else {
			err = h.ConnectToBridge("eth0", cidr, gateway, router, "lan")
		}
		if err != nil {
			return err
		}
	}
	return do(b)
}

// config returns the configuration of a cluster on the first nodes machines.
func (b machineSet) config(nodes int, clusterNetwork string) testbed.Config {
	cfg := testbed.Config{Resources: plenty, Args: []string{"--cluster-network", clusterNetwork}}
	cfg.Hosts = b.machines[:nodes]
	return cfg
}

// awaitMaps waits until the saved network map of every node satisfies ok, and returns the maps.
func awaitMaps(ctx context.Context, c *testbed.Cluster, what string, ok func(*netmap.Map) bool) ([]*netmap.Map, error) {
	maps := make([]*netmap.Map, len(c.Machines))
	for i, d := range c.Machines {
		var err error
		if timeout := testbed.AwaitFor(ctx, 5*testbed.Timeout, what+" on "+d.Name, func() bool {
			maps[i], err = netmap.Load(filepath.Join(d.Dir, "cluster-network"))
			return err == nil && ok(maps[i])
		}); timeout != nil {
			return nil, errors.Join(timeout, err)
		}
	}
	return maps, nil
}

// awaitNodes waits until all nodes are in the cluster network, and returns their addresses in it.
func awaitNodes(ctx context.Context, c *testbed.Cluster) (addresses []netip.Addr, err error) {
	maps, err := awaitMaps(ctx, c, "all nodes", func(m *netmap.Map) bool { return len(m.Nodes) == len(c.Machines) })
	for _, m := range maps {
		addresses = append(addresses, m.Local().Address())
	}
	return addresses, err
}

func needPrograms(names ...string) error {
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			return cannot("%s is missing: run deploy/deps.sh bench", name)
		}
	}
	return nil
}

// sessionCommand returns a command that runs in its own session, like muster-net and tasks. The kernel shares CPU time
// between sessions, so all of them then have the same weight, whatever the priority of the benchmark's session is.
func sessionCommand(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return cmd
}

// outputOn runs a program on a machine, in its own session.
func outputOn(ctx context.Context, h *hosts.Host, program string, args ...string) (out []byte, err error) {
	err = h.Do(func() error {
		out, err = sessionCommand(ctx, program, args...).CombinedOutput()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w:\n%s", program, err, out)
	}
	return out, nil
}
