package main

import (
	"context"
	"errors"
	"strconv"

	"muster/deploy/testbed"
)

// The ports of publishedThroughput. The first is iperf3's default.
const directPort, publishedPort, relayedPort, hostPort = 5201, 5202, 5203, 31000

// publishedThroughput compares a stream from another machine to a container's published port with a direct connection
// to a server on the same node.
func publishedThroughput(ctx context.Context, m *machine) (o outcome, err error) {
	if err := needPrograms("iperf3"); err != nil {
		return o, err
	}
	err = withMachineSet(2, nil, func(b machineSet) error {
		server := sessionCommand(ctx, "iperf3", "--server")
		if err := b.machines[0].Do(server.Start); err != nil {
			return err
		}
		defer kill(server)
		return withClusterOf(ctx, m, b.config(1, "on"), func(c *testbed.Cluster) error {
			path := networkPath{b.machines[1], siteAddress(0)}
			if err := publishServer(ctx, c, path); err != nil {
				return err
			}
			transfer := func(port int) (float64, error) {
				return path.iperf(ctx, "--port", strconv.Itoa(port), "--time", "1")
			}
			r, err := alternate(transfer, publishedPort, directPort, hostPort, relayedPort)
			if err != nil {
				return err
			}
			o.samples = pairwise(r[0], r[1], quotient)
			o.note("%s through the published port, %s directly, %s through a host port of the container, %s relayed",
				quantity(median(r[0]), "Gbit/s"), quantity(median(r[1]), "Gbit/s"),
				quantity(median(r[2]), "Gbit/s"), quantity(median(r[3]), "Gbit/s"))
			return nil
		})
	})
	return o, err
}

// publishServer runs iperf3 in a container, and waits until all ports work.
func publishServer(ctx context.Context, c *testbed.Cluster, path networkPath) (err error) {
	if _, err := awaitNodes(ctx, c); err != nil {
		return err
	}
	if err := putServices(ctx, c.Machines[0], []map[string]any{{
		"id": "/server", "cmd": "exec iperf3 --server", "cpus": 8, "mem": 256,
		"networks": []any{map[string]any{"mode": "container", "name": "muster"}},
		"container": map[string]any{
			"type": "MESOS", "portMappings": []map[string]any{{"containerPort": directPort, "hostPort": hostPort}},
		},
		"publish": []map[string]any{
			{"port": publishedPort, "targetPort": directPort},
			{"port": relayedPort, "targetPort": directPort, "clientAddress": "hide"},
		},
	}}); err != nil {
		return err
	}
	for _, port := range []int{directPort, publishedPort, relayedPort, hostPort} {
		if timeout := testbed.Await(ctx, "iperf3 at port "+strconv.Itoa(port), func() bool {
			_, err = path.iperf(ctx, "--port", strconv.Itoa(port), "--bytes", "1M")
			return err == nil
		}); timeout != nil {
			return errors.Join(timeout, err)
		}
	}
	return nil
}
