package builtin

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/node/frameworks/kubernetes/clusters"
	"muster/node/frameworks/services"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/offers/tenant"
)

const applyRetryInterval = 5 * time.Second

// portReservation holds the node ports whose records are about to be committed.
type portReservation struct {
	ports atomic.Pointer[[]route.Published]
}

func (r *portReservation) claims() exposed.Claims {
	claims := exposed.Claims{}
	if ports := r.ports.Load(); ports != nil {
		claims.Add("a Kubernetes cluster", *ports, nil)
	}
	return claims
}

// reserve returns once the scheduler has stored every task that it placed without knowing of the reservation.
func (r *portReservation) reserve(ctx context.Context, ports []route.Published, scheduler clusters.Services) error {
	r.ports.Store(&ports)
	err := scheduler.Do(ctx, func(*services.Scheduler, time.Time) error { return nil })
	if err != nil {
		r.release()
	}
	return err
}

func (r *portReservation) release() { r.ports.Store(nil) }

// reserveNodePorts implements exposure.Environment.ReservePorts.
func (b *Schedulers) reserveNodePorts(ctx context.Context, ports []route.Published) (map[uint64]bool, func(), error) {
	if err := b.openingPorts.reserve(ctx, ports, b.Services); err != nil {
		return nil, nil, err
	}
	return services.TenantHostPorts(b.storedEntries(services.Store), b.policy().Directory()), b.openingPorts.release, nil
}

// watchTenants calls apply at the start of a term, and after each commit that may open a node port or add a tenant.
// A task is placed either before that call, which finds it, or after it, when placement avoids the port.
func watchTenants(term *feature.Term, apply func(context.Context) error, log *slog.Logger) {
	changed := make(chan struct{}, 1)
	term.OnCommit(func(op *registry.Op) {
		relevant := func(e *registry.Entry) bool {
			return e.GetStore() == exposed.Store || e.GetStore() == tenant.Store || e.GetStore() == acl.UsersStore
		}
		if slices.ContainsFunc(op.UpdatedEntries(), relevant) {
			backoff.Wake(changed)
		}
	})
	term.Go(func(ctx context.Context) {
		for ctx.Err() == nil {
			var retry <-chan time.Time
			if err := apply(ctx); err != nil && ctx.Err() == nil {
				log.Warn("failed to apply a change of tenants or node ports to the services; retrying", "err", err)
				retry = time.After(applyRetryInterval)
			}
			select {
			case <-ctx.Done():
			case <-changed:
			case <-retry:
			}
		}
	})
}

// applyTenants records the teams of services, and moves tenants' tasks off the node ports of Kubernetes.
func (b *Schedulers) applyTenants(ctx context.Context) error {
	if !b.hasTenants() {
		return nil
	}
	claims := b.kubernetesClaims()
	return b.Services.Do(ctx, func(s *services.Scheduler, now time.Time) error {
		return b.applyTenantsTo(s, now, claims)
	})
}

func (b *Schedulers) applyTenantsTo(s *services.Scheduler, now time.Time, claims exposed.Claims) error {
	s.RecordTenants()
	if len(claims.NodePorts()) == 0 {
		return nil
	}
	killed, err := s.VacateNodePorts(now, claims)
	for _, i := range killed {
		b.cfg.Log.Warn("restarting a task whose host port is a node port of Kubernetes", "task", i.Task, "ports", i.Ports)
	}
	return err
}
