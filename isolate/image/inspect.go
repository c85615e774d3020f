package image

import (
	"context"
	"fmt"
	"maps"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// Volumes returns the paths that an image declares with VOLUME. It downloads no layers.
func (s *Store) Volumes(ctx context.Context, name string) ([]string, error) {
	ref, err := s.origin.parse(name, s.cfg.Insecure)
	if err != nil {
		return nil, err
	}
	cached, entry, unpin := s.cachedAs(name, ref.Name())
	defer unpin()
	if cached != nil && s.mayInspectCached(ctx, name, ref, entry) && s.isCurrent(ctx, name, entry) {
		return slices.Clone(cached.Run.Volumes), nil
	}
	p := &pull{store: s, name: name, progress: func(string) {}, wasPushed: entry.Source.isPushed(), mayAskSite: true}
	if p.source, err = p.locate(ctx, ref, nil); err != nil {
		return nil, err
	}
	config, err := p.readConfig(func(*v1.ConfigFile) error { return nil }) // another node may run the image
	if err != nil {
		return nil, fmt.Errorf("image %s: %w", name, err)
	}
	return slices.Sorted(maps.Keys(config.Config.Volumes)), nil
}
