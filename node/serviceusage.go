package node

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/node/agent/sandbox"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/offers/registry"
	"muster/p2p/identity"
	"muster/telemetry"
)

// serviceUsagePath is where a member reports the usage of its instances to the leader.
const serviceUsagePath = "/muster/v1/usage/services"

const (
	usageTimeout        = 5 * time.Second // for all nodes together; shorter than services.UsageInterval
	maxConcurrentUsages = 256
)

func (n *Node) storedAgents() (agents []*registry.Agent) {
	n.quorum.Read(func(s *registry.State) { agents = s.Agents() })
	return agents
}

func (n *Node) peerOfAgent(agent string) (peer identity.PeerID) {
	n.quorum.Read(func(s *registry.State) { peer = identity.PeerID(s.Agent(agent).GetPeerId()) })
	return peer
}

// serviceUsage measures this node's instances of the services in the parameter "service".
func (n *Node) serviceUsage(query url.Values) []marathon.TaskUsage {
	const mib = 1 << 20
	out, seen := []marathon.TaskUsage{}, map[string]bool{}
	for _, t := range n.agent.State().Tasks {
		task := t.Task.GetTaskId().GetValue()
		container, _, _ := strings.Cut(t.ContainerID, ".") // a pod is measured as a whole
		if seen[container] || !t.Running || !slices.Contains(query["service"], placement.ServiceOf(task)) {
			continue
		}
		u, ok := n.monitor.Usage(container)
		if seen[container] = true; !ok {
			continue
		}
		row := marathon.TaskUsage{Task: task, CPUs: u.Rate.CPUs, Mem: float64(u.MemWorkingSet) / mib}
		if query.Get("history") == "true" {
			history := n.oversubscriber.History()
			cpus, mem := history.Day(container)
			row.Seconds = min(time.Since(t.Launched), telemetry.Day).Seconds()
			row.BusyCPUs, row.PeakMem = cpus.P90, mem.Max/mib
			last, steps := history.Steps(container)
			for i, s := range steps {
				if start := last.Add(time.Duration(i+1-len(steps)) * telemetry.StepLen); s.Seen {
					row.History = append(row.History, marathon.UsagePoint{
						Time: start, CPUs: float64(s.CPUs), Mem: float64(s.Mem) / mib,
					})
				}
			}
		} else {
			row.Demand = reportedDemand(t.Directory)
		}
		out = append(out, row)
	}
	return out
}

func reportedDemand(dir string) *services.ReportedDemand {
	instances, err := sandbox.ReadDemand(dir, time.Now())
	if err != nil {
		return &services.ReportedDemand{Error: err.Error()}
	}
	return &services.ReportedDemand{Instances: instances}
}

// measureTasks collects the usage of services from their agents. An agent that does not respond in time is omitted.
func (n *Node) measureTasks(ctx context.Context, byAgent map[string][]string, history bool) (out []marathon.TaskUsage) {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(maxConcurrentUsages)
	for agent, ids := range byAgent {
		g.Go(func() error {
			query := url.Values{"service": ids, "history": {strconv.FormatBool(history)}}
			rows, err := n.measureAgent(ctx, agent, query)
			if err != nil {
				n.log.Debug("failed to get the usage of services", "agent_id", agent, "err", err)
			}
			mu.Lock()
			defer mu.Unlock()
			out = append(out, rows...)
			return nil
		})
	}
	_ = g.Wait() // no goroutine returns an error
	return out
}

func (n *Node) measureAgent(ctx context.Context, agent string, query url.Values) ([]marathon.TaskUsage, error) {
	peer := n.peerOfAgent(agent)
	if peer == n.mesh.ID() {
		return n.serviceUsage(query), nil
	}
	member, known := n.mesh.Directory().Node(peer)
	if !known {
		return nil, errors.New("the node is not in the directory")
	}
	body, err := n.peers.RequestJSON(ctx, &url.URL{Path: serviceUsagePath, RawQuery: query.Encode()}, member)
	if err != nil {
		return nil, err
	}
	var rows []marathon.TaskUsage
	err = json.Unmarshal(body, &rows)
	return rows, err
}

// autoscale measures the autoscaled services, and passes the result to the scheduler.
func (n *Node) autoscale(ctx context.Context) {
	var agents map[string][]string
	err := n.services.run.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		agents = s.AutoscaledAgents()
		return nil
	})
	if err == nil {
		usage := map[string]services.Usage{}
		for _, t := range n.measureTasks(ctx, agents, false) {
			usage[t.Task] = services.Usage{CPUs: t.CPUs, Mem: t.Mem, Demand: t.Demand}
		}
		err = n.services.run.Do(ctx, func(s *services.Scheduler, now time.Time) error {
			s.Autoscale(now, usage)
			return nil
		})
	}
	if err != nil && ctx.Err() == nil {
		n.log.Warn("failed to autoscale services", "err", err)
	}
}
