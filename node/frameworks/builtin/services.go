package builtin

import (
	"context"
	"errors"
	"time"

	"muster/node/config"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/services/mover"
)

// pullCheckInterval is how often the leader checks that a running pull is still needed.
const pullCheckInterval = 2 * time.Second

func newServiceScheduler(seed [32]byte, entries map[string][]byte, p placement.Policy) (*services.Scheduler, error) {
	s, err := services.New(seed, entries, p)
	if err == nil {
		s.EnablePulls()
		s.EnablePins()
	}
	return s, err
}

// publishServiceEvents starts the pulls among the service scheduler's events, and publishes the other events.
func (b *Schedulers) publishServiceEvents(all []services.Event) {
	var public []services.Event
	for _, e := range all {
		switch {
		case e.Pull != nil:
			b.cfg.Terms.Current().Go(func(ctx context.Context) { b.runPull(ctx, e.Pull) })
		case e.TagLookup != nil:
			b.cfg.Terms.Current().Go(func(ctx context.Context) { b.runTagLookup(ctx, e.TagLookup) })
		case e.FailedMove != nil:
			b.cfg.AuditFailure(e.FailedMove.Kind, e.FailedMove.Service+" "+e.FailedMove.ID)
		case e.VolumeWork:
			b.Mover.Wake()
		case e.Type == services.UsageWanted:
			b.cfg.Terms.Current().Go(b.autoscale)
		default:
			b.recordServiceEvent(e)
			public = append(public, e)
		}
	}
	b.Marathon.Publish(public)
}

// runPull executes a pull and reports the result to the scheduler. It returns early when the scheduler no longer needs
// the pull, or has stopped.
func (b *Schedulers) runPull(ctx context.Context, p *services.Pull) {
	ctx, cancel := context.WithCancel(ctx)
	result := make(chan error, 1)
	go func() { defer close(result); result <- b.cfg.Images.PrefetchOn(ctx, p.Agent, p.Tasks) }()
	defer func() { cancel(); <-result }()
	tick := time.NewTicker(pullCheckInterval)
	defer tick.Stop()
	errUnwanted := errors.New("the pull is no longer needed")
	for {
		select {
		case failure := <-result:
			// If the scheduler has stopped, the next one repeats the pull.
			_ = b.Services.Do(ctx, func(s *services.Scheduler, now time.Time) error {
				s.FinishPull(now, p, failure)
				return nil
			})
			return
		case <-tick.C:
		}
		err := b.Services.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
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

func (b *Schedulers) newMarathonAPI() *marathon.API {
	address := b.cfg.Settings.MasterAddress()
	_, port := config.HostPort(address)
	tlsOnly := func() bool { return b.cfg.Settings.TLSOnly || b.cfg.Secured() }
	return marathon.New(b.Services, marathon.Config{
		Leader: address, Port: port, TLSOnly: tlsOnly, ACLs: b.cfg.ACLs, Volumes: b.Mover,
		Machines: b.Machines, OfflineMachines: b.offlineMachines, Holders: b.holdersFor,
		Unresponsive: b.unresponsiveAgents, Addresses: b.cfg.Addresses,
		Usage:           b.measureTasks,
		UsageHistory:    b.cfg.UsageHistory,
		UpgradeFinished: b.cfg.Quorum.UpgradeFinished, Jobs: b.jobWorkloads, HasTenants: b.hasTenants,
		CheckLimits:        b.checkServiceLimits,
		LacksIngress:       b.lacksIngress,
		OnChange:           b.cfg.OnServiceChange,
		TransferLeadership: b.cfg.Quorum.TransferLeadership,
	})
}

func (b *Schedulers) newMover() *mover.Worker {
	return mover.New(mover.Config{
		Do: b.Services.Do, Dial: b.cfg.Volumes.Dial, Log: b.cfg.Log,
		Term: func() uint64 { return b.cfg.Terms.Current().Number },
		Peer: func(agent string) string {
			if agent == "" {
				return string(b.cfg.Mesh.ID())
			}
			return string(b.peerOfAgent(agent))
		},
		Secret: func(name, service, role string) ([]byte, error) {
			return b.cfg.Secrets.Value(name, 0, b.groupVolumes.SecretConsumer(service, role))
		},
	})
}

// ObsoleteLayers returns those of a node's writable layers that no service needs.
func (b *Schedulers) ObsoleteLayers(ctx context.Context, ids []string) (obsolete []string, err error) {
	err = b.Services.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		obsolete = s.ObsoleteLayers(ids)
		return nil
	})
	return obsolete, err
}
