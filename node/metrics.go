package node

import (
	"context"
	"encoding/json"
	"maps"
	"net/url"
	"strings"
	"sync"
	"time"

	"muster/node/gauges"
	"muster/offers/view"
	"muster/telemetry/metrics"
)

// registerMetrics registers the daemon's metrics under the names that Mesos monitoring tools expect.
func (n *Node) registerMetrics() {
	n.metrics.Gauge("master/elected", func() float64 {
		if r, _ := n.master.Leading(); r != nil {
			return 1
		}
		return 0
	})
	n.metrics.Gauge("master/uptime_secs", n.uptime)
	n.metrics.Gauge("slave/uptime_secs", n.uptime)
	n.metrics.Gauge("master/steps", func() float64 { return float64(n.master.Steps()) })
	for _, f := range n.features {
		n.metrics.Gauges(f.Gauges)
	}
	n.metrics.Gauges(gauges.System)
	n.metrics.Gauges(n.masterGauges)
	n.metrics.Gauges(func(emit metrics.Emit) {
		counts := n.master.Counts()
		gauges.Counted(counts, emit)
		if a, ok := n.master.Allocation(); ok {
			gauges.Allocation(a, counts.Frameworks, emit)
		}
		emit("allocator/mesos/event_queue_dispatches", 0) // the allocator has no queue: it runs in the master's loop
		agents, gateways := n.master.Waiting()
		emit("master/event_queue_messages", float64(agents))
		emit("master/event_queue_http_requests", float64(gateways))
		emit("master/event_queue_dispatches", 0) // always 0: muster has no dispatch queue, and its senders block
		emit("master/dropped_messages", 0)
	})
	n.metrics.Gauges(n.agentGauges)
	n.metrics.Gauges(n.fileGauges)
	n.timePulls()
	n.metrics.Gauges(n.meshGauges)
}

// timePulls records the duration of image pulls. Mesos has a separate metric for each of its two containerizers, so
// each pull is recorded under both metric names.
func (n *Node) timePulls() {
	if n.machine.Images == nil {
		return
	}
	docker, mesos := n.metrics.Timer("containerizer/docker/image_pull"), n.metrics.Timer("containerizer/mesos/provisioner/docker_store/image_pull")
	n.machine.Images.OnPull(func(took time.Duration) { docker.Observe(took); mesos.Observe(took) })
}

func (n *Node) uptime() float64 { return time.Since(n.started).Seconds() }

// meshGauges reports the remaining lifetime of this node's membership certificate, and the mesh traffic per protocol
// since the node started.
func (n *Node) meshGauges(emit metrics.Emit) {
	emit("mesh/certificate_remaining_secs", time.Until(n.mesh.Certificate().NotAfter).Seconds())
	for _, t := range n.mesh.Traffic() {
		name := "mesh/" + strings.ReplaceAll(t.Protocol, "-", "_")
		emit(name+"/bytes_sent", float64(t.Sent))
		emit(name+"/messages_sent", float64(t.SentMessages))
		emit(name+"/bytes_received", float64(t.Received))
	}
}

// masterGauges reports the cluster-wide metrics. Only the leader reports real values. Other nodes report 0, as standby
// Mesos masters do, because some tools fail on a missing metric and other tools sum the values of all nodes.
func (n *Node) masterGauges(emit metrics.Emit) {
	v := view.New()
	if r, _ := n.master.Leading(); r != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		var err error
		if v, err = r.Snapshot(ctx); err != nil {
			return // the leadership term has just begun or ended
		}
	}
	awaited := 0
	if v.Master() != nil {
		awaited = len(n.views.Awaited(v))
	}
	gauges.Cluster(v, n.master.Counts(), awaited, emit)
}

// agentGauges reports the metrics of this node's agent.
func (n *Node) agentGauges(emit metrics.Emit) {
	revocable := n.oversubscriber.Report().Now.Revocable
	gauges.Agent(n.agent.State(), revocable.CPUs, revocable.Mem, emit)
}

// fileGauges reports sandbox garbage collection and fetcher metrics under their Mesos names.
func (n *Node) fileGauges(emit metrics.Emit) {
	gc := n.agent.State().Collected
	emit("gc/path_removals_succeeded", float64(gc.Removed))
	emit("gc/path_removals_failed", float64(gc.Failed))
	emit("gc/path_removals_pending", float64(gc.Pending))
	if rules, err := n.cfg.Collection(); err == nil { // New has already rejected invalid rules
		if age, err := rules.WithDefaults().Age(n.cfg.AgentDir()); err == nil {
			emit("slave/executor_directory_max_allowed_age_secs", age.Seconds())
		}
	}
	if n.machine.Fetched == nil {
		return
	}
	s := n.machine.Fetched()
	emit("containerizer/fetcher/task_fetches_succeeded", float64(s.Succeeded))
	emit("containerizer/fetcher/task_fetches_failed", float64(s.Failed))
	emit("containerizer/fetcher/cache_size_total_bytes", float64(s.CacheSize))
	emit("containerizer/fetcher/cache_size_used_bytes", float64(s.CacheUsed))
}

// clusterMetricsPath is where the leader serves the cluster-wide metrics to other members. Every node includes those
// metrics in /metrics/snapshot, because Mesos monitoring tools query a single address. In /metrics, followers report
// them as 0, because that endpoint is scraped from all nodes and summed.

const clusterMetricsPath = "/muster/v1/figures"

// perNodeMetrics is the set of master metrics that describe a single node and not the cluster.
var perNodeMetrics = map[string]bool{"master/elected": true, "master/uptime_secs": true, "master/steps": true, "master/operator_event_stream_subscribers": true}

// clusterMetricsCache caches the cluster-wide metrics on the leader, so that they are computed at most once a second
// regardless of how many nodes request them.
type clusterMetricsCache struct {
	mu        sync.Mutex
	fetchedAt time.Time
	last      map[string]float64
}

// clusterMetricsView returns the cluster-wide metrics for a request from another member.
func (n *Node) clusterMetricsView(url.Values) (any, error) {
	f := &n.clusterMetrics
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.fetchedAt) >= time.Second {
		f.fetchedAt, f.last = time.Now(), n.metrics.Snapshot()
		maps.DeleteFunc(f.last, func(name string, _ float64) bool {
			whose, _, _ := strings.Cut(name, "/")
			return perNodeMetrics[name] || whose != "master" && whose != "allocator" && whose != "frameworks" && !strings.HasPrefix(name, "registrar/state_")
		})
	}
	return f.last, nil
}

// fetchClusterMetrics returns the cluster-wide metrics from the leader. It returns nil if this node is the leader or if
// the leader does not respond in time.
func (n *Node) fetchClusterMetrics(ctx context.Context) map[string]float64 {
	if r, _ := n.master.Leading(); r != nil {
		return nil
	}
	leader, known := n.mesh.Directory().Node(n.peers.Leadership().Leader)
	if !known {
		return nil
	}
	body, err := n.peers.RequestJSON(ctx, &url.URL{Scheme: "http", Host: "member", Path: clusterMetricsPath}, leader)
	var out map[string]float64
	if err == nil {
		err = json.Unmarshal(body, &out)
	}
	if err != nil {
		// This is logged only at debug level, because leaders of older versions lack the route.
		n.log.Debug("failed to get cluster metrics from the leader", "err", err)
		return nil
	}
	return out
}
