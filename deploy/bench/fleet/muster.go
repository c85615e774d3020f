package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/deploy/testbed"
)

const musterAPI = "http://127.0.0.1:5050"

// muster runs muster daemons with default settings.
type muster struct {
	scenario *scenario
	// The nodes to query for the leader: the last known leader, then the other voters. Workers are never queried,
	// because a request could make them open connections.
	candidates []*node
}

func (m *muster) command(n *node) *exec.Cmd {
	s := m.scenario
	args := []string{
		"daemon", "--dir", n.dir, "--name", n.name, "--hostname", n.name, "--cgroups-root", s.Cgroup + "/" + n.name,
	}
	return exec.Command(s.Binary, append(args, s.Args...)...)
}

// join adds nodes as a provisioning tool would: several at a time, without waiting for the cluster to settle.
func (m *muster) join(ctx context.Context, r *Result) error {
	const concurrency = 10
	s := m.scenario
	first := s.nodes[0]
	m.candidates = []*node{first}
	insecure, err := testbed.InsecureInitFlags(ctx, s.Binary)
	if err != nil {
		return err
	}
	args := append([]string{"init", "--dir", first.dir, "--name", first.name, "-o", "json"}, insecure...)
	out, err := first.run(ctx, s.Binary, args...)
	if err != nil {
		return err
	}
	var created struct{ Token string }
	if err := json.Unmarshal(out, &created); err != nil {
		return fmt.Errorf("failed to parse the output of muster init: %w", err)
	}
	if err := first.start(m.command(first)); err != nil {
		return err
	}
	if _, err := s.await(ctx, time.Now(), func(status) bool { return true }); err != nil {
		return err
	}
	var g errgroup.Group
	var failures, joined atomic.Int64
	g.SetLimit(concurrency)
	for _, n := range s.nodes[1:] {
		g.Go(func() error {
			for {
				_, err := n.run(ctx, s.Binary, "join", created.Token, "--dir", n.dir, "--name", n.name)
				if err == nil {
					break
				}
				if testbed.Pause(ctx, time.Second) != nil {
					return err
				}
				failures.Add(1)
				s.progress("%v", err)
			}
			if count := joined.Add(1); count%25 == 0 {
				s.progress("%d nodes joined", count)
			}
			return n.start(m.command(n))
		})
	}
	err = g.Wait()
	if count := failures.Load(); count > 0 {
		r.note("muster join failed %d times and was repeated", count)
	}
	return err
}

// beforeRestart has nothing to record for muster, because a new leader counts no agent as active until it re-registers.
func (m *muster) beforeRestart(context.Context) error { return nil }

func (m *muster) status(ctx context.Context) (st status, err error) {
	err = errors.New("no voter is running")
	for _, n := range m.candidates {
		if n.daemon == nil {
			continue
		}
		if st, err = m.statusFrom(ctx, n); err == nil {
			others := slices.DeleteFunc(slices.Clone(st.voters), func(n *node) bool { return n == st.leader })
			m.candidates = append([]*node{st.leader}, others...)
			break
		}
	}
	return st, err
}

// statusFrom queries n for the leader, and the leader for its metrics.
func (m *muster) statusFrom(ctx context.Context, n *node) (status, error) {
	var members testbed.Members
	if err := n.get(ctx, musterAPI+"/muster/v1/nodes", &members); err != nil {
		return status{}, err
	}
	st := status{term: members.Term}
	leader, roles := members.LeaderName(), map[string]string{}
	for _, member := range members.Nodes {
		roles[member.Name] = member.Role
	}
	for _, n := range m.scenario.nodes {
		if n.name == leader && n.daemon != nil {
			st.leader = n
		}
		switch roles[n.name] {
		case "leader", "voter":
			st.voters = append(st.voters, n)
		case "standby":
			st.standbys = append(st.standbys, n)
		}
	}
	if st.leader == nil {
		return status{}, errors.New("no leader")
	}
	var metrics map[string]float64
	if err := st.leader.get(ctx, musterAPI+"/metrics/snapshot", &metrics); err != nil {
		return status{}, err
	}
	if metrics["master/elected"] != 1 {
		return status{}, fmt.Errorf("%s is not leading", leader)
	}
	st.agents, st.tasks = int(metrics["master/slaves_active"]), int(metrics["master/tasks_running"])
	return st, nil
}
