package builtin

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// volumeAccessPath is where a node checks with the leader that a user in a group may change one of its volumes.
const volumeAccessPath = "/muster/v1/group-volume-access"

// AuthorizeVolumeChange works on any node. It needs a leader, because a node knows only its own tasks.
func (b *Schedulers) AuthorizeVolumeChange(ctx context.Context, c placement.VolumeChange) error {
	query := url.Values{"group": {c.Group}, "owner": {c.Owner}, "name": {c.GroupVolume}}
	if c.Reserves {
		query.Set("reserves", "true")
	}
	request := feature.Request{Method: http.MethodGet, Path: volumeAccessPath + "?" + query.Encode()}
	_, err := b.cfg.Client.Send(ctx, request, nil)
	return err
}

func (b *Schedulers) serveVolumeAccess(r *http.Request) (any, error) {
	q := r.URL.Query()
	c := placement.VolumeChange{
		Group: q.Get("group"), Owner: q.Get("owner"), GroupVolume: q.Get("name"), Reserves: q.Has("reserves"),
	}
	if c.Group == "" {
		return nil, feature.Errorf(http.StatusBadRequest, "the parameter group is missing")
	}
	if from := feature.SenderOf(r); from.Confined { // each check reads all definitions in both schedulers
		if err := b.volumeChecks.Wait(r.Context(), from.Peer, 1); err != nil {
			return nil, feature.WithDefaultStatus(err, http.StatusTooManyRequests)
		}
		if err := checkGroupUsesNode(c, from.Peer, b.Groups.Directory(), b.storedAgents()); err != nil {
			return nil, &feature.Error{Status: http.StatusForbidden, Err: err}
		}
	}
	ofJobs, err := b.jobWorkloads(r.Context())
	if err != nil {
		return nil, err
	}
	machines := b.Machines(r.Context())
	return struct{}{}, asUnavailable(b.Services.Do(r.Context(), func(s *services.Scheduler, _ time.Time) error {
		if err := s.CheckVolumeRequest(c, ofJobs, machines); err != nil {
			return &feature.Error{Status: http.StatusForbidden, Err: err}
		}
		return nil
	}))
}

// checkGroupUsesNode returns an error unless a volume is in the caller's group, and that group may use the pool of a
// peer's agent. A confined node then learns nothing about the groups of other pools.
func checkGroupUsesNode(c placement.VolumeChange, peer string, groups tenant.Directory, agents []*registry.Agent) error {
	member := c.Owner
	if c.GroupVolume != "" {
		member += "/"
	}
	pools := groups.Rules(c.Group, member).Pools
	if tenant.Contains(c.Group, member) && slices.ContainsFunc(agents, func(a *registry.Agent) bool {
		return a.GetPeerId() == peer && a.GetStatus() != registry.Agent_GONE &&
			pools.Includes(new(placement.MachineOf(a.GetInfo()).Node()).Pool())
	}) {
		return nil
	}
	return fmt.Errorf("group %.300s may not use this node's pool: ask an admin to change its volumes there", c.Group)
}

func (b *Schedulers) serviceWorkloads(ctx context.Context) (placement.Workloads, error) {
	var all placement.Workloads
	if err := b.Services.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		all = s.Workloads()
		return nil
	}); err != nil {
		return nil, asUnavailable(err)
	}
	return all, nil
}

func (b *Schedulers) jobWorkloads(ctx context.Context) (placement.Workloads, error) {
	var all placement.Workloads
	if err := b.Jobs.Do(ctx, func(s *jobs.Scheduler, _ time.Time) error {
		all = s.Workloads()
		return nil
	}); err != nil {
		return nil, asUnavailable(err)
	}
	return all, nil
}

func asUnavailable(err error) error {
	if err == nil {
		return nil
	}
	return feature.WithDefaultStatus(err, http.StatusServiceUnavailable)
}
