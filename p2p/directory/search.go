package directory

import (
	"slices"
	"strings"

	"muster/p2p/identity"
)

// HostLabel is the label of a record that holds the node's hostname.
const HostLabel = "host"

// nameIndex maps each lowercase name, hostname and IP address to the members whose records contain it. The leader looks
// up names for every node that joins, and scanning all records would make a mass join quadratic.
type nameIndex map[string][]identity.PeerID

// namesOf returns the keys of a record in a nameIndex.
func namesOf(a *Announcement) []string {
	if a == nil {
		return nil
	}
	names := []string{strings.ToLower(a.Record.Name), strings.ToLower(a.Record.Labels[HostLabel])}
	for _, addr := range a.Addresses { // such as /ip4/10.0.0.1/tcp/5055
		if parts := strings.SplitN(addr, "/", 4); len(parts) >= 3 && !strings.Contains(addr, "/p2p-circuit") {
			names = append(names, strings.ToLower(parts[2]))
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" })
}

// replace updates the index when a member's record changes. Either record may be nil.
func (x nameIndex) replace(p identity.PeerID, before, after *Announcement) {
	old, fresh := namesOf(before), namesOf(after)
	if slices.Equal(old, fresh) {
		return
	}
	for _, name := range old {
		if x[name] = slices.DeleteFunc(x[name], func(q identity.PeerID) bool { return q == p }); len(x[name]) == 0 {
			delete(x, name)
		}
	}
	for _, name := range fresh {
		x[name] = append(x[name], p)
	}
}

// FindByName returns the members whose name, hostname or direct IP address is name, ignoring case.
func (d *Directory) FindByName(name string) (found []Node) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range d.names[strings.ToLower(name)] {
		found = append(found, d.node(p, d.entries[p]))
	}
	return found
}

// Sample returns up to limit arbitrary members.
func (d *Directory) Sample(limit int) (found []Node) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for p, e := range d.entries {
		if len(found) >= limit {
			break
		}
		if e.record != nil {
			found = append(found, d.node(p, e))
		}
	}
	return found
}
