package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/deploy/e2e/cluster"
)

const (
	trafficRest = 8 * time.Second  // wait after startup before measuring
	trafficFor  = 40 * time.Second // a node's record is published every 30 to 36 s
)

// trafficSizes lists the cluster sizes to compare, smallest first.
var trafficSizes = []int{3, 9, 25}

// trafficGrowth compares the bytes that an idle node sends in the largest and the smallest cluster.
func trafficGrowth(ctx context.Context, m *machine) (outcome, error) {
	var all outcome
	var first float64
	for _, n := range trafficSizes {
		t, err := idleTraffic(ctx, m, n)
		if err != nil {
			return outcome{}, err
		}
		all.notes = append(all.notes, t.note(n))
		if sent := t.sum(bytesSent); first == 0 {
			first = sent
		} else {
			all.samples = []float64{sent / first}
		}
	}
	return all, nil
}

const bytesSent, messagesSent = "bytes_sent", "messages_sent"

// nodeTraffic is a node's mean traffic per minute, keyed by metric name, such as mesh/gossip/bytes_sent.
type nodeTraffic map[string]float64

func (t nodeTraffic) sum(unit string) (sum float64) {
	for name, v := range t {
		if strings.HasSuffix(name, "/"+unit) {
			sum += v
		}
	}
	return sum
}

// note summarizes the total traffic and the protocols that account for most of it.
func (t nodeTraffic) note(nodes int) string {
	text := fmt.Sprintf("%d nodes: each sends %s kB and %s messages a minute", nodes, number(t.sum(bytesSent)/1e3), number(t.sum(messagesSent)))
	var names []string
	for name := range t {
		if protocol, ok := strings.CutSuffix(name, "/"+bytesSent); ok && t[name] > t.sum(bytesSent)/50 {
			names = append(names, protocol)
		}
	}
	slices.SortFunc(names, func(a, b string) int { return int(t[b+"/"+bytesSent] - t[a+"/"+bytesSent]) })
	for _, name := range names {
		text += fmt.Sprintf("; %s %s kB, %s", strings.TrimPrefix(name, "mesh/"), number(t[name+"/"+bytesSent]/1e3), number(t[name+"/"+messagesSent]))
	}
	return text
}

// idleTraffic measures the traffic of an idle cluster of n nodes.
func idleTraffic(ctx context.Context, m *machine, n int) (t nodeTraffic, err error) {
	err = withCluster(ctx, m, n, func(c *cluster.Cluster) error {
		if err := cluster.Pause(ctx, trafficRest); err != nil {
			return err
		}
		before, err := sentByAll(ctx, c)
		if err != nil {
			return err
		}
		begin := time.Now()
		if err := cluster.Pause(ctx, trafficFor); err != nil {
			return err
		}
		if t, err = sentByAll(ctx, c); err != nil {
			return err
		}
		each := time.Since(begin).Minutes() * float64(n)
		for name := range t {
			t[name] = (t[name] - before[name]) / each
		}
		return nil
	})
	return t, err
}

// sentByAll adds up what the daemons of a cluster have sent so far.
func sentByAll(ctx context.Context, c *cluster.Cluster) (nodeTraffic, error) {
	sum := nodeTraffic{}
	for _, d := range c.Daemons {
		values := map[string]float64{}
		if err := d.JSON(ctx, "/metrics/snapshot", &values); err != nil {
			return nil, err
		}
		for name, v := range values {
			if strings.HasPrefix(name, "mesh/") && strings.HasSuffix(name, "_sent") {
				sum[name] += v
			}
		}
	}
	if sum.sum(messagesSent) == 0 {
		return nil, fmt.Errorf("the daemons do not tell what they send")
	}
	return sum, nil
}
