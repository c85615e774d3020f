package volumes

import (
	"time"

	"muster/node/volumes/mirror"
	"muster/node/volumes/wire"
)

const (
	// maxFrozenPercent is the share of the time for which scheduled passes may freeze an instance.
	maxFrozenPercent = 2
	// smallFreeze is the work, in bytes, below which passes are not spaced. The length of such a freeze depends on the
	// machine's load and not on the volume.
	smallFreeze = 64 << 20
)

// passSpacing tracks when the next scheduled pass of some volumes may begin.
type passSpacing struct {
	last wire.Spacing
	next time.Time
}

// record notes a pass, whether it has succeeded or not.
func (p *passSpacing) record(began time.Time, frozen time.Duration, work mirror.FrozenWork) {
	if p.last = (wire.Spacing{}); work.Total < smallFreeze || frozen == 0 {
		return
	}
	p.last = wire.Spacing{
		Interval: frozen * 100 / maxFrozenPercent, Frozen: frozen, CannotClone: work.NotCloned > work.Total/2,
	}
	if next := began.Add(p.last.Interval); next.After(p.next) {
		p.next = next
	}
}

// spacingOf returns the limit for the passes of the volumes that a call has published.
func (s *Server) spacingOf(c *call) (spacing wire.Spacing) {
	s.mu.Lock()
	x := s.indexes[c.volumes[0].Key]
	s.mu.Unlock()
	if x != nil {
		spacing = x.spacing.last
		spacing.Remaining = max(time.Until(x.spacing.next), 0)
	}
	return spacing
}
