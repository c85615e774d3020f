package services

import (
	"maps"
	"slices"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// maxResolvers is the number of nodes that are asked to resolve a tag, in addition to the leader.
const maxResolvers = 3

const unknownDigest = "the digest of the running image is unknown; `muster service restart --pull` pins the current one"

// images resolves tags and pulls images for the services.
type images struct {
	*state
	advancePulls map[string]map[string]*advancePull // by the ID of a service or a group volume, and by agent ID
	pulling      bool                               // see EnablePulls
	pinning      bool                               // see EnablePins
}

// TagLookup is a request to resolve a tag. The caller of TakeOutput executes it and calls FinishTagLookup.
type TagLookup struct {
	Task         *mesos.TaskInfo // see placement.ImageTasks
	Peers        []string        // the nodes to ask, best first
	PreferCached bool            // their cached copies take precedence over the image registry
	CachedOnly   bool            // only a digest that all of them have cached may be used

	app *definition.App
}

// EnablePins makes all instances of a version use one digest. The caller must then execute each Event.TagLookup.
func (s *Scheduler) EnablePins() { s.images.pinning = true }

// awaitsDigests reports whether a service's launches and pulls must wait for tags to be resolved. It starts the
// lookups. They are not stored, so a new leader repeats them.
func (im *images) awaitsDigests(sv *Service) bool {
	for _, a := range slices.Compact([]*definition.App{sv.target(), sv.Active}) {
		if len(sv.lookups) == 0 && im.pinning {
			im.startTagLookups(sv, a)
		}
	}
	return len(sv.lookups) > 0
}

// tagCache holds the pinnableTags of a definition that had no instance. Without it, each of the first pulls of an
// update would search all instances.
type tagCache struct {
	app   *definition.App
	names []string
}

// arePinned reports whether the tags of a definition are cached, and each has a pin.
func (c tagCache) arePinned(a *definition.App, pins tasklabel.ImagePins) bool {
	return c.app == a && !slices.ContainsFunc(c.names, func(name string) bool { return pins.Find(name).Name == "" })
}

// startTagLookups resolves a tag only before any instance runs it, because the instance's digest would be unknown. A
// failed lookup is repeated after a failed launch or pull, because the image may have been missing only briefly.
func (im *images) startTagLookups(sv *Service, a *definition.App) {
	n, retry := sv.firstVersionOf(a), sv.retryLookups
	sv.retryLookups = false
	if n < 0 || (!retry && sv.tagCache.arePinned(a, sv.marks[n].Images)) || sv.hasInstanceOf(a, false) {
		return
	}
	m, tags := sv.marks[n], pinnableTags(a)
	sv.tagCache = tagCache{a, slices.Sorted(maps.Keys(tags))}
	for _, name := range sv.tagCache.names {
		pin := m.Images.Find(name)
		first := pin.Name == "" && !sv.hasInstanceOf(a, true)
		again := pin.Name != "" && pin.Digest == "" && retry && m.StableSince.IsZero()
		if first || again {
			preferCached := slices.Contains(m.CachedTags, name)
			hostsOnly := preferCached && keepsImages(a) && !im.policy.IsPushed(name)
			l := &TagLookup{tags[name], im.chooseResolvers(sv, a, hostsOnly), preferCached, hostsOnly, a}
			if hostsOnly && len(l.Peers) < max(1, len(sv.placed.OnAgent)) { // any digest could change a node's image
				sv.storePin(a, tasklabel.ImagePin{Name: name, Reason: unknownDigest})
				continue
			}
			sv.lookups = append(sv.lookups, l)
			im.emit(Event{TagLookup: l})
		}
	}
}

// chooseResolvers returns the peer IDs of nodes that could run a definition, because only they may have a route and
// credentials for its image registry. Nodes with instances come first. A confined node must not choose the image of
// other nodes.
func (im *images) chooseResolvers(sv *Service, a *definition.App, hostsOnly bool) []string {
	im.agentTable.Refresh()
	matches := placement.Matcher(a)
	var peers []string
	for _, hasInstance := range []bool{true, false} {
		for _, agent := range im.agentTable.Source {
			m, peer := im.agentTable.ByID[agent.GetInfo().GetId().GetValue()], agent.GetPeerId()
			switch {
			case len(peers) == maxResolvers, hostsOnly && !hasInstance:
				return peers
			case m.State != agents.Active || (sv.placed.OnAgent[m.Agent] != nil) != hasInstance:
			case im.policy.IsConfined(peer):
			case matches(m.Node):
				peers = append(peers, peer)
			}
		}
	}
	return peers
}

// FinishTagLookup records the result of a lookup. If it has no digest, each node resolves the tag.
func (s *Scheduler) FinishTagLookup(l *TagLookup, pin tasklabel.ImagePin) {
	sv := s.services[l.app.ID]
	if sv == nil || !slices.Contains(sv.lookups, l) {
		return
	}
	sv.lookups = slices.DeleteFunc(sv.lookups, func(other *TagLookup) bool { return other == l })
	if l.CachedOnly && pin.Digest == "" {
		pin.Reason = unknownDigest
	} else if pin.Reason != "" { // a node's cached tag may be older than the image that the service has already run
		for _, m := range sv.marks {
			if earlier := m.Images.Find(pin.Name); earlier.Repository != "" {
				pin.Digest, pin.Repository = earlier.Digest, earlier.Repository
			}
		}
	}
	s.changed[sv.id] = true
	sv.storePin(l.app, pin)
}
