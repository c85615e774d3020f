package image

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate/image/blob"
	"muster/isolate/image/format"
)

// Describe inspects an image. It downloads no layers. It uses the cached image unless resolve is set and the name can
// be resolved again.
func (s *Store) Describe(ctx context.Context, name string, resolve bool) (out format.Inspection, err error) {
	ref, err := s.origin.parse(name, s.cfg.Insecure)
	if err != nil {
		return out, err
	}
	cached, entry, unpin := s.cachedAs(name, ref.Name())
	defer unpin()
	usable := cached != nil && s.mayInspectCached(ctx, name, ref, entry) && s.isCurrent(ctx, name, entry)
	if usable {
		if out = s.inspectCached(ctx, cached, entry); !resolve || out.Pushed {
			return out, nil
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, ResolveTimeout)
		defer cancel()
	}
	p := &pull{store: s, name: name, progress: func(string) {}, wasPushed: entry.Source.isPushed(), mayAskSite: !usable}
	var config *v1.ConfigFile
	err = retryRateLimited(ctx, ResolveTimeout, func() (err error) {
		p.source, err = p.locate(ctx, ref, nil)
		return err
	})
	if err == nil {
		if config, err = p.readConfig(func(*v1.ConfigFile) error { return nil }); err != nil { // for any platform
			err = fmt.Errorf("image %s: %w", name, err)
		}
	}
	switch {
	case err != nil && usable:
		out.ResolveError = err.Error()
	case err != nil:
		return out, err
	default:
		out = format.Inspection{
			Volumes: slices.Sorted(maps.Keys(config.Config.Volumes)), Defaults: defaultsOf(config),
			Digest: p.source.manifest, Pushed: p.source.scope == blob.PushedScope,
		}
		if !out.Pushed && p.source.remote && p.source.openAt == nil {
			out.ResolveError = "the image registry is unavailable, and another node has a cached copy"
		}
	}
	return out, nil
}

func (s *Store) inspectCached(ctx context.Context, img *Image, entry nameEntry) format.Inspection {
	out := format.Inspection{
		Volumes: slices.Clone(img.Run.Volumes), Defaults: img.Defaults,
		Digest: entry.Manifest, Pushed: entry.Source.isPushed(),
	}
	if (out.Defaults != nil && out.Defaults.Ports != nil) || entry.Source == nil {
		return out
	}
	ctx, cancel := context.WithTimeout(ctx, ResolveTimeout)
	defer cancel()
	var config *v1.ConfigFile
	source, err := s.openSource(ctx, entry.Source)
	if err == nil {
		config, err = source.ConfigFile()
	}
	if err != nil {
		s.log.Warn("failed to read the configuration of a cached image", "image", img.ID, "err", err)
		return out
	}
	out.Defaults = defaultsOf(config)
	return out
}

func defaultsOf(c *v1.ConfigFile) *format.Defaults {
	d := &format.Defaults{User: c.Config.User, HealthCheck: c.Config.Healthcheck.DeepCopy()}
	d.Ports = slices.AppendSeq([]string{}, maps.Keys(c.Config.ExposedPorts))
	slices.Sort(d.Ports)
	d.Command = slices.Clone(c.Config.Cmd)
	if h := d.HealthCheck; h != nil && len(h.Test) > 1 && h.Test[0] == "CMD-SHELL" && len(c.Config.Shell) > 0 {
		h.Test = slices.Concat([]string{"CMD"}, c.Config.Shell, []string{strings.Join(h.Test[1:], " ")})
	}
	return d
}
