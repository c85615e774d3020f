package images

import (
	"errors"
	"slices"
	"time"

	"muster/isolate/image"
)

// ErrLost explains why a pushed image cannot be fetched.
var ErrLost = errors.New("no node that is up has a copy of the pushed image: push it again with `muster image push`")

// maxRescuers limits the pending nodes of a lost image. It is above the limit that place applies, because the nodes
// that were pending when the image was lost cannot complete it.
const maxRescuers = 4 * copies

// isLost reports whether none of an image's holders is up.
func (i Image) isLost(members []Member) bool {
	return !slices.ContainsFunc(members, func(m Member) bool { return m.Live && slices.Contains(i.Holders, m.Peer) })
}

// Source returns what a node needs to pull the image with a canonical name, or nil if there is none. The source of a
// lost image has no holders, so that only the caches at the node's site are tried.
func (c *Catalog) Source(name string) *image.Source {
	img := c.Lookup(name)
	if img == nil {
		return nil
	}
	if img.isLost(c.cluster.Members()) {
		img.Holders = nil
	}
	return img.Source()
}

// cacheSearch decides when the leader wakes all nodes, so that they report their cached copies of lost images.
type cacheSearch struct {
	lost  []string // digests
	delay time.Duration
	next  time.Time
}

// due reports whether to search now. The delay between searches doubles until another image is lost.
func (s *cacheSearch) due(lost []string) bool {
	if slices.ContainsFunc(lost, func(digest string) bool { return !slices.Contains(s.lost, digest) }) {
		*s = cacheSearch{delay: repairInterval}
	}
	if s.lost = lost; len(lost) == 0 || time.Now().Before(s.next) {
		return false
	}
	s.next, s.delay = time.Now().Add(s.delay), min(2*s.delay, syncInterval)
	return true
}
