package volumes

import (
	"context"
	"errors"
	"fmt"

	"muster/node/agent/volume"
	"muster/node/volumes/wire"
)

func outdated(err error) error { return outdatedVolume("", err) }

func outdatedVolume(id string, err error) error {
	return &wire.Error{Message: err.Error(), Permanent: true, Outdated: true, Volume: id}
}

// expectedGeneration returns the highest generation that the nth of a call's volumes may have.
func (c *call) expectedGeneration(n int) uint64 {
	if own := len(c.Volumes) - len(c.With); n >= own {
		return c.With[n-own].Generation
	}
	return c.Generation
}

// generationAt returns the generation of the nth volume of a pass, given either one for each volume or a common one.
func generationAt(n int, each []uint64, common uint64) uint64 {
	if n < len(each) {
		return each[n]
	}
	return common
}

// describeHistory returns the lineages and the generation of a call's volumes.
func (c *call) describeHistory() (result wire.Result) {
	for _, v := range c.volumes {
		result.Lineages = append(result.Lineages, v.History.Lineage)
		result.Generation = max(result.Generation, v.History.Generation)
	}
	return result
}

// checkUnused returns an error if a task has, or ever had, one of a call's volumes. Only unused volumes may be
// overwritten.
func (s *Server) checkUnused(ctx context.Context, c *call) error {
	idle := s.checkIdle(ctx, c)
	for _, named := range c.Volumes {
		v, err := s.cfg.Agent.Volume(named.Role, named.ID)
		if err != nil {
			return err
		}
		if v.History.Generation > 0 {
			return outdatedVolume(named.ID,
				fmt.Errorf("volume %s may hold a task's data, so it is not overwritten", named.ID))
		}
	}
	return idle
}

// inheritLineages gives a call's volumes the lineages of the data that fills them. Data that has none yet
// continues in the lineages with which the volumes were created.
func (s *Server) inheritLineages(c *call, lineages []string) error {
	for n, v := range c.volumes {
		if n < len(lineages) && lineages[n] != "" {
			if err := s.cfg.Agent.SetVolumeLineage(v, lineages[n]); err != nil {
				return err
			}
		}
	}
	return nil
}

// serveIdle waits until no task has the volumes, and then raises their generation. From then on, no task starts on them
// by an earlier decision. A disk that has become read-only is a reason to move, so it does not fail the request.
func (s *Server) serveIdle(ctx context.Context, c *call) (result wire.Result, err error) {
	if err := s.awaitIdle(ctx, c); err != nil {
		return result, err
	}
	for _, v := range c.volumes {
		if err := s.advanceUnused(ctx, v, c.Generation); errors.Is(err, volume.ErrNotDurable) {
			result.Unfenced = true
		} else if err != nil {
			return result, err
		}
	}
	return result, nil
}
