package images

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/node/images/transfer"
)

const (
	copies         = 3
	repairInterval = 20 * time.Second
	downGrace      = time.Minute      // how long a holder may be down before it is replaced; covers a reboot
	failureBackoff = 10 * time.Minute // how long a node that failed to fetch an image is not chosen for it
)

// Lead keeps each image on three nodes until ctx is done. It sleeps while there are no images.
func (c *Catalog) Lead(ctx context.Context) {
	r := repairer{Catalog: c, downSince: map[string]time.Time{}}
	for {
		var again <-chan time.Time
		if err := r.repair(ctx); err != nil && ctx.Err() == nil {
			c.log.Warn("failed to update the holders of pushed images", "err", err)
		}
		if len(r.assigned) > 0 || len(c.images()) > 0 || c.surveying() {
			again = time.After(repairInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-c.changed:
		case <-again:
		}
	}
}

// repairer holds the state of one leadership term.
type repairer struct {
	*Catalog
	downSince map[string]time.Time
	assigned  map[assignment]bool // after the last round
	search    cacheSearch
}

func (r *repairer) repair(ctx context.Context) error {
	assigned, notify := map[assignment]bool{}, map[string]bool{}
	err := r.update(ctx, func(all []Image) (changed []Image, _ error) {
		if len(all) == 0 && !r.surveying() {
			return nil, nil
		}
		members, live := r.cluster.Members(), map[string]bool{}
		for _, m := range members {
			live[m.Peer] = m.Live
		}
		gone, failed := r.goneNodes(all, live), r.recentFailures()
		var lost []string
		if r.surveying() {
			lost = []string{recoveryKey} // stands for the images that the recovered state lacks
		}
		for _, before := range all {
			if before.isLost(members) {
				lost = append(lost, before.Digest())
			}
			img := place(before, members, gone, func(peer string) bool { return failed[assignment{peer, before.Digest()}] })
			if !samePlacement(before, img) {
				changed = append(changed, img)
			}
			for _, peer := range slices.Concat(img.Holders, img.Pending) {
				assigned[assignment{peer, img.Digest()}] = true
			}
			for _, peer := range img.Pending {
				notify[peer] = notify[peer] || live[peer] && !failed[assignment{peer, img.Digest()}]
			}
		}
		if r.search.due(lost) {
			maps.Copy(notify, live)
		}
		return changed, nil
	})
	if err != nil {
		return err
	}
	for a := range r.assigned {
		notify[a.peer] = notify[a.peer] || !assigned[a] // it can release the blobs
	}
	r.assigned = assigned
	var g errgroup.Group
	g.SetLimit(16)
	for peer, needed := range notify {
		if needed {
			g.Go(func() error { return r.cluster.Notify(ctx, peer) })
		}
	}
	if err := g.Wait(); err != nil { // pending nodes are notified again, and holders also sync periodically
		r.log.Debug("failed to notify a holder of pushed images", "err", err)
	}
	return nil
}

// goneNodes returns the assigned nodes that have been down for longer than downGrace.
func (r *repairer) goneNodes(all []Image, live map[string]bool) map[string]bool {
	downSince, gone := map[string]time.Time{}, map[string]bool{}
	for _, img := range all {
		for _, peer := range slices.Concat(img.Holders, img.Pending) {
			if live[peer] {
				continue
			}
			since, known := r.downSince[peer]
			if !known {
				since = time.Now()
			}
			downSince[peer], gone[peer] = since, time.Since(since) >= downGrace
		}
	}
	r.downSince = downSince
	return gone
}

func (c *Catalog) recentFailures() map[assignment]bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.failed, func(_ assignment, at time.Time) bool { return time.Since(at) > failureBackoff })
	out := map[assignment]bool{}
	for a := range c.failed {
		out[a] = true
	}
	return out
}

// place assigns nodes to an image until it has enough copies. A node is released only when three nodes that are up have
// complete copies, because until then its data may be needed. Voters are preferred, because every node is connected to
// them and they are spread over zones. Confined nodes are never chosen, and their copies do not count.
func place(img Image, members []Member, gone map[string]bool, failed func(peer string) bool) Image {
	var up, voters, others []string
	confined, onConfined := map[string]bool{}, false
	for _, m := range members {
		switch {
		case m.Confined:
			confined[m.Peer], onConfined = true, onConfined || m.Live && slices.Contains(img.Holders, m.Peer)
		case !m.Live:
		case slices.Contains(img.Holders, m.Peer):
			up = append(up, m.Peer)
		case img.isAssignedTo(m.Peer) || failed(m.Peer):
		case m.Voter:
			voters = append(voters, m.Peer)
		default:
			others = append(others, m.Peer)
		}
	}
	if len(up) >= copies {
		img.Holders = slices.DeleteFunc(slices.Clone(img.Holders), func(p string) bool { return !slices.Contains(up, p) })
		img.Holders, img.Pending = img.Holders[:copies], nil
		return img
	}
	if len(up) > 0 && len(up) == len(members)-len(confined) { // the cluster has fewer trusted nodes than copies
		isConfined := func(peer string) bool { return confined[peer] }
		img.Holders = slices.DeleteFunc(slices.Clone(img.Holders), isConfined)
		img.Pending = slices.DeleteFunc(slices.Clone(img.Pending), isConfined)
	}
	missing := copies
	for _, peer := range slices.Concat(img.Holders, img.Pending) {
		if !gone[peer] && !confined[peer] && (slices.Contains(img.Holders, peer) || !failed(peer)) {
			missing--
		}
	}
	if missing <= 0 || len(up) == 0 && !onConfined || len(img.Pending) >= 2*copies {
		return img
	}
	candidates := slices.Concat(transfer.Rank(img.Digest(), voters), transfer.Rank(img.Digest(), others))
	img.Pending = slices.Concat(img.Pending, candidates[:min(missing, len(candidates))])
	return img
}
