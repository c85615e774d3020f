package node

import (
	"context"
	"errors"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
)

// pullCheckInterval is how often the leader checks that a running pull is still needed.
const pullCheckInterval = 2 * time.Second

func newServiceScheduler(seed [32]byte, entries map[string][]byte, p placement.Policy) (*services.Scheduler, error) {
	s, err := services.New(seed, entries, p)
	if err == nil {
		s.EnablePulls()
	}
	return s, err
}

// publishServiceEvents starts the pulls among the service scheduler's events, and publishes the other events.
func (n *Node) publishServiceEvents(all []services.Event) {
	var public []services.Event
	for _, e := range all {
		switch {
		case e.Pull != nil:
			n.services.inTerm(func(ctx context.Context) { n.runPull(ctx, e.Pull) })
		case e.VolumeWork:
			n.services.volumes.Wake()
		case e.Type == services.UsageWanted:
			n.services.inTerm(n.autoscale)
		default:
			public = append(public, e)
		}
	}
	n.services.api.Publish(public)
}

// runPull executes a pull and reports the result to the scheduler. It returns early when the scheduler no longer needs
// the pull, or has stopped.
func (n *Node) runPull(ctx context.Context, p *services.Pull) {
	ctx, cancel := context.WithCancel(ctx)
	result := make(chan error, 1)
	go func() { defer close(result); result <- n.images.PrefetchOn(ctx, p.Agent, p.Tasks) }()
	defer func() { cancel(); <-result }()
	tick := time.NewTicker(pullCheckInterval)
	defer tick.Stop()
	errUnwanted := errors.New("the pull is no longer needed")
	for {
		select {
		case failure := <-result:
			// If the scheduler has stopped, the next one repeats the pull.
			_ = n.services.run.Do(ctx, func(s *services.Scheduler, now time.Time) error {
				s.FinishPull(now, p, failure)
				return nil
			})
			return
		case <-tick.C:
		}
		err := n.services.run.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
			if !s.WantsPull(p) {
				return errUnwanted
			}
			return nil
		})
		if err != nil {
			return
		}
	}
}
