package upgrade

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"muster/node/fleet/release"
	"muster/node/fleet/waves"
	"muster/node/leader"
)

var errNoUpgrade = leader.Errorf(http.StatusConflict, "there is no upgrade: start one with `muster upgrade FILE`")

// Routes implements leader.Feature.
func (c *Coordinator) Routes() []leader.Route {
	show := func(*http.Request) (any, error) { return c.Status() }
	return []leader.Route{
		{Pattern: "GET " + release.Path, Handle: leader.JSON(show)}, // for admins, because a reason may quote a daemon's log
		{Pattern: "PUT " + release.Path, Handle: leader.JSONBody(c.serveStart), DryRun: true, Receive: c.RejectAnonymous},
		{Pattern: "DELETE " + release.Path, Handle: leader.JSON(c.serveCancel), Receive: c.RejectAnonymous},
		{Pattern: "POST " + release.Path + "/resume", Handle: leader.JSON(c.serveResume), Receive: c.RejectAnonymous},
		{Pattern: "POST " + release.Path + "/skip", Handle: leader.JSONBody(c.serveSkip), Receive: c.RejectAnonymous},
	}
}

// serveStart replaces the upgrade. A dry run works before the tarballs have been pushed.
func (c *Coordinator) serveStart(r *http.Request, request release.Request) (any, error) {
	if err := request.Validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", leader.ErrRefused, err)
	}
	if leader.IsDryRun(r) {
		entries, err := c.table.List()
		if err != nil {
			return nil, err
		}
		p := c.progressOf(entries)
		err = p.start(request)
		return p.status(), err
	}
	var images []string
	for _, t := range request.Tarballs {
		leader.ReportChanged(r.Context(), t.Version, t.Digest)
		if images = append(images, t.ImageName()); !c.catalog.HasRelease(t.ImageName(), t.Blob()) {
			return nil, fmt.Errorf("%w: the tarball %s has not been pushed as %s: run `muster upgrade` again",
				leader.ErrRefused, t.Digest, t.ImageName())
		}
	}
	defer c.wakeUp()
	status, err := c.update(r.Context(), func(p *progress) error { return p.start(request) })
	if err == nil {
		c.pruneReleases(r.Context(), images...)
	}
	return status, err
}

func (c *Coordinator) serveCancel(r *http.Request) (any, error) {
	status, err := c.edit(r, func(p *progress) error { p.plan = nil; return nil })
	if err == nil {
		c.pruneReleases(r.Context())
	}
	return status, err
}

func (c *Coordinator) serveResume(r *http.Request) (any, error) {
	return c.edit(r, func(p *progress) error {
		maps.DeleteFunc(p.steps, func(_ string, s step) bool { return s.State == release.Failed })
		return nil
	})
}

func (c *Coordinator) serveSkip(r *http.Request, request release.SkipRequest) (any, error) {
	leader.ReportChanged(r.Context(), request.Nodes...)
	return c.edit(r, func(p *progress) error { return p.skip(request.Nodes) })
}

// edit applies an admin's change to the existing upgrade.
func (c *Coordinator) edit(r *http.Request, change func(*progress) error) (release.Status, error) {
	defer c.wakeUp()
	return c.update(r.Context(), func(p *progress) error {
		if p.plan == nil {
			return errNoUpgrade
		}
		leader.ReportChanged(r.Context(), p.plan.Version())
		return change(p)
	})
}

func (c *Coordinator) pruneReleases(ctx context.Context, keep ...string) {
	if err := c.catalog.PruneReleases(ctx, keep...); err != nil {
		c.log.Warn("failed to delete unused releases; the next upgrade deletes them", "err", err)
	}
}

// isChangingNodes reports whether a wave is running or about to begin. Steps from before a recovery never finish.
func (p *progress) isChangingNodes() bool {
	if p.plan == nil || p.plan.Epoch != p.Epoch {
		return false
	}
	_, state := p.nextWave()
	return state == waves.Running || p.status().Count(release.Restarting) > 0
}

// start replaces the plan. After an error, p must not be stored.
func (p *progress) start(request release.Request) error {
	if p.isChangingNodes() {
		return leader.Errorf(http.StatusConflict,
			"the upgrade to %s is still running: see `muster upgrade status`, or run `muster upgrade cancel`", p.plan.Version())
	}
	p.plan, p.steps = &plan{Request: request, Started: p.now, Epoch: p.Epoch}, map[string]step{}
	if reason := p.blocker(); reason != "" {
		return fmt.Errorf("%w: %s", leader.ErrRefused, reason)
	}
	if err := p.checkNames(request.Selector.Nodes); err != nil {
		return err
	}
	switch s := p.status(); len(s.Nodes) {
	case 0:
		return fmt.Errorf("%w: no node matches %s", leader.ErrRefused, request.Selector)
	case s.Count(release.Skipped):
		return fmt.Errorf("%w: all nodes would be skipped; %s: %s", leader.ErrRefused, s.Nodes[0].Name, s.Nodes[0].Reason)
	}
	return nil
}

func (p *progress) skip(names []string) error {
	for _, m := range p.Members {
		state := p.stepOf(m).State
		if slices.ContainsFunc(names, m.IsCalled) && state != release.Upgraded && state != release.Current {
			p.steps[m.Peer] = step{State: release.Skipped, Reason: "an admin has skipped it"}
		}
	}
	return p.checkNames(names)
}

func (p *progress) checkNames(names []string) error {
	for _, name := range names {
		if !slices.ContainsFunc(p.Members, func(m Member) bool { return m.IsCalled(name) }) {
			return fmt.Errorf("%w: no node is named %.100q: see `muster node list`", leader.ErrRefused, name)
		}
	}
	return nil
}
