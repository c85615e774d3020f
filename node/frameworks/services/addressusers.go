package services

import (
	"maps"
	"slices"

	"muster/node/frameworks/definition"
)

// addressKey is equal for entries of publish or expose that may conflict.
type addressKey struct {
	host      string
	portBlock int // a large range of ports needs only a few keys
}

const portsPerBlock = 64

// addressKeys returns the keys of a definition, which may be nil.
func addressKeys(a *definition.App) (keys []addressKey) {
	if a == nil {
		return nil
	}
	for _, p := range a.Publish {
		for block := p.Port / portsPerBlock; block <= p.LastPort()/portsPerBlock; block++ {
			keys = append(keys, addressKey{portBlock: block})
		}
	}
	for _, e := range a.Expose {
		if e.Host != "" {
			keys = append(keys, addressKey{host: e.Host})
		}
		if e.Host == "" || e.Listen != 0 {
			keys = append(keys, addressKey{portBlock: e.Listen / portsPerBlock})
		}
	}
	return keys
}

// addressUsers holds the IDs of the services whose latest definitions have each key.
type addressUsers map[addressKey]map[string]bool

func (users addressUsers) replace(id string, before, next *definition.App) {
	for _, key := range addressKeys(before) {
		delete(users[key], id)
		if len(users[key]) == 0 {
			delete(users, key)
		}
	}
	for _, key := range addressKeys(next) {
		if users[key] == nil {
			users[key] = map[string]bool{}
		}
		users[key][id] = true
	}
}

// addressRivals returns the definitions that a change keeps, and whose ports or routes may conflict with its own. They
// are sorted by ID.
func (ns *namespace) addressRivals(c Change) (rivals []*definition.App) {
	ids, visited := map[string]bool{}, map[addressKey]bool{}
	for _, next := range c {
		for _, key := range addressKeys(next) {
			if !visited[key] {
				visited[key] = true
				maps.Copy(ids, ns.addresses[key])
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		if _, replaced := c[id]; !replaced && ns.App(id) != nil {
			rivals = append(rivals, ns.App(id))
		}
	}
	return rivals
}
