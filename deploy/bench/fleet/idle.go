package fleet

import (
	"context"
	"fmt"
	"slices"
	"time"

	"muster/deploy/testbed"
)

// raftRole returns a node's role in the Raft cluster, or "" for a worker.
func (st status) raftRole(n *node) string {
	switch {
	case n == st.leader:
		return "leader"
	case slices.Contains(st.voters, n):
		return "voter"
	case slices.Contains(st.standbys, n):
		return "standby"
	}
	return ""
}

// workers returns the nodes that do not take part in Raft.
func (s *scenario) workers(st status) []*node {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return st.raftRole(n) != "" })
}

// measureIdle measures what each daemon uses while it receives no requests.
func (s *scenario) measureIdle(ctx context.Context, r *Result) error {
	st, err := s.await(ctx, time.Now(), s.complete)
	if err != nil {
		return err
	}
	for _, n := range s.nodes {
		n.client.CloseIdleConnections()
	}
	settle := min(s.Window/2, time.Minute)
	s.progress("waiting %v, then measuring for %v", settle, s.Window)
	if err := testbed.Pause(ctx, settle); err != nil {
		return err
	}
	before, err := s.readCounters()
	if err != nil {
		return err
	}
	if err := testbed.Pause(ctx, s.Window); err != nil {
		return err
	}
	after, err := s.readCounters()
	if err != nil {
		return err
	}
	// Check that the cluster is still complete, because a broken cluster could appear to use few resources.
	end, err := s.await(ctx, time.Now(), s.complete)
	if err != nil {
		return err
	}
	if end.term != st.term {
		r.note("the cluster was not idle: the Raft term changed from %d to %d", st.term, end.term)
	}
	var total float64
	for i, n := range s.nodes {
		a, b := after[i], before[i]
		seconds := a.at.Sub(b.at).Seconds()
		cpu, traffic := 100*(a.cpu-b.cpu).Seconds()/seconds, float64(a.bytes-b.bytes)/seconds
		r.add(CPUPercent, cpu)
		total += traffic / 2 // both the sender and the receiver count each byte
		if role := end.raftRole(n); role != "" {
			r.note("%s %s: %.3f %% of a core, %.0f IP bytes/s", role, n.name, cpu, traffic)
			continue
		}
		r.add(WorkerCPUPercent, cpu)
		r.add(Traffic, traffic)
		r.add("packets/s", float64(a.packets-b.packets)/seconds)
		r.add("context switches/s", float64(a.switches-b.switches)/seconds)
		r.add("TCP connections", float64(a.connections))
		r.add("private MB", float64(a.privateKB)*1024/1e6)
	}
	r.add(MeanTraffic, total/float64(len(s.nodes)))
	if workers := r.Series[Traffic]; len(workers) > 0 {
		rate := Median(workers)
		r.note("the median worker sends and receives %.0f IP bytes/s, or %.3g GB a month", rate, GBPerMonth(rate))
	}
	return nil
}

func (s *scenario) readCounters() ([]counters, error) {
	var all []counters
	for _, n := range s.nodes {
		c, err := readCounters(n.pid())
		if err != nil {
			return nil, fmt.Errorf("%s: %w", n.name, err)
		}
		all = append(all, c)
	}
	return all, nil
}

// cpuTimes returns the CPU time of each running daemon.
func (s *scenario) cpuTimes() (map[*node]time.Duration, error) {
	times := map[*node]time.Duration{}
	for _, n := range s.nodes {
		if n.daemon == nil {
			continue
		}
		var err error
		if times[n], err = cpuTime(n.pid()); err != nil {
			return nil, fmt.Errorf("%s: %w", n.name, err)
		}
	}
	return times, nil
}

// noteCPU records the CPU time that each daemon has used since the earlier sample before. If before is nil, it records
// the total since the daemon started.
func (s *scenario) noteCPU(r *Result, before map[*node]time.Duration) error {
	after, err := s.cpuTimes()
	for n, used := range after {
		r.add("daemon cpu seconds", (used - before[n]).Seconds())
	}
	return err
}
