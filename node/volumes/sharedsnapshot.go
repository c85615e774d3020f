package volumes

import (
	"context"
	"errors"
	"slices"
)

// serveSnapshot keeps a snapshot until the leader closes the stream. The backups that borrow it are of one instant.
func (s *Server) serveSnapshot(ctx context.Context, c *call) error {
	usage, err := measure(ctx, c.roots)
	if err != nil {
		return err
	}
	space, err := s.reserve(ctx, c, s.backupClaims(c, nil, usage))
	if err != nil {
		return err
	}
	defer space.release()
	c.snapshot = &snapshot{space: space}
	defer s.discardAfter(c, c.snapshot)
	if err := s.takeSnapshot(ctx, c, c.snapshot); err != nil {
		return err
	}
	return s.serveExport(ctx, c)
}

// borrowSnapshot fills p with a call's part of the snapshot that its ticket names. The caller must not discard p.
func (s *Server) borrowSnapshot(c *call, p *snapshot) (release func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, found := s.exports[c.Ticket]
	if !found || e.snapshot == nil {
		return nil, errors.New("the snapshot no longer exists: try again")
	}
	for n, named := range c.Volumes {
		at := slices.Index(e.Volumes, named)
		if at < 0 || e.volumes[at].History.Lineage != c.volumes[n].History.Lineage {
			return nil, errors.New("the snapshot has other volumes: try again")
		}
		p.roots, c.digests = append(p.roots, e.snapshot.roots[at]), append(c.digests, e.digests[at])
	}
	p.time, p.frozen = e.snapshot.time, e.snapshot.frozen
	e.readers.Add(1)
	return e.readers.Done, nil
}
