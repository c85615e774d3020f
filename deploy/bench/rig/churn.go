package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"muster/deploy/testbed"
)

const (
	churnServices  = 5
	churnInstances = 5
	sampledWorkers = 20
)

// measureChurn records what the other workers use while services come and go on the first one.
func (r *rig) measureChurn(ctx context.Context) error {
	if err := r.awaitTasks(ctx); err != nil {
		return err
	}
	before, err := r.sampleWorkerTraffic(ctx)
	if err != nil {
		return err
	}
	if err := r.timed(ctx, func() error { return nil }, r.cycleServices); err != nil {
		return err
	}
	after, err := r.sampleWorkerTraffic(ctx)
	if err != nil {
		return err
	}
	for _, protocol := range slices.Sorted(maps.Keys(after)) {
		if bytes := after[protocol] - before[protocol]; bytes > 0 || protocol == allProtocols {
			r.record(path.Join("worker-traffic", protocol), bytes, "B")
		}
	}
	status, err := r.queryHosts(hostQuery{Memory: true})
	if err == nil {
		r.record("worker-live-memory", float64(status.Memory)/1e6/float64(r.opts.nodes), "MB")
	}
	return err
}

// cycleServices creates and deletes services, evenly spread over the duration -idle.
func (r *rig) cycleServices(ctx context.Context) (err error) {
	began := time.Now()
	for step := range 2 * churnServices {
		if name := fmt.Sprintf("unrelated%d", step%churnServices); step < churnServices {
			err = r.createService(ctx, newService(name, churnInstances, "hostname", "IS", workerName(0)), churnInstances)
		} else {
			r.tasks -= churnInstances
			err = r.send(ctx, http.MethodDelete, "/v2/apps"+group+"/"+name+"?force=true", nil, new(any))
		}
		if err == nil && (step+1)%churnServices == 0 {
			err = r.awaitTasks(ctx)
		}
		if err == nil {
			err = testbed.Pause(ctx, r.opts.idle*time.Duration(step+1)/(2*churnServices)-time.Since(began))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sampleWorkerTraffic returns the mean of meshBytes over some workers other than the first.
func (r *rig) sampleWorkerTraffic(ctx context.Context) (map[string]float64, error) {
	mean, count := map[string]float64{}, min(sampledWorkers, r.opts.nodes-1)
	for i := range count {
		// On port 5050, this request would itself cause traffic, to fetch the cluster's metrics.
		body, err := r.get(ctx, workerIP(1+i*(r.opts.nodes-1)/count)+":5051", "/metrics/snapshot")
		var metrics map[string]float64
		if err == nil {
			err = json.Unmarshal(body, &metrics)
		}
		if err != nil {
			return nil, err
		}
		for protocol, bytes := range meshBytes(metrics) {
			mean[protocol] += bytes / float64(count)
		}
	}
	return mean, nil
}

const allProtocols = ""

// meshBytes returns the payload that a node has sent and received, by protocol and for allProtocols.
func meshBytes(metrics map[string]float64) map[string]float64 {
	sums := map[string]float64{}
	for name, value := range metrics {
		if parts := strings.Split(name, "/"); parts[0] == "mesh" && strings.Contains(name, "/bytes_") {
			sums[parts[1]] += value
			sums[allProtocols] += value
		}
	}
	return sums
}
