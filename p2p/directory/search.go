package directory

import "muster/p2p/identity"

// Select returns up to limit members for which match returns true, in no particular order. Unlike Nodes, it copies only
// the results, so it is cheap enough to call for each request in a large cluster. match runs with the directory locked,
// and must neither modify nor retain its arguments.
func (d *Directory) Select(limit int, match func(p identity.PeerID, r *Record, addresses []string) bool) []Node {
	d.mu.Lock()
	defer d.mu.Unlock()
	var found []Node
	for p, e := range d.entries {
		if len(found) >= limit {
			break
		}
		if e.record != nil && match(p, e.record.Record, e.record.Addresses) {
			found = append(found, d.node(p, e))
		}
	}
	return found
}
