package services

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/node/frameworks/storage"
	"muster/offers/extension/tasklabel"
)

const (
	// layerWait is how long an instance waits for capacity on the available node that has its layer.
	layerWait = 30 * time.Second
	// maxLayerLaunches is the number of consecutive failed launches after which an instance may leave its layer.
	maxLayerLaunches = 5
)

// layer is the stored record of the writable layer that the tasks of a Compose replica pass on to each other. It
// outlasts the Instance, which `compose stop` deletes.
type layer struct {
	ID      string  `json:"id"`
	Service string  `json:"service"`
	Index   int     `json:"index"`
	Agent   string  `json:"agent"`
	Digest  string  `json:"digest"`         // see definition.App.ContainerDigest
	Disk    float64 `json:"disk,omitempty"` // the limit in MiB, which counts towards the group's quota

	launches     int // since a task last ran
	waitingSince time.Time
}

// replicaOf identifies an instance across a stop and a start, after which a global service may have other indexes.
func replicaOf(a *definition.App, index int, agent string) instance.Location {
	if a.IsGlobal() {
		return instance.Location{Agent: agent}
	}
	return instance.Location{Index: index}
}

// keepsLayers reports whether a is a Compose service, other than the container of a `compose run`.
func keepsLayers(a *definition.App) bool {
	return optionsOf(a).KeepLayers && a.Pod == nil && !a.HasCustomExecutor() && a.Image() != ""
}

// freeLayer returns a replica's layer if a new task of a definition can use it, or else nil. A replica that was stopped
// during an outage has two, of which it prefers the one on an available node.
func (sv *Service) freeLayer(a *definition.App, of instance.Location) (found *layer) {
	candidates := sv.placedLayers.AtIndex[of.Index]
	if a.IsGlobal() {
		candidates = sv.placedLayers.OnAgent[of.Agent]
	}
	isAway := func(l *layer) bool { return sv.agentTable.ByID[l.Agent].State != agents.Active }
	precedes := func(a, b *layer) bool { return cmp.Or(compareBool(isAway(a), isAway(b)), cmp.Compare(a.ID, b.ID)) < 0 }
	for _, l := range candidates {
		if l.Digest == a.ContainerDigest() && !sv.usesLayer(l) && (found == nil || precedes(l, found)) {
			found = l
		}
	}
	return found
}

// usesLayer reports whether a task may be using a layer. The layer of an adopted task may be unknown.
func (sv *Service) usesLayer(l *layer) bool {
	return slices.ContainsFunc(sv.placed.OnAgent[l.Agent], func(i *Instance) bool {
		return !i.Dormant && (i.Layer == l.ID || i.Layer == "" && i.Index == l.Index)
	})
}

// awaitsReturn reports whether an unreachable instance stays stored after it has been replaced, because it has files of
// its own. If its agent returns, it continues and its replacement stops. An explicit expungeAfterSeconds overrides that.
func (sv *Service) awaitsReturn(i *Instance) bool {
	return hasOwnFiles(i) && !i.Unreachable.IsZero() && !i.Spare && sv.Active != nil &&
		sv.Active.UnreachableStrategy.ExpungeAfter == 0 && sv.upToDate(i)
}

// isReplacedOriginal reports whether an instance is stored only because of awaitsReturn. Views omit it.
func (sv *Service) isReplacedOriginal(i *Instance) bool {
	return sv.awaitsReturn(i) && sv.hasReadyTwin(i)
}

func hasOwnFiles(i *Instance) bool { return i.Layer != "" && !i.Started.IsZero() }

// compareFiles compares two instances of one slot like compareValue, but by their own files. The replacement started
// empty, so the instance that has started first is worth more. The result is 0 if neither has files to keep.
func compareFiles(a, b *Instance) int {
	keepsFiles := func(i *Instance) bool { return hasOwnFiles(i) && i.Unreachable.IsZero() }
	if keepsFiles(a) && keepsFiles(b) {
		return b.Started.Compare(a.Started)
	}
	return compareBool(keepsFiles(a), keepsFiles(b))
}

// addLayerLabel selects the layer of a task that is about to be launched.
func (p placer) addLayerLabel(labels map[string]string, a *definition.App, index int, agent string) {
	if !keepsLayers(a) {
		return
	}
	if l := p.freeLayer(a, instance.Location{Index: index, Agent: agent}); l != nil && l.Agent == agent {
		labels[tasklabel.WritableLayer] = l.ID
	} else {
		labels[tasklabel.WritableLayer] = p.driver.UUID()
	}
}

// storeLayer records the layer of a new instance.
func (sv *Service) storeLayer(a *definition.App, i *Instance) {
	l := cmp.Or(sv.layers[i.Layer], &layer{ID: i.Layer, Service: sv.id, Agent: i.Agent, Digest: a.ContainerDigest()})
	l.Index, l.Disk, l.launches, l.waitingSince = i.Index, a.Disk, l.launches+1, time.Time{}
	sv.addLayer(l)
	sv.write(layerKeys+l.ID, l)
}

// adoptLayer records the layer that a node has reported after a recovery, unless it belongs to another service or node.
func (rec *recoverer) adoptLayer(sv *Service, i *Instance) {
	if i.Layer == "" || !keepsLayers(sv.Active) {
		i.Layer = ""
		return
	}
	for _, owner := range rec.services {
		if l := owner.layers[i.Layer]; l != nil && (owner != sv || l.Agent != i.Agent) {
			i.Layer = ""
			return
		}
	}
	sv.storeLayer(sv.Active, i)
}

func (sv *Service) addLayer(l *layer) {
	setKey(&sv.layers, l.ID, l)
	sv.usage.invalidate(sv.placedLayers.Of[l].Index)
	sv.placedLayers.Put(l, instance.Location{Index: l.Index, Agent: l.Agent})
	sv.touch(sv.placedLayers.Of[l])
}

func (s *Scheduler) loadLayer(value []byte) error {
	l := &layer{}
	if err := json.Unmarshal(value, l); err != nil {
		return err
	}
	sv := s.services[l.Service]
	if sv == nil {
		return storage.ErrNoService
	}
	sv.addLayer(l)
	return nil
}

// pruneLayers deletes the records of the layers whose containers Docker would have removed.
func (u updater) pruneLayers() {
	if len(u.layers) == 0 {
		return
	}
	removed := u.App == nil || u.App.Instances == 0 && optionsOf(u.App).DeleteLayers
	obsolete := func(*layer) bool { return removed }
	if !removed && u.Active != nil && u.Active.Instances > 0 && !optionsOf(u.Active).Substituted {
		obsolete = u.obsoleteLayerTest()
	}
	for _, l := range inScope(u.scope, u.placedLayers) {
		if obsolete(l) {
			delete(u.layers, l.ID)
			u.placedLayers.Remove(l)
			u.usage.invalidate(l.Index)
			u.write(layerKeys+l.ID, nil)
			if u.recoverer.current != nil {
				u.recoverer.current.PrunedLayers[l.ID] = true
			}
		}
	}
}

// obsoleteLayerTest returns a function that reports whether a layer's replica has been replaced or scaled away.
func (u updater) obsoleteLayerTest() func(*layer) bool {
	a, used := u.Active, map[string]bool{}
	hasLayer := map[instance.Location]bool{} // has a key for each replica
	instances := inScope(u.scope, u.placed)
	settled := len(u.Instances) - len(instances)
	for _, i := range instances {
		used[i.Layer] = used[i.Layer] || !i.Dormant
		if r := replicaOf(a, i.Index, i.Agent); !i.Spare {
			hasLayer[r] = hasLayer[r] || !i.Dormant && (i.Layer != "" || !keepsLayers(a))
		}
	}
	return func(l *layer) bool {
		replaced, exists := hasLayer[replicaOf(a, l.Index, l.Agent)]
		_, isMember := u.agentTable.ByID[l.Agent]
		scaledAway := !exists && settled+len(hasLayer) >= a.Instances &&
			(!a.IsGlobal() || u.agentTable.ByID != nil && !isMember)
		return !used[l.ID] && (replaced || scaledAway)
	}
}

// ObsoleteLayers returns those of a node's writable layers that no task will use again.
func (s *Scheduler) ObsoleteLayers(ids []string) []string {
	stored := map[string]bool{}
	for _, sv := range s.services {
		for id := range sv.layers {
			stored[id] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		mayBeNewer := s.recoverer.current != nil && !s.recoverer.current.PrunedLayers[id] // than the recovered state
		return stored[id] || mayBeNewer || s.problems[layerKeys+id] != ""
	})
}

// placeOnLayers starts tasks on the nodes that have their layers. It returns the slots that may use any node.
func (p placer) placeOnLayers(r *placement.Request, slots []*slot) (rest []*slot, err error) {
	p.agentTable.Refresh()
	matches := placement.Matcher(r.App)
	for _, sl := range slots {
		l := p.freeLayer(r.App, instance.Location{Index: sl.index})
		if l == nil || l.launches >= maxLayerLaunches || p.driver.Evacuation(l.Agent) != driver.NoEvacuation {
			rest = append(rest, sl)
			continue
		}
		l.waitingSince = cmp.Or(l.waitingSince, p.now)
		switch o, m := p.offerOn(l.Agent, r), p.agentTable.ByID[l.Agent]; {
		case o != nil:
			if err := p.launchOn(r, o, sl); err != nil {
				return nil, err
			}
		case m.State != agents.Active || !matches(m.Node) ||
			p.storage.Homes(p.id).HasLeft(p.volume.GroupMounts(), l.Agent) ||
			p.now.Sub(l.waitingSince).Abs() >= layerWait:
			rest = append(rest, sl)
		}
	}
	return rest, nil
}
