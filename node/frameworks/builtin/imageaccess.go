package builtin

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/isolate/image/format"
	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/offers/tenant"
)

// MayUseImage implements images.Tenants.
func (b *Schedulers) MayUseImage(group, name string) bool {
	return tenant.MayUsePushed(group, name) && b.Groups.Directory().Rules(group, "").AllowsImage(name)
}

// CheckImageChange implements images.Tenants.
func (b *Schedulers) CheckImageChange(ctx context.Context, group, name string) error {
	definitions, err := b.storedDefinitions(ctx, true)
	if err != nil {
		return feature.WithDefaultStatus(err, http.StatusServiceUnavailable)
	}
	policy := b.policy()
	ofTeam := policy.Directory().Rules(group, "").IsTeamName(strings.TrimPrefix(name, "index.docker.io"))
	for _, d := range definitions {
		if ofTeam && !tenant.Contains(group, d.path) && usesImage(d.app, name) {
			return feature.Errorf(http.StatusForbidden, "you are limited to group %s, and a service or job outside it "+
				"uses image %s: push another tag", group, name)
		}
		if usesImage(d.app, name) && policy.CheckTasksConfined(group, d.path, d.app) != nil {
			return feature.Errorf(http.StatusForbidden, "you are limited to group %s, and a service or job with access "+
				"beyond that group uses image %s: push another tag, or ask an admin to change it", group, name)
		}
	}
	return nil
}

// KeptImages returns the images of services, jobs and releases that must not expire. Names may be repeated or empty.
func (b *Schedulers) KeptImages(ctx context.Context) ([]string, error) {
	names := b.Projects.Retained().Images
	if err := b.Services.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		for _, a := range s.KeptDefinitions() {
			names = append(names, placement.ImagesOf(a)...)
		}
		return nil
	}); err != nil {
		return nil, err
	}
	if err := b.Jobs.Do(ctx, func(s *jobs.Scheduler, _ time.Time) error {
		names = append(names, s.KeptImages()...)
		return nil
	}); err != nil {
		return nil, err
	}
	return names, nil
}

// usesImage reports whether a definition refers to the tag with the given canonical name.
func usesImage(a *definition.App, name string) bool {
	return slices.ContainsFunc(placement.ImagesOf(a), func(image string) bool {
		canonical, err := format.PushedName(image) // fails for a digest, whose content no push can change
		return err == nil && (canonical == name || canonical == format.OriginalName(name))
	})
}
