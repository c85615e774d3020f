package builtin

import (
	"context"
	"time"

	"muster/isolate/image/format"
	"muster/node/frameworks/services"
	"muster/offers/extension/tasklabel"
)

// runTagLookup resolves a tag and reports the result to the scheduler.
func (b *Schedulers) runTagLookup(ctx context.Context, l *services.TagLookup) {
	var pin tasklabel.ImagePin
	if l.CachedOnly {
		pin = b.cfg.Images.ResolveCachedTag(ctx, l.Task, l.Peers)
	} else {
		pin = b.cfg.Images.ResolveTag(ctx, l.Task, l.Peers, l.PreferCached)
	}
	// If the scheduler has stopped, the next one repeats the lookup.
	_ = b.Services.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		s.FinishTagLookup(l, pin)
		return nil
	})
}

// PinnedDigests returns the digests that services and releases use of the pushed image with a canonical name.
func (b *Schedulers) PinnedDigests(ctx context.Context, name string) (digests []string, err error) {
	kept := b.Projects.Retained().Pins
	err = b.Services.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		for _, p := range append(kept, s.PinsInUse()...) {
			if canonical, _ := format.CanonicalName(p.Name); p.IsPushed() && canonical == name {
				digests = append(digests, p.Digest)
			}
		}
		return nil
	})
	return digests, err
}

// RecordPull reports to the services that a user has pulled the tag with a canonical name on a peer.
func (b *Schedulers) RecordPull(ctx context.Context, name, peer string) error {
	return b.Services.Do(ctx, func(s *services.Scheduler, now time.Time) error {
		s.RecordPull(now, peer, func(text string) bool {
			canonical, err := format.PushedName(text)
			return err == nil && canonical == name
		})
		return nil
	})
}
