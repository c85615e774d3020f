package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"regexp"
	"strconv"
	"time"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
	"muster/node/client"
	"muster/node/netmap"
)

const (
	tunnelRounds      = 7
	pingInterval      = 10 * time.Millisecond
	slowLinkRoundTrip = 100 * time.Millisecond
)

// networkPath leads from a machine or container to an address.
type networkPath struct {
	from *hosts.Host
	to   netip.Addr
}

// tunnelPaths are the paths that the tunnel rows compare. All except plain lead to an iperf3 server.
type tunnelPaths struct {
	plain      networkPath // between two machines, without a tunnel
	upstream   networkPath // the same machines, through wireguard-go
	host       networkPath // from a node to a task in the host network of another node
	containers networkPath // between containers on two nodes
}

// withTunnelPaths runs muster on two machines and upstream wireguard-go on two others, all on one switch.
func withTunnelPaths(ctx context.Context, m *machine, do func(tunnelPaths) error) error {
	if err := needPrograms("iperf3", "ping"); err != nil {
		return err
	}
	return withMachineSet(4, nil, func(b machineSet) error {
		return withWireGuard(ctx, b, func(upstream networkPath) error {
			server := sessionCommand(ctx, "iperf3", "--server")
			if err := b.machines[3].Do(server.Start); err != nil {
				return err
			}
			defer kill(server)
			return withClusterOf(ctx, m, b.config(2, "on"), func(c *testbed.Cluster) error {
				p := tunnelPaths{plain: networkPath{upstream.from, siteAddress(3)}, upstream: upstream}
				p.host.from = b.machines[0]
				if err := p.startTasks(ctx, c); err != nil {
					return err
				}
				return do(p)
			})
		})
	})
}

// startTasks runs the tasks at the ends of the paths through muster's tunnel, and waits until all paths work.
func (p *tunnelPaths) startTasks(ctx context.Context, c *testbed.Cluster) error {
	if _, err := awaitNodes(ctx, c); err != nil {
		return err
	}
	service := func(id, command string, node int, network map[string]any) map[string]any {
		return map[string]any{
			"id": id, "cmd": "exec " + command, "cpus": 8, "mem": 256, "networks": []any{network},
			"container":   map[string]any{"type": "MESOS"},
			"constraints": [][]string{{"hostname", "IS", c.Machines[node].Name}},
		}
	}
	container := map[string]any{"mode": "container", "name": "muster"}
	if err := putServices(ctx, c.Machines[0], []map[string]any{
		service("/client", "sleep 100000", 0, container),
		service("/container", "iperf3 --server", 1, container),
		service("/host", "iperf3 --server", 1, map[string]any{"mode": "host"}),
	}); err != nil {
		return err
	}
	maps, err := awaitMaps(ctx, c, "the tasks", func(m *netmap.Map) bool { return len(readyServices(m)) == 3 })
	if err != nil {
		return err
	}
	pids, err := running(ctx, c.Machines[0], 1)
	if err != nil {
		return err
	}
	backend := func(name string) netmap.Backend { return maps[0].Services[name+".muster"].Backends[0] }
	p.containers.from = &hosts.Host{Namespace: fmt.Sprintf("/proc/%d/ns/net", pids[backend("client").Task])}
	p.containers.to, p.host.to = backend("container").Address, backend("host").Address
	for _, path := range []networkPath{p.upstream, p.host, p.containers} {
		if timeout := testbed.Await(ctx, "iperf3 at "+path.to.String(), func() bool {
			_, err = path.iperf(ctx, "--bytes", "1M")
			return err == nil
		}); timeout != nil {
			return errors.Join(timeout, err)
		}
	}
	return nil
}

func putServices(ctx context.Context, d *testbed.Machine, definitions []map[string]any) error {
	c, err := d.Client(client.Config{})
	if err != nil {
		return err
	}
	defer c.Close()
	return c.SendJSON(ctx, http.MethodPut, "/v2/apps", definitions, &struct{}{})
}

// readyServices returns the services whose only backend is ready.
func readyServices(m *netmap.Map) (ready []*netmap.Service) {
	for _, s := range m.Services {
		if len(s.Backends) == 1 && s.Backends[0].State == netmap.Ready {
			ready = append(ready, s)
		}
	}
	return ready
}

// iperf sends one TCP stream, and returns the rate at which it was received in Gbit/s.
func (p networkPath) iperf(ctx context.Context, args ...string) (float64, error) {
	args = append(args, "--json", "--connect-timeout", "5000", "--client", p.to.String())
	out, err := outputOn(ctx, p.from, "iperf3", args...)
	if err != nil {
		return 0, err
	}
	var report struct {
		Error string
		End   struct {
			Received struct {
				Rate float64 `json:"bits_per_second"`
			} `json:"sum_received"`
		}
	}
	if err = json.Unmarshal(out, &report); err == nil && report.Error != "" {
		err = fmt.Errorf("iperf3 to %s: %s", p.to, report.Error)
	}
	return report.End.Received.Rate / 1e9, err
}

var pingTime = regexp.MustCompile(`time=([\d.]+) ms`)

// ping returns the median round-trip time of count pings, in ms. With an interval of 0, each response triggers the
// next ping.
func (p networkPath) ping(ctx context.Context, count int, interval time.Duration) (float64, error) {
	pace := fmt.Sprint("-i", interval.Seconds())
	if interval == 0 {
		pace = "-Ai0"
	}
	out, err := outputOn(ctx, p.from, "ping", "-n", "-W10", pace, "-c", strconv.Itoa(count), p.to.String())
	if err != nil {
		return 0, err
	}
	var times []float64
	for _, match := range pingTime.FindAllSubmatch(out, -1) {
		t, err := strconv.ParseFloat(string(match[1]), 64)
		if err != nil {
			return 0, err
		}
		times = append(times, t)
	}
	if len(times) != count {
		return 0, fmt.Errorf("got %d responses to %d pings:\n%s", len(times), count, out)
	}
	return median(times), nil
}

// alternate measures the paths in turn, tunnelRounds times, and returns the results by path and round.
func alternate[Path any](measure func(Path) (float64, error), paths ...Path) ([][]float64, error) {
	results := make([][]float64, len(paths))
	for range tunnelRounds {
		for i, p := range paths {
			value, err := measure(p)
			if err != nil {
				return nil, err
			}
			results[i] = append(results[i], value)
		}
	}
	return results, nil
}

// pairwise applies f to the elements of a and b that have the same index.
func pairwise(a, b []float64, f func(a, b float64) float64) (out []float64) {
	for i := range a {
		out = append(out, f(a[i], b[i]))
	}
	return out
}

func quotient(a, b float64) float64   { return a / b }
func difference(a, b float64) float64 { return a - b }

// tunnelThroughput compares the tunnel with upstream wireguard-go. The row's value is for the host network, because the
// baseline has no bridge and no veth pair either.
func tunnelThroughput(ctx context.Context, m *machine) (o outcome, err error) {
	err = withTunnelPaths(ctx, m, func(p tunnelPaths) error {
		transfer := func(p networkPath) (float64, error) { return p.iperf(ctx, "--time", "2") }
		r, err := alternate(transfer, p.host, p.upstream, p.containers)
		if err != nil {
			return err
		}
		host, upstream, containers := r[0], r[1], r[2]
		o.samples = pairwise(host, upstream, quotient)
		o.note("%s in the host network, %s through upstream wireguard-go; %s between containers (%s)",
			quantity(median(host), "Gbit/s"), quantity(median(upstream), "Gbit/s"),
			quantity(median(containers), "Gbit/s"), quantity(median(pairwise(containers, upstream, quotient)), "×"))
		return nil
	})
	return o, err
}

// addedRoundTrip measures how much longer a ping takes between containers on two nodes than between two machines.
func addedRoundTrip(ctx context.Context, m *machine) (o outcome, err error) {
	err = withTunnelPaths(ctx, m, func(p tunnelPaths) error {
		for _, pace := range []struct {
			name     string
			count    int
			interval time.Duration
		}{{"every " + pingInterval.String(), 25, pingInterval}, {"back to back", 200, 0}} {
			ping := func(p networkPath) (float64, error) { return p.ping(ctx, pace.count, pace.interval) }
			r, err := alternate(ping, p.plain, p.containers, p.host, p.upstream)
			if err != nil {
				return err
			}
			added := func(i int) string { return quantity(median(pairwise(r[i], r[0], difference)), "ms") }
			if pace.interval > 0 {
				o.samples = pairwise(r[1], r[0], difference)
			}
			o.note("pings %s take %s; containers add %s, the host network %s, upstream wireguard-go %s",
				pace.name, quantity(median(r[0]), "ms"), added(1), added(2), added(3))
		}
		return nil
	})
	return o, err
}

// firstPacket measures the first ping between each pair of nodes, including its response.
func firstPacket(ctx context.Context, m *machine) (o outcome, err error) {
	const nodes = 4
	if err := needPrograms("ping"); err != nil {
		return o, err
	}
	err = withMachineSet(nodes+2, hosts.NewWAN(slowLinkRoundTrip/2, 0), func(b machineSet) error {
		cfg := b.config(nodes, "on")
		cfg.Voters = 1
		return withWireGuard(ctx, b, func(upstream networkPath) error {
			return withClusterOf(ctx, m, cfg, func(c *testbed.Cluster) error {
				if o.samples, err = pingAllPairs(ctx, b, c); err != nil {
					return err
				}
				link, linkErr := networkPath{upstream.from, siteAddress(nodes + 1)}.ping(ctx, 5, pingInterval)
				baseline, err := upstream.ping(ctx, 1, pingInterval)
				o.note("the slowest of %d pairs, median %s; a round trip takes %s; upstream wireguard-go needs %s",
					len(o.samples), quantity(median(o.samples), "ms"), quantity(link, "ms"), quantity(baseline, "ms"))
				return errors.Join(linkErr, err)
			})
		})
	})
	return o, err
}

func pingAllPairs(ctx context.Context, b machineSet, c *testbed.Cluster) (times []float64, err error) {
	addresses, err := awaitNodes(ctx, c)
	if err != nil {
		return nil, err
	}
	// Testing whether the tunnels have loaded the map would create the sessions.
	if err := testbed.Pause(ctx, 2*time.Second); err != nil {
		return nil, err
	}
	for from := range addresses {
		for _, to := range addresses[:from] {
			took, err := networkPath{b.machines[from], to}.ping(ctx, 1, pingInterval)
			if err != nil {
				return nil, err
			}
			times = append(times, took)
		}
	}
	return times, nil
}
