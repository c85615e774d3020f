package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vishvananda/netlink"

	"muster/deploy/testbed"
	"muster/node/peers"
	"muster/offers/registry"
)

// idleSample holds the counters that the idle phase compares.
type idleSample struct {
	at        time.Time
	processes samples
	meshBytes []float64 // per daemon: payload of mesh streams, sent and received
	wireBytes float64   // all packets in the namespace, with their headers
}

func (r *rig) sampleIdle(ctx context.Context, daemons ...*testbed.Machine) (s idleSample, err error) {
	for _, d := range daemons {
		var metrics map[string]float64
		if err := d.GetJSON(ctx, "/metrics/snapshot", &metrics); err != nil {
			return s, err
		}
		s.meshBytes = append(s.meshBytes, meshBytes(metrics)[allProtocols])
	}
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return s, err
	}
	s.at, s.wireBytes = time.Now(), float64(lo.Attrs().Statistics.TxBytes)
	s.processes, err = r.sampleAll()
	return s, err
}

// settle waits until each voter is connected to nearly every worker. This takes a while, because workers connect to
// the non-leader voters gradually.
func (r *rig) settle(ctx context.Context) error {
	began := time.Now()
	err := r.await(ctx, func() error {
		for _, d := range r.voters.Machines {
			var view peers.NodesView
			if err := d.GetJSON(ctx, "/muster/v1/nodes", &view); err != nil {
				return err
			}
			if n := countConnectedWorkers(view.Nodes); n < r.opts.nodes*95/100 {
				return fmt.Errorf("%s is connected to %d of %d workers", d.Name, n, r.opts.nodes)
			}
		}
		return nil
	})
	if err == nil {
		r.record("time", time.Since(began).Seconds(), "s")
	}
	return err
}

// countConnectedWorkers counts the workers to which the responding node has a connection, over any transport.
func countConnectedWorkers(nodes []peers.NodeView) (count int) {
	for _, n := range nodes {
		if n.Role == registry.RoleWorker && n.Via != "" {
			count++
		}
	}
	return count
}

// measureIdle records what the leader, another voter and a worker use while nothing changes.
func (r *rig) measureIdle(ctx context.Context) error {
	leader, _, err := r.leader(ctx)
	if err != nil {
		return err
	}
	voter, err := r.voters.Other(leader)
	if err != nil {
		return err
	}
	before, err := r.sampleIdle(ctx, leader, voter)
	if err != nil {
		return err
	}
	if err := r.startProfiles(ctx); err != nil {
		return err
	}
	if err := testbed.Pause(ctx, r.opts.idle); err != nil {
		return err
	}
	after, err := r.sampleIdle(ctx, leader, voter)
	if err := errors.Join(err, r.saveProfiles(ctx)); err != nil {
		return err
	}
	seconds, nodes := after.at.Sub(before.at).Seconds(), float64(r.opts.nodes)
	recordUsage := func(name string, count float64, pids ...int) {
		used := after.processes.since(before.processes, pids...)
		r.record(name+"-cpu", 100*used.cpu.Seconds()/seconds/count, "%")
		r.record(name+"-memory", used.memory/1e6/count, "MB")
		r.record(name+"-sockets", float64(used.sockets)/count, "")
	}
	recordUsage("leader", 1, leader.PID())
	r.record("leader-traffic", (after.meshBytes[0]-before.meshBytes[0])/1e3/seconds, "kB/s")
	recordUsage("voter", 1, voter.PID())
	r.record("voter-traffic", (after.meshBytes[1]-before.meshBytes[1])/1e3/seconds, "kB/s")
	recordUsage("worker", nodes, r.hostPIDs()...)
	r.record("wire-traffic-per-worker", (after.wireBytes-before.wireBytes)/seconds/nodes, "B/s")
	return r.awaitRegistered(ctx)
}
