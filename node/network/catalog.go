package network

import (
	"bytes"
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/node/network/backends"
	"muster/node/network/sets"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// catalogPrefixes lists the stores that the map depends on, each with the prefix of the relevant keys.
var catalogPrefixes = map[string]string{
	services.Store: services.DefinitionKeyPrefix, exposed.Store: "", tenant.Store: "", acl.UsersStore: "",
}

// input identifies a member, an agent or an entry of the replicated state. The zero value stands for all of them.
type input struct {
	member     netmap.NodeID
	agent      string
	store, key string
}

// changedInputs returns the inputs of the map that a committed operation may have changed.
func changedInputs(op *registry.Op) (all []input) {
	member := cmp.Or(op.GetAdmitMember().GetPeerId(), op.GetRemoveMember().GetPeerId(), op.GetAssignMember().GetPeerId())
	agent := cmp.Or(op.GetAdmitAgent().GetAgent().GetId(), op.GetUpdateAgent().GetAgent().GetId(),
		op.GetMarkAgentReachable().GetAgent().GetId(), op.GetMarkAgentUnreachable().GetAgentId(),
		op.GetMarkAgentGone().GetAgentId(), op.GetRemoveAgent().GetAgentId())
	_, staged := catalogPrefixes[op.GetStageEntries().GetStore()]
	if member != "" || agent != nil || staged || op.GetRecovery() != nil {
		return []input{{member: netmap.NodeID(member), agent: agent.GetValue()}}
	}
	for _, e := range op.UpdatedEntries() {
		if e.GetStore() == acl.UsersStore && e.GetKey() == registry.SecuredKey { // confines the workers
			return []input{{}}
		}
		if prefix, found := catalogPrefixes[e.GetStore()]; found && strings.HasPrefix(e.GetKey(), prefix) {
			all = append(all, input{store: e.GetStore(), key: e.GetKey()})
		}
	}
	return all
}

// catalog caches the entries of catalogPrefixes, so that only changed ones are decoded.
type catalog struct {
	entries     map[string]map[string][]byte // by store and key
	definitions map[string]services.NetworkDefinition
	kubernetes  map[string]kubernetesRecord
	problems    []string // set by decode

	stale    sets.Set[input]
	allStale bool
}

type kubernetesRecord struct {
	services []exposed.Service
	err      error
}

func newCatalog() *catalog {
	c := &catalog{
		entries: map[string]map[string][]byte{}, definitions: map[string]services.NetworkDefinition{},
		kubernetes: map[string]kubernetesRecord{},
	}
	for store := range catalogPrefixes {
		c.entries[store] = map[string][]byte{}
	}
	return c
}

func (c *catalog) markStale(store, key string) {
	if !c.allStale {
		c.stale.Add(input{store: store, key: key})
	}
}

func (c *catalog) markAllStale() { c.allStale = true }

func (c *catalog) isStale() bool { return c.allStale || c.stale.Len() > 0 }

// refresh reads the stale entries. It returns the new and modified definitions, and whether anything else in the result
// of decode may have changed.
func (c *catalog) refresh(read func(func(*registry.State))) (definitions []services.NetworkDefinition, other bool) {
	if !c.isStale() {
		return nil, false
	}
	var values map[input][]byte
	read(func(s *registry.State) { values = c.readChanges(s) })
	for in, value := range values {
		if !c.setEntry(in.store, in.key, value) {
			continue
		}
		if d, found := c.definitions[in.key]; found && in.store == services.Store {
			definitions = append(definitions, d)
		} else {
			other = true
		}
	}
	return definitions, other
}

func (c *catalog) readChanges(s *registry.State) map[input][]byte {
	values := map[input][]byte{}
	compare := func(store, key string) {
		if value := s.Entry(store, key); !bytes.Equal(value, c.entries[store][key]) {
			values[input{store: store, key: key}] = value
		}
	}
	for _, in := range c.stale.Take() {
		compare(in.store, in.key)
	}
	if c.allStale {
		for store, prefix := range catalogPrefixes {
			for key := range s.EntriesWithPrefix(store, prefix) {
				compare(store, key)
			}
			for key := range c.entries[store] {
				compare(store, key)
			}
		}
	}
	c.allStale = false
	return values
}

// setEntry returns false if only those parts of a service's definition have changed that the map does not use.
func (c *catalog) setEntry(store, key string, value []byte) bool {
	setOrDelete(c.entries[store], key, value, value != nil)
	switch store {
	case services.Store:
		old := c.definitions[key]
		d, isService := services.NetworkDefinitionOf(key, value)
		setOrDelete(c.definitions, key, d, isService && value != nil)
		return !reflect.DeepEqual(old, c.definitions[key])
	case exposed.Store:
		decoded, err := exposed.Decode(map[string][]byte{key: value})
		setOrDelete(c.kubernetes, key, kubernetesRecord{decoded, err}, value != nil)
	}
	return true
}

func (c *catalog) decode() backends.Catalog {
	out := backends.Catalog{
		Groups: tenant.Decode(c.entries[tenant.Store]), Grants: acl.Grants{}.With(c.entries[acl.UsersStore]),
		Definitions: make([]services.NetworkDefinition, 0, len(c.definitions)),
	}
	for _, key := range slices.Sorted(maps.Keys(c.definitions)) {
		out.Definitions = append(out.Definitions, c.definitions[key])
	}
	c.problems = nil
	for _, key := range slices.Sorted(maps.Keys(c.kubernetes)) {
		r := c.kubernetes[key]
		out.Kubernetes = append(out.Kubernetes, r.services...)
		if r.err != nil {
			c.problems = append(c.problems, r.err.Error())
		}
	}
	return out
}

func setOrDelete[K comparable, V any](m map[K]V, key K, value V, exists bool) {
	if exists {
		m[key] = value
	} else {
		delete(m, key)
	}
}
