package monitoring

import (
	"context"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"muster/consensus"
	"muster/isolate/fetch"
	"muster/node/agent/oversubscribe"
	"muster/node/agent/state"
	"muster/node/api"
	"muster/node/api/gauges"
	"muster/node/config"
	"muster/node/feature"
	"muster/node/gateway"
	"muster/node/link"
	"muster/node/master"
	"muster/node/peers"
	"muster/offers/acl"
	"muster/offers/view"
	"muster/p2p"
	"muster/telemetry/metrics"
)

// DaemonMetrics is the feature that reports a daemon's core components under Mesos's metric names.
type DaemonMetrics struct {
	Settings config.Config
	Started  time.Time
	Metrics  *metrics.Set
	Mesh     *p2p.Mesh
	Quorum   interface{ Status() consensus.Status }
	Peers    *peers.Peers
	Master   *master.Master
	Client   feature.Client
	ACLs     *acl.Rules
	Views    *link.Views
	Agent    interface {
		State() *state.Agent
		MaxSandboxAge() (time.Duration, error)
	}
	Oversubscriber *oversubscribe.Oversubscriber
	Fetched        func() fetch.Stats // nil if there is no fetcher
	Log            *slog.Logger

	clusterMetrics clusterMetricsCache
}

// Routes declares the route from which other members fetch the cluster-wide metrics.
func (d *DaemonMetrics) Routes() []feature.Route {
	rt := feature.NodeReportRoute(clusterMetricsPath, d.clusterMetricsView)
	rt.At, rt.Audience = feature.OnReceiver, feature.Members
	rt.Authorize = func(r *http.Request, principal string) error { // for the clients of confined members
		return api.Config{ACLs: d.ACLs}.AuthorizeMetrics(feature.WithPrincipal(r, principal))
	}
	return []feature.Route{rt}
}

func (*DaemonMetrics) Lead(*feature.Term) {}

// Gauges implements feature.Feature.
func (d *DaemonMetrics) Gauges(emit metrics.Emit) {
	emit("master/uptime_secs", time.Since(d.Started).Seconds())
	emit("slave/uptime_secs", time.Since(d.Started).Seconds())
	gauges.System(emit)
	d.masterGauges(emit)
	d.loopGauges(emit)
	d.registrarGauges(emit)
	d.agentGauges(emit)
	d.fileGauges(emit)
	d.meshGauges(emit)
}

// loopGauges reports the master's event loop and its allocator.
func (d *DaemonMetrics) loopGauges(emit metrics.Emit) {
	elected := 0.0
	if r, _ := d.Master.Leading(); r != nil {
		elected = 1
	}
	emit("master/elected", elected)
	emit("master/steps", float64(d.Master.StepCount()))
	counts := d.Master.Counts()
	gauges.LeaderCounters(counts, emit)
	if a, ok := d.Master.AllocatorStats(); ok {
		gauges.Allocation(a, counts.Frameworks, emit)
	}
	emit("allocator/mesos/event_queue_dispatches", 0) // the allocator has no queue: it runs in the master's loop
	agents, gateways := d.Master.QueuedInputs()
	emit("master/event_queue_messages", float64(agents))
	emit("master/event_queue_http_requests", float64(gateways))
	emit("master/event_queue_dispatches", 0) // always 0: muster has no dispatch queue, and its senders block
	emit("master/dropped_messages", 0)
}

// meshGauges reports the remaining lifetime of this node's membership certificate, and the mesh traffic per protocol
// since the node started.
func (d *DaemonMetrics) meshGauges(emit metrics.Emit) {
	emit("mesh/certificate_remaining_secs", time.Until(d.Mesh.Certificate().NotAfter).Seconds())
	for _, t := range d.Mesh.Traffic() {
		name := "mesh/" + strings.ReplaceAll(t.Protocol, "-", "_")
		emit(name+"/bytes_sent", float64(t.Sent))
		emit(name+"/messages_sent", float64(t.SentMessages))
		emit(name+"/bytes_received", float64(t.Received))
	}
}

// masterGauges reports the cluster-wide metrics. Only the leader reports real values. Other nodes report 0, as standby
// Mesos masters do, because some tools fail on a missing metric and other tools sum the values of all nodes.
func (d *DaemonMetrics) masterGauges(emit metrics.Emit) {
	v := view.New()
	if r, _ := d.Master.Leading(); r != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		var err error
		if v, err = r.Snapshot(ctx); err != nil {
			return // the leadership term has just begun or ended
		}
	}
	awaited := 0
	if v.Master() != nil {
		awaited = len(d.Views.TasksOfUnregisteredAgents(v))
	}
	gauges.Cluster(v, d.Master.Counts(), awaited, emit)
}

// agentGauges reports the metrics of this node's agent.
func (d *DaemonMetrics) agentGauges(emit metrics.Emit) {
	revocable := d.Oversubscriber.Report().Now.Revocable
	gauges.Agent(d.Agent.State(), revocable.CPUs, revocable.Mem, emit)
}

// fileGauges reports sandbox garbage collection and fetcher metrics under their Mesos names.
func (d *DaemonMetrics) fileGauges(emit metrics.Emit) {
	gc := d.Agent.State().GCStats
	emit("gc/path_removals_succeeded", float64(gc.Removed))
	emit("gc/path_removals_failed", float64(gc.Failed))
	emit("gc/path_removals_pending", float64(gc.Pending))
	if age, err := d.Agent.MaxSandboxAge(); err == nil {
		emit("slave/executor_directory_max_allowed_age_secs", age.Seconds())
	}
	if d.Fetched == nil {
		return
	}
	s := d.Fetched()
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
func (d *DaemonMetrics) clusterMetricsView(url.Values) (any, error) {
	f := &d.clusterMetrics
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.fetchedAt) >= time.Second {
		f.fetchedAt, f.last = time.Now(), d.Metrics.Snapshot()
		maps.DeleteFunc(f.last, func(name string, _ float64) bool {
			whose, _, _ := strings.Cut(name, "/")
			return perNodeMetrics[name] || whose != "master" && whose != "allocator" && whose != "frameworks" && !strings.HasPrefix(name, "registrar/state_")
		})
	}
	return f.last, nil
}

// FetchClusterMetrics returns the cluster-wide metrics from the leader. It returns nil if this node is the leader or if
// the leader does not respond in time.
func (d *DaemonMetrics) FetchClusterMetrics(ctx context.Context) map[string]float64 {
	if r, _ := d.Master.Leading(); r != nil {
		return nil
	}
	to, known := d.Mesh.Directory().Node(d.Peers.Leadership().Leader)
	if !known {
		return nil
	}
	request := feature.Request{Method: http.MethodGet, Path: clusterMetricsPath, Peer: string(to.Peer)}
	if d.Peers.SelfConfined() {
		request.Authorization = gateway.AuthorizationOf(ctx)
	}
	out, err := feature.Call[map[string]float64](ctx, d.Client, request, nil)
	if err != nil {
		d.Log.Debug("failed to get cluster metrics from the leader", "err", err)
		return nil
	}
	return out
}

// registrarGauges reports metrics for the replicated state and the Raft quorum. Mesos: src/master/registrar.cpp.
func (d *DaemonMetrics) registrarGauges(emit metrics.Emit) {
	s := d.Quorum.Status()
	emit("registrar/log/term", float64(s.Term))
	emit("registrar/log/last_index", float64(s.LastIndex))
	emit("registrar/log/applied", float64(s.Applied))
	emit("registrar/log/voters", float64(len(s.Voters)))
	emit("registrar/log/voters_silent", float64(len(d.Peers.UnresponsiveVoters()))) // as seen from this node
	emit("registrar/log/ensemble_size", float64(len(s.Voters)))
	recovered := 0.0
	if s.Leader != "" {
		recovered = 1
	}
	emit("registrar/log/recovered", recovered)
	emit("registrar/log/leaderless_secs", d.Peers.LeaderlessFor().Seconds()) // as seen from this voter
}
