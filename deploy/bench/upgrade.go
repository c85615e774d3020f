package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"muster/deploy/testbed"
	"muster/node/fleet/release"
	"muster/node/fleet/release/releasetest"
)

// releaseToSite upgrades the office and all nodes of a shop. It measures all bytes on the shop's link, including headers
// and the traffic of restarting nodes, relative to the size of the release.
func releaseToSite(ctx context.Context, m *machine) (o outcome, err error) {
	err = withEmptyShop(ctx, m, func(s *shop) error {
		binary, err := os.ReadFile(s.leader.Muster)
		if err != nil {
			return err
		}
		tarball, err := releasetest.Tarball("99.0.0", binary)
		if err != nil {
			return err
		}
		file := filepath.Join(s.leader.Dir, "release.tar.gz")
		if err := os.WriteFile(file, tarball, 0o644); err != nil {
			return err
		}
		began, before := time.Now(), s.link.BytesTransferred()
		if _, err := s.leader.Run(ctx, "upgrade", file, "--wait=false", "--api", s.leader.API()); err != nil {
			return err
		}
		var status release.Status
		err = testbed.AwaitFor(ctx, 10*time.Minute, "the upgrade", func() bool {
			return testbed.Pause(ctx, time.Second) == nil && s.leader.GetJSON(ctx, release.Path, &status) == nil &&
				(status.Count(release.Upgraded) == len(s.hosts) || status.Count(release.Failed) > 0)
		})
		o.samples = []float64{float64(s.link.BytesTransferred()-before) / float64(len(tarball))}
		o.notes = []string{fmt.Sprintf("%d MB to %d nodes in %.0f s", len(tarball)/1e6, len(s.nodes), time.Since(began).Seconds())}
		if err != nil || status.Count(release.Upgraded) != len(s.hosts) {
			return errors.Join(err, fmt.Errorf("not all nodes were upgraded: %+v", status))
		}
		return nil
	})
	return o, err
}
