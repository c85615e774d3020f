package sim

import (
	"context"
	"fmt"
	"net"
	"time"

	"muster/node/api"
	"muster/node/api/browse"
	"muster/node/api/files"
	"muster/node/api/masterapi"
	"muster/node/feature"
	"muster/node/gateway"
	"muster/node/link"
	"muster/offers/mesos"
	"muster/offers/view"
	"muster/telemetry/metrics"
)

// WebUI is a workload that serves the web UI for a cluster whose tasks keep changing.
type WebUI struct {
	Failover
	Changes int // tasks that change each second
}

// changesEvery is the interval between batches of task changes.
const changesEvery = 100 * time.Millisecond

// Serve registers all agents and then serves a node's API on l until ctx is done.
func (w WebUI) Serve(ctx context.Context, l net.Listener) error {
	s, err := State{Failover: w.Failover}.Start()
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	changing := make(chan struct{})
	go func() {
		defer close(changing)
		w.change(ctx, s)
	}()
	defer func() { stop(); <-changing }()
	cfg := api.Config{Version: &mesos.VersionInfo{Version: new("sim")}}
	members := w.members()
	pages := browse.New(browse.Config{Snapshot: s.replica.Snapshot, Members: func() []browse.Member { return members }})
	h := masterapi.New(cfg, gateway.New(nobody{}, func(link.Position) {}, nil), views{s.replica}, files.New(nil, "", nil), metrics.New(),
		[]feature.Route{{Pattern: "GET " + browse.Path + "{what}", Handle: feature.FromHTTPHandler(pages)}})
	return api.Serve(ctx, l, h, 100, nil, nil)
}

func (w WebUI) members() []browse.Member {
	out := make([]browse.Member, w.Agents)
	for i := range out {
		out[i] = browse.Member{
			Peer: fmt.Sprint("peer-", i), Name: fmt.Sprint("node-", i), Hostname: agentName(i), AgentID: agentName(i), Role: "member", Alive: i%1000 != 7,
			Version: "sim", Started: time.Now(), LastSeen: time.Now(),
		}
	}
	return out
}

// change keeps the cluster's state changing by sending status updates for one task after another.
func (w WebUI) change(ctx context.Context, s *StateRun) {
	tick := time.NewTicker(changesEvery)
	defer tick.Stop()
	for next := 0; ; {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			for range w.Changes / int(time.Second/changesEvery) {
				i, j := next/w.Tasks%w.Agents, next%w.Tasks
				old := s.run.registration(i).GetRegister().GetTasks()[j]
				status := &mesos.TaskStatus{
					TaskId: old.TaskId, State: old.State,
					Timestamp: new(float64(now.UnixMilli()) / 1e3), Healthy: new(next%50 != 0),
				}
				old.Statuses = []*mesos.TaskStatus{status}
				s.replica.Apply(view.TaskEvent(old, status, false))
				next += 7919 // a prime stride spreads the changes over the cluster
			}
		}
	}
}
