package nameserver

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/node/netmap"
	"muster/node/network/dns/record"
)

const (
	// fetchTimeout limits how long a query waits for entries that a partial map lacks. musl repeats a query after 2.5 s.
	fetchTimeout = 2 * time.Second
	// maxFetchedLocations limits the nodes that are fetched for one .mesos name.
	maxFetchedLocations = 64
)

var errNoLocation = errors.New("the network map lacks the nodes of these tasks")

// FetchFunc waits until the node's network map covers the keys.
type FetchFunc func(context.Context, ...netmap.Key) error

// fetch returns a map that covers the keys. If that fails, it returns x and false.
func (h *handler) fetch(x *mapIndex, keys ...netmap.Key) (_ *mapIndex, covered bool) {
	s := h.currentSources()
	if covered = x.Covers(keys...); covered || s.fetch == nil {
		return x, covered
	}
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout)
	defer cancel()
	if err := s.fetch(ctx, keys...); err != nil {
		h.log.Debug("failed to fetch entries of the network map", "keys", keys, "err", err)
		return x, false
	}
	x = h.indexOf(s)
	return x, x.Covers(keys...)
}

// fetchName returns a map that can answer for a name in one of the map's zones, or false if there is none.
func (h *handler) fetchName(x *mapIndex, name, zone string) (*mapIndex, bool) {
	if x.Scope == nil || x.Local() == nil || name == zone {
		return x, true
	}
	if ip := reversedAddress(name); ip.IsValid() {
		// Only the first address of a block can have a name.
		if x.pointers()[ip] != "" || x.Ranges.IsVIP(ip) || ip != netmap.BlockOf(ip).Addr().Next() {
			return x, true
		}
		return h.fetch(x, x.Ranges.AddressKey(ip))
	}
	first, parent, _ := strings.Cut(netmap.FoldName(name), ".")
	_, isContainer := x.containerAddress(first)
	known, inOwnGroup := len(x.addresses(name)) > 0, slices.Contains(x.Scope.Domains, parent)
	_, notIndex := strconv.Atoi(first)
	switch {
	case isContainer, x.Scope.RulesOut(name), x.Coverage(netmap.FoldName(name)) != netmap.NameOnly:
		return x, true
	case known && x.Coverage(parent) == netmap.AllBackends: // an instance
		return x, true
	case inOwnGroup && !known && notIndex != nil: // resolvers try every short name here first
		return x, true
	}
	x, covered := h.fetch(x, netmap.NameKey(name))
	return x, covered || known
}

// fetchHost returns a map that has the node with a host name, if there is one. It returns false if that is unknown.
func (h *handler) fetchHost(x *mapIndex, name string) (*mapIndex, bool) {
	if id, found := x.hostNode(name); x.Scope == nil || found && (id == x.Self || x.SameSite(id) && x.HasWholeSite()) {
		return x, true
	}
	if !x.Scope.MayBeHost(name) {
		return x, true
	}
	return h.fetch(x, netmap.HostKey(name))
}

// fetchComposeInstance fetches the container PROJECT-SERVICE-NUMBER if its service is too large to be in the map.
func (h *handler) fetchComposeInstance(x *mapIndex, name string) (*mapIndex, bool) {
	host, _, _ := strings.Cut(name, ".")
	prefix, suffix, _ := strings.CutLast(host, "-")
	number, err := strconv.Atoi(suffix)
	if err != nil {
		return x, true
	}
	var keys []netmap.Key
	for _, s := range x.composeNames().containers[prefix] {
		instance := strconv.Itoa(number-1) + "." + s.Name
		if x.Coverage(s.Name) != netmap.AllBackends && len(x.addresses(instance)) == 0 {
			keys = append(keys, netmap.NameKey(instance))
		}
	}
	return h.fetch(x, keys...)
}

// fetchMesosService fetches the service of a .mesos name, because only the map has its locality. x may be nil.
func (h *handler) fetchMesosService(x *mapIndex, name string) *mapIndex {
	service := mesosServiceOf(name)
	if x != nil && x.Scope != nil && !strings.HasSuffix(service, record.Zone) && len(x.mesosNames()[service]) == 0 {
		x, _ = h.fetch(x, netmap.MesosKey(service)) // the saved records may still have the name
	}
	return x
}

// localize is Entry.Localize for a map that may be partial. It omits the tasks on nodes that the map still lacks after a
// fetch, because their machine addresses may belong to other machines at this site.
func (h *handler) localize(e record.Entry, name string, x *mapIndex) (record.Entry, error) {
	api := h.currentSources().API
	if x.Scope == nil {
		return e.Localize(name, x.Map, api), nil
	}
	x, _ = h.fetch(x, x.locationKeys(e)...) // a failure leaves the locations unknown
	unknown := func(l record.Location) bool {
		return l.Node != "" && l.API == 0 && x.Nodes[l.Node] == nil && !x.Covers(netmap.NodeKey(l.Node))
	}
	e.Locations, e.Targets = maps.Clone(e.Locations), maps.Clone(e.Targets)
	for host, all := range e.Locations {
		if e.Locations[host] = slices.DeleteFunc(slices.Clone(all), unknown); len(all) > 0 && len(e.Locations[host]) == 0 {
			if delete(e.Targets, host); host == name {
				return e, errNoLocation
			}
		}
	}
	return e.Localize(name, x.Map, api), nil
}

// locationKeys returns the keys for the nodes of an entry that the map lacks. If the entry has too many nodes, each
// client takes those that follow its own ID.
func (x *mapIndex) locationKeys(e record.Entry) (keys []netmap.Key) {
	nodes := map[netmap.NodeID]bool{}
	for _, locations := range e.Locations {
		for _, l := range locations {
			nodes[l.Node] = true
		}
	}
	delete(nodes, "")
	ids := slices.Sorted(maps.Keys(nodes))
	start, _ := slices.BinarySearch(ids, x.Self)
	for i := range min(len(ids), maxFetchedLocations) {
		if id := ids[(start+i)%len(ids)]; x.Nodes[id] == nil {
			keys = append(keys, netmap.NodeKey(id))
		}
	}
	return keys
}
