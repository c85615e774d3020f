package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"muster/deploy/e2e/cluster"
	"muster/node/fleet/release"
	"muster/node/fleet/release/releasetest"
)

// releaseToSite upgrades all nodes of a shop, and measures how often the office sends the release. A note has all bytes
// on the link, which include headers and the member records that each restart causes.
func releaseToSite(ctx context.Context, m *machine) (o outcome, err error) {
	binary, err := os.ReadFile(m.muster)
	if err != nil {
		return o, err
	}
	tarball, err := releasetest.Tarball("99.0.0", binary)
	if err != nil {
		return o, err
	}
	err = withEmptyShop(ctx, m, func(s *shop) error {
		began, before, size := time.Now(), s.link.BytesTransferred(), float64(len(tarball))
		if err := s.upgrade(ctx, tarball); err != nil {
			return err
		}
		sent, err := s.leader.Metric(ctx, "mesh/blob/bytes_sent")
		o.samples = []float64{sent / size}
		o.notes = []string{fmt.Sprintf("%.0f MB to %d nodes in %.0f s; all traffic on the link: %.2f times the release",
			size/1e6, len(s.nodes), time.Since(began).Seconds(), float64(s.link.BytesTransferred()-before)/size)}
		return err
	})
	return o, err
}

// upgrade leaves the office out, because a restart would reset its counters.
func (s *shop) upgrade(ctx context.Context, tarball []byte) error {
	file := filepath.Join(s.leader.Dir, "release.tar.gz")
	if err := os.WriteFile(file, tarball, 0o644); err != nil {
		return err
	}
	command := []string{"upgrade", file, "--no-wait", "--api", s.leader.API()}
	for _, d := range s.nodes {
		command = append(command, "--node", d.Name)
	}
	if _, err := s.leader.Run(ctx, command...); err != nil {
		return err
	}
	var status release.Status
	err := cluster.AwaitFor(ctx, 10*time.Minute, "the upgrade", func() bool {
		return cluster.Pause(ctx, time.Second) == nil && s.leader.GetJSON(ctx, release.Path, &status) == nil &&
			(status.Count(release.Upgraded) == len(s.nodes) || status.Count(release.Failed) > 0)
	})
	if err != nil || status.Count(release.Failed) > 0 {
		return errors.Join(err, fmt.Errorf("not all nodes were upgraded: %+v", status))
	}
	return nil
}
