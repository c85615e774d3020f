package main

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"syscall"
	"time"

	"github.com/google/nftables"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
	"muster/node/netmap"
)

const (
	changeNodes    = 5
	changeServices = 1000
	changeKills    = 20
)

// backendChange measures the time from killing a service's only task until the kernel of every node has committed its
// removal from the virtual IP. Each kill immediately follows the previous measurement, so it competes with the
// replacement of the previous task.
func backendChange(ctx context.Context, m *machine) (o outcome, err error) {
	err = withMachineSet(changeNodes, nil, func(b machineSet) error {
		return withClusterOf(ctx, m, b.config(changeNodes, "on"), func(c *testbed.Cluster) error {
			services, pids, err := runSleepingServices(ctx, c)
			if err != nil {
				return err
			}
			var monitors []<-chan *nftables.MonitorEvent
			for _, h := range b.machines {
				events, stop, err := monitorRules(h)
				if err != nil {
					return err
				}
				defer stop()
				monitors = append(monitors, events)
			}
			for _, s := range services[:changeKills] {
				task, begin := s.Backends[0].Task, time.Now()
				if pids[task] <= 0 {
					return fmt.Errorf("task %s has no process", task)
				}
				if err := syscall.Kill(pids[task], syscall.SIGKILL); err != nil {
					return fmt.Errorf("kill %s: %w", task, err)
				}
				for i, events := range monitors {
					if err := awaitDeletion(ctx, events, s.VIP); err != nil {
						return fmt.Errorf("%s on %s: %w", s.Name, c.Machines[i].Name, err)
					}
				}
				o.samples = append(o.samples, time.Since(begin).Seconds())
			}
			o.note("the slowest of %d changes, with %d services on %d nodes; the median is %s",
				changeKills, changeServices, changeNodes, quantity(median(o.samples), "s"))
			return nil
		})
	})
	return o, err
}

// runSleepingServices deploys services with one task and one port each. It returns them, and the PIDs by task.
func runSleepingServices(ctx context.Context, c *testbed.Cluster) ([]*netmap.Service, map[string]int, error) {
	if _, err := awaitNodes(ctx, c); err != nil {
		return nil, nil, err
	}
	var definitions []map[string]any
	for i := range changeServices {
		definitions = append(definitions, map[string]any{
			"id": fmt.Sprint("/service", i), "args": []string{"/bin/sleep", "100000"}, "cpus": 0.5, "mem": 32,
			"portDefinitions": []any{map[string]any{"port": 0}},
		})
	}
	if err := putServices(ctx, c.Machines[0], definitions); err != nil {
		return nil, nil, err
	}
	saved, err := awaitMaps(ctx, c, "all backends", func(m *netmap.Map) bool {
		return len(readyServices(m)) == changeServices
	})
	if err != nil {
		return nil, nil, err
	}
	pids := map[string]int{}
	err = testbed.Await(ctx, "the PIDs of all tasks", func() bool {
		for _, d := range c.Machines {
			onNode, _ := processes(ctx, d) // the request is repeated if it fails
			maps.Copy(pids, onNode)
		}
		return len(pids) >= changeServices
	})
	if err == nil {
		err = testbed.Pause(ctx, 2*time.Second) // let the work of the deployment finish
	}
	return readyServices(saved[0]), pids, err
}

// monitorRules subscribes to the changes of the nftables rules on a machine. The kernel reports each one when
// it commits the transaction.
func monitorRules(h *hosts.Host) (events <-chan *nftables.MonitorEvent, stop func(), err error) {
	monitor := nftables.NewMonitor(nftables.WithMonitorEventBuffer(1024)) // its filter for deletions drops all events
	err = h.Do(func() error {
		events, err = new(nftables.Conn).AddMonitor(monitor)
		return err
	})
	return events, func() { _ = monitor.Close() }, err // closing only releases the socket
}

// awaitDeletion waits for the deletion of an element whose key starts with vip.
func awaitDeletion(ctx context.Context, events <-chan *nftables.MonitorEvent, vip netip.Addr) error {
	timeout := time.After(testbed.Timeout)
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-timeout:
			return fmt.Errorf("the backend is still in the kernel after %v", testbed.Timeout)
		case event := <-events:
			if event == nil {
				return fmt.Errorf("the nftables monitor closed before a backend of %s was deleted", vip)
			}
			if event.Error != nil {
				return fmt.Errorf("monitor nftables: %w", event.Error)
			}
			elements, _ := event.Data.([]nftables.SetElement)
			for _, e := range elements {
				if event.Type == nftables.MonitorEventTypeDelSetElem && bytes.HasPrefix(e.Key, vip.AsSlice()) {
					return nil
				}
			}
		}
	}
}
