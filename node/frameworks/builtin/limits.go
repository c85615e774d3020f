package builtin

import (
	"context"
	"encoding/json"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services"
	"muster/node/limits"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// serviceMeter counts how much of a limit a service uses.
type serviceMeter struct {
	limit *limits.Limit
	count func(*definition.App) int
}

var serviceMeters = []serviceMeter{
	{limits.ServicePorts, countServicePorts},
	{limits.NodePorts, countNodePorts},
	{limits.VirtualIPs, func(a *definition.App) int { return 1 + len(a.VIPLabels()) }},
	{limits.ExposedHosts, countExposedHosts},
}

// countServicePorts counts the ports that are, or will be, in the range for automatic assignment.
func countServicePorts(a *definition.App) (n int) {
	for _, port := range services.ServicePorts(a) {
		if port == 0 || port >= services.FirstServicePort && port <= services.LastServicePort {
			n++
		}
	}
	return n
}

func countNodePorts(a *definition.App) int {
	n := len(placement.FixedHostPorts(a))
	for _, p := range a.Publish {
		n += p.LastPort() - p.Port + 1
	}
	for _, e := range a.Expose {
		n += min(e.Listen, 1)
	}
	return n
}

func countExposedHosts(a *definition.App) int {
	hosts := map[string]bool{}
	for _, e := range a.Expose {
		if e.Host != "" {
			hosts[e.Host] = true
		}
	}
	return len(hosts)
}

// measure skips nil definitions.
func (m serviceMeter) measure(definitions ...*definition.App) limits.Usage {
	usage := limits.Usage{}
	for _, a := range definitions {
		if a != nil {
			usage[a.ID] = int64(m.count(a))
		}
	}
	return usage
}

// serviceUsage holds the measurements of all services. The service scheduler's goroutine owns it.
type serviceUsage struct {
	watch   services.DefinitionWatch
	byLimit map[*limits.Limit]limits.Usage
}

// of returns the current usage of a limit, which the caller must not retain.
func (u *serviceUsage) of(s *services.Scheduler, limit *limits.Limit) limits.Usage {
	ids, reset := u.watch.Changes(s)
	if reset {
		u.byLimit = map[*limits.Limit]limits.Usage{}
	}
	for _, m := range serviceMeters {
		if reset {
			u.byLimit[m.limit] = limits.Usage{}
		}
		for _, id := range ids {
			if a := s.App(id); a != nil {
				u.byLimit[m.limit][id] = int64(m.count(a))
			} else {
				delete(u.byLimit[m.limit], id)
			}
		}
	}
	return u.byLimit[limit]
}

func (b *Schedulers) measureDefinitions() (usage limits.Usage) {
	b.cfg.Terms.Read(func(s *registry.State) {
		usage = services.DefinitionBytes(s)
		for id, size := range jobs.StoredBytes(s) {
			usage[tenant.PathOfJob(id)] += size
		}
		for path, size := range projects.StoredBytes(s) {
			usage[path] += size
		}
	})
	return usage
}

// MeasureLimits adds the usage of the services and jobs.
func (b *Schedulers) MeasureLimits(ctx context.Context, measured map[*limits.Limit]limits.Usage) error {
	var definitions []*definition.App
	if err := b.Services.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		definitions = s.Definitions(false)
		return nil
	}); err != nil {
		return err
	}
	for _, m := range serviceMeters {
		measured[m.limit] = m.measure(definitions...)
	}
	measured[limits.Definitions] = b.measureDefinitions()
	return nil
}

func (b *Schedulers) checkServiceLimits(s *services.Scheduler, u services.Update) error {
	for _, m := range serviceMeters {
		change := limits.Change{Growth: limits.Usage{}, Deployer: true}
		for id, next := range u.Services {
			change.Growth[id] = m.measure(next)[id] - m.measure(s.App(id))[id]
		}
		measure := func() limits.Usage { return b.serviceUsage.of(s, m.limit) }
		if err := b.cfg.Limits.Check(m.limit, change, measure); err != nil {
			return err
		}
	}
	change := limits.Change{Growth: limits.Usage{}, Deployer: true, Update: true}
	for id, next := range u.Services {
		old := s.App(id)
		if next == nil || next == old || old != nil && old.Instances > 0 && old.WithCount(0).Equal(next) {
			continue // a service can always be stopped or deleted
		}
		version, err := json.Marshal(next)
		if err != nil {
			return err
		}
		change.Growth[id], change.Update = int64(len(version)), change.Update && old != nil
	}
	for id, next := range u.Groups {
		if _, exists := s.Group(id); next != nil && !exists {
			change.Growth[id+"/"], change.Update = int64(len(id)), false
		}
	}
	return b.checkDefinitions(change)
}

func (b *Schedulers) checkJobLimits(id string, growth int, exists bool) error {
	change := limits.Change{Growth: limits.Usage{tenant.PathOfJob(id): int64(growth)}, Deployer: true, Update: exists}
	return b.checkDefinitions(change)
}

func (b *Schedulers) checkProjectLimits(group string, growth int, exists bool) error {
	return b.checkDefinitions(limits.Change{Growth: limits.Usage{group + "/": int64(growth)}, Deployer: true, Update: exists})
}

func (b *Schedulers) checkDefinitions(change limits.Change) error {
	b.cfg.Terms.Read(func(s *registry.State) {
		sizes := s.StoreBytes()
		change.UsedAtMost = sizes[services.Store] + sizes[jobs.Store] + sizes[projects.Store]
	})
	return b.cfg.Limits.Check(limits.Definitions, change, b.measureDefinitions)
}
