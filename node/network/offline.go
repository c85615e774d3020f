package network

import (
	"context"
	"maps"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/agent/state"
	"muster/node/frameworks/placement"
	"muster/node/network/sitehealth"
	"muster/offers/mesos"
)

// offlineAfter returns how long a node must have had no leader before it turns to its site. It exceeds the time to
// replace a leader and to announce the new one, which both grow with the cluster.
func offlineAfter(clusterSize int) time.Duration {
	return min(max(5*time.Second, time.Duration(clusterSize)*5*time.Millisecond), 25*time.Second)
}

// followSiteHealth corrects the map from the announcements of this node's site whenever the node has no leader, until
// ctx is done.
func (f *Feature) followSiteHealth(ctx context.Context) {
	var failover failoverGrace
	observe := func() {
		failover.observe(f.cfg.Peers.Leadership().Term, f.cfg.Locator.Followers(), f.follower.Status().Current)
	}
	for ctx.Err() == nil {
		changed := f.cfg.Locator.Changed()
		if observe(); f.hasLeader() && !failover.used() {
			select {
			case <-ctx.Done():
			case <-changed:
			}
			continue
		}
		backoff.Sleep(ctx, offlineAfter(f.cfg.Locator.Followers()))
		if observe(); failover.active() || f.follower.Status().Current {
			continue // the leader is only slow
		}
		last, _ := f.follower.replica()
		if ctx.Err() != nil || f.hasLeader() || last.Local() == nil {
			continue
		}
		err := sitehealth.Exchange(ctx, sitehealth.Config{
			Map: f.Local.FromLeader, Apply: f.Local.Correct, Join: f.cfg.Mesh.JoinTopic, Log: f.cfg.Log,
			Report: func() sitehealth.Report { return readiness(f.cfg.Agent.State().Tasks) },
			Offline: func() bool {
				replicated, _ := f.follower.replica() // a voter's response does not change it
				return !f.follower.Status().Current && replicated == last
			},
		})
		original := f.Local.FromLeader()
		if f.Local.Correct(original, original); err != nil && ctx.Err() == nil {
			f.cfg.Log.Warn("failed to exchange health reports with the other nodes of the site", "err", err)
		}
	}
}

func (f *Feature) hasLeader() bool {
	l, known := f.cfg.Mesh.Directory().Leadership()
	return known && !f.cfg.Peers.Unresponsive(l.Leader)
}

// readiness reports the tasks whose checks the agent runs. A pod is ready if all its remaining containers are.
func readiness(tasks []*state.Task) sitehealth.Report {
	all, live := map[string]bool{}, map[string]bool{}
	for _, t := range tasks {
		names := []string{t.Task.GetTaskId().GetValue()}
		if t.Executor.GetType() == mesos.ExecutorInfo_DEFAULT {
			names = append(names, placement.InstanceOfTask(names[0]))
		} else if t.Executor != nil {
			continue
		}
		for _, name := range names {
			if all[name] = false; !t.Task.GetState().Terminal() {
				others, found := live[name]
				live[name] = t.Ready && (others || !found)
			}
		}
	}
	maps.Copy(all, live)
	return sitehealth.Report{Ready: all}
}
