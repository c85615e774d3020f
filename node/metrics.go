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

// measure declares the daemon's own metrics, under the names that Mesos's tools know.
func (n *Node) measure() {
	n.metrics.Gauge("master/elected", func() float64 {
		if r, _ := n.master.Leading(); r != nil {
			return 1
		}
		return 0
	})
	n.metrics.Gauge("master/uptime_secs", n.uptime)
	n.metrics.Gauge("slave/uptime_secs", n.uptime)
	n.metrics.Gauge("master/steps", func() float64 { return float64(n.master.Steps()) })
	n.metrics.Gauges(gauges.System)
	n.metrics.Gauges(n.masterGauges)
	n.metrics.Gauges(func(emit metrics.Emit) {
		counts := n.master.Counts()
		gauges.Counted(counts, emit)
		if a, ok := n.master.Allocation(); ok {
			gauges.Allocation(a, counts.Frameworks, emit)
		}
		emit("allocator/mesos/event_queue_dispatches", 0) // nothing waits for it: it runs with the leader
		agents, gateways := n.master.Waiting()
		emit("master/event_queue_messages", float64(agents))
		emit("master/event_queue_http_requests", float64(gateways))
		emit("master/event_queue_dispatches", 0) // there are none, and no message is dropped: its sender waits
		emit("master/dropped_messages", 0)
	})
	n.metrics.Gauges(n.agentGauges)
	n.metrics.Gauges(n.lendingGauges)
	n.metrics.Gauges(n.fileGauges)
	n.timePulls()
	n.metrics.Gauges(n.meshGauges)
	n.metrics.Gauges(n.tlsGauges)
	n.metrics.Gauges(n.dnsGauges)
	n.metrics.Gauges(n.schedulerGauges)
	n.metrics.Gauges(n.registrarGauges)
}

// timePulls times how images come here. One store serves both kinds of containers that Mesos has.
func (n *Node) timePulls() {
	if n.machine.Images == nil {
		return
	}
	docker, mesos := n.metrics.Timer("containerizer/docker/image_pull"), n.metrics.Timer("containerizer/mesos/provisioner/docker_store/image_pull")
	n.machine.Images.OnPull(func(took time.Duration) { docker.Observe(took); mesos.Observe(took) })
}

func (n *Node) uptime() float64 { return time.Since(n.started).Seconds() }

// meshGauges are until when this node is a member unless its certificate is renewed, and what its streams
// have carried since it started, by protocol.
func (n *Node) meshGauges(emit metrics.Emit) {
	emit("mesh/certificate_remaining_secs", time.Until(n.mesh.Certificate().NotAfter).Seconds())
	for _, t := range n.mesh.Traffic() {
		name := "mesh/" + strings.ReplaceAll(t.Protocol, "-", "_")
		emit(name+"/bytes_sent", float64(t.Sent))
		emit(name+"/messages_sent", float64(t.SentMessages))
		emit(name+"/bytes_received", float64(t.Received))
	}
}

// masterGauges are those of the cluster, told by its leader, whom /redirect names. Of all others they are 0, as of
// Mesos's standby masters: there are tools that fail at a name that is missing, and others that add up all nodes.
func (n *Node) masterGauges(emit metrics.Emit) {
	v := view.New()
	if r, _ := n.master.Leading(); r != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		var err error
		if v, err = r.Snapshot(ctx); err != nil {
			return // the leadership has just begun or ended
		}
	}
	awaited := 0
	if v.Master() != nil {
		awaited = len(n.views.Awaited(v))
	}
	gauges.Cluster(v, n.master.Counts(), awaited, emit)
}

// agentGauges are those of this node.
func (n *Node) agentGauges(emit metrics.Emit) {
	lent := n.oversubscriber.Report().Now.Revocable
	gauges.Agent(n.agent.State(), lent.CPUs, lent.Mem, emit)
}

// fileGauges are those of the files of tasks, under Mesos's names.
func (n *Node) fileGauges(emit metrics.Emit) {
	gc := n.agent.State().Collected
	emit("gc/path_removals_succeeded", float64(gc.Removed))
	emit("gc/path_removals_failed", float64(gc.Failed))
	emit("gc/path_removals_pending", float64(gc.Pending))
	if rules, err := n.cfg.Collection(); err == nil { // else New has refused it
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

// The cluster's figures are its leader's. Every node tells them at /metrics/snapshot, as it got them from there: what
// watches a cluster of Mesos asks one address. /metrics is asked of all nodes, and summed, so there others tell 0.

const figuresPath = "/muster/v1/figures"

// ofNode are those of the cluster's names that each node has for itself.
var ofNode = map[string]bool{"master/elected": true, "master/uptime_secs": true, "master/steps": true, "master/operator_event_stream_subscribers": true}

// figures are the cluster's, told by the leader, and made at most once a second however many nodes ask.
type figures struct {
	mu   sync.Mutex
	made time.Time
	last map[string]float64
}

// figuresView is what the leader answers other members.
func (n *Node) figuresView(url.Values) (any, error) {
	f := &n.figures
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.made) >= time.Second {
		f.made, f.last = time.Now(), n.metrics.Snapshot()
		maps.DeleteFunc(f.last, func(name string, _ float64) bool {
			whose, _, _ := strings.Cut(name, "/")
			return ofNode[name] || whose != "master" && whose != "allocator" && whose != "frameworks" && !strings.HasPrefix(name, "registrar/state_")
		})
	}
	return f.last, nil
}

// clusterFigures are the leader's, nil if this node leads or none answers in time.
func (n *Node) clusterFigures(ctx context.Context) map[string]float64 {
	if r, _ := n.master.Leading(); r != nil {
		return nil
	}
	leader, known := n.mesh.Directory().Node(n.peers.Leadership().Leader)
	if !known {
		return nil
	}
	body, err := n.peers.AskJSON(ctx, &url.URL{Scheme: "http", Host: "member", Path: figuresPath}, leader)
	var out map[string]float64
	if err == nil {
		err = json.Unmarshal(body, &out)
	}
	if err != nil {
		n.log.Debug("the leader does not tell the cluster's figures", "err", err) // an older version has none to tell
		return nil
	}
	return out
}
