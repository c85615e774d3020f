package services

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// pinsOf returns the pins of a definition, which may be nil. All versions of a configuration have the same pins.
func (sv *Service) pinsOf(a *definition.App) tasklabel.ImagePins {
	if n := sv.firstVersionOf(a); n >= 0 {
		return sv.marks[n].Images
	}
	return nil
}

// firstVersionOf returns the position of the oldest stored version with a definition's configuration, or -1.
func (sv *Service) firstVersionOf(a *definition.App) int {
	return slices.IndexFunc(sv.versions, func(v *definition.App) bool { return a != nil && sameConfig(a, v) })
}

func sameConfig(a, b *definition.App) bool {
	return a.VersionInfo.LastConfigChange == b.VersionInfo.LastConfigChange
}

// storePin adds or replaces a pin in all versions of a configuration.
func (sv *Service) storePin(a *definition.App, pin tasklabel.ImagePin) {
	pins := slices.DeleteFunc(slices.Clone(sv.pinsOf(a)), func(p tasklabel.ImagePin) bool { return p.Name == pin.Name })
	pins = append(pins, pin)
	slices.SortFunc(pins, func(a, b tasklabel.ImagePin) int { return cmp.Compare(a.Name, b.Name) })
	for n, v := range sv.versions {
		if sameConfig(a, v) && !slices.Equal(sv.marks[n].Images, pins) {
			sv.marks[n].Images = pins
			sv.writeVersion(n)
		}
	}
}

// pinnableTags returns a task of placement.ImageTasks for each image name that has no digest and no forced pull.
func pinnableTags(a *definition.App) map[string]*mesos.TaskInfo {
	tags := map[string]*mesos.TaskInfo{}
	for _, t := range placement.ImageTasks(a) {
		if name, forcePull := placement.ImageOf(t); !forcePull && !strings.Contains(name, "@") {
			tags[name] = cmp.Or(tags[name], t)
		}
	}
	return tags
}

// imageChoice is the part of a stored version that selects its images.
type imageChoice struct {
	Images tasklabel.ImagePins `json:"images,omitempty"`
	// CachedTags are tags that the previous version ran without a pin. They resolve to the nodes' cached copies.
	CachedTags []string `json:"cachedTags,omitempty"`
}

// pullValidity is how long a pull of a tag affects restarts. Much later, the tag may refer to an image that the user
// has never pulled.
const pullValidity = 24 * time.Hour

// RecordPull makes the next restart or update of a service resolve the tags that match, because a user has pulled them
// on a peer.
func (s *Scheduler) RecordPull(now time.Time, peer string, matches func(name string) bool) {
	for _, id := range slices.Sorted(maps.Keys(s.services)) {
		sv := s.services[id]
		n := len(sv.marks) - 1
		if sv.App == nil || n < 0 || !s.images.pinning {
			continue
		}
		for _, pin := range sv.marks[n].Images.Resolved() {
			if !matches(pin.Name) || s.images.policy.IsPushed(pin.Name) {
				continue
			}
			if m := &sv.marks[n]; !keepsImages(sv.App) || s.images.recordHostPull(now, sv, pin.Name, peer) {
				setKey(&m.PulledUntil, pin.Name, definition.Timestamp(now.Add(pullValidity)))
				sv.writeVersion(n)
			}
		}
	}
}

// recordHostPull records a pull on one peer, and reports whether the tag has now been pulled on all nodes of a
// service. An incomplete set is not stored, so the service keeps its image if the leader changes. For a service
// without instances, one node that could run it is sufficient.
func (im *images) recordHostPull(now time.Time, sv *Service, name, peer string) bool {
	im.agentTable.Refresh()
	hosts, pulls := sv.placed.OnAgent, map[string]time.Time{}
	for _, agent := range im.agentTable.Source {
		switch id := agent.GetInfo().GetId().GetValue(); {
		case len(hosts) == 0 && agent.GetPeerId() == peer:
			if m, exists := im.agentTable.ByID[id]; exists && placement.Matcher(sv.App)(m.Node) {
				return true
			}
		case hosts[id] == nil:
		case agent.GetPeerId() == peer:
			pulls[id] = now
		case now.Sub(sv.tagPulls[name][id]) < pullValidity:
			pulls[id] = sv.tagPulls[name][id]
		}
	}
	if len(pulls) == len(hosts) {
		delete(sv.tagPulls, name)
		return len(hosts) > 0
	}
	setKey(&sv.tagPulls, name, pulls)
	return false
}

// wasPulled reports whether a user has recently pulled a tag while the service had its current configuration.
func (sv *Service) wasPulled(name, now string) bool {
	for n, later := len(sv.marks)-1, sv.App; n >= 0; n, later = n-1, sv.versions[n] {
		if !sameConfig(later, sv.versions[n]) && !stopsOrStartsGlobal(sv.versions[n], later) {
			break
		}
		if now < sv.marks[n].PulledUntil[name] {
			return true
		}
	}
	return false
}

// pulledTags returns the tags that the next restart resolves again, because a user has pulled them.
func (sv *Service) pulledTags(now time.Time) (names []string) {
	for _, pin := range sv.pinsOf(sv.App) {
		if sv.wasPulled(pin.Name, definition.Timestamp(now)) {
			names = append(names, pin.Name)
		}
	}
	return names
}

// resumesWithNewImage reports whether a change is `compose up` after `compose down`, and a tag may have been pulled or
// pushed again. It then counts as a restart and not as scaling, because Docker Compose would create new containers.
func (im *images) resumesWithNewImage(before, next *definition.App) bool {
	if before == nil || before.Instances > 0 || !optionsOf(before).RecreateContainers || optionsOf(next).RecreateContainers {
		return false
	}
	sv := im.services[before.ID]
	return slices.ContainsFunc(sv.pinsOf(before), func(pin tasklabel.ImagePin) bool {
		return sv.wasPulled(pin.Name, next.Version) || im.policy.IsPushed(pin.Name)
	})
}

// stopsOrStartsGlobal reports whether a change is `compose stop` or `compose start` of a global service. That changes
// the mode, and so the configuration, but the containers must keep their images in order to keep their files.
func stopsOrStartsGlobal(before, next *definition.App) bool {
	global, stopped := before, next
	if next.IsGlobal() {
		global, stopped = next, before
	}
	return global.IsGlobal() && !stopped.IsGlobal() && optionsOf(stopped).ResumeContainers &&
		global.Stopped().ContainerDigest() == stopped.ContainerDigest()
}

// keepsImages reports whether updates leave a service's images unchanged. A new image may migrate the data in a
// volume, and Docker Compose does not pull a tag that it has.
func keepsImages(a *definition.App) bool { return optionsOf(a).KeepImages || hasWritableVolume(a) }

func hasWritableVolume(a *definition.App) bool {
	if a.IsResident() {
		return true
	}
	if a.Pod != nil {
		return slices.ContainsFunc(a.Pod.Volumes, func(v definition.PodVolume) bool { return v.Host != "" })
	}
	return a.Container != nil && slices.ContainsFunc(a.Container.Volumes, func(v definition.Volume) bool {
		return v.Secret == "" && v.Config == "" && v.Mode != "RO"
	})
}

// inheritImages returns the images that a new definition takes over from an earlier version. Its other tags are
// resolved again.
func (im *images) inheritImages(sv *Service, next *definition.App, u Update) (out imageChoice) {
	if pins := u.Images[sv.id]; len(pins) > 0 && im.pinning {
		return imageChoice{Images: pins}
	}
	from, exact, requested := sv.App, u.automatic, u.Services[sv.id]
	if from == nil || next == nil || u.Pull || !im.pinning {
		return out
	}
	if u.rollsBack(from) {
		from, exact = requested, true
	} else if stopsOrStartsGlobal(from, next) {
		exact = true
	}
	refresh := !exact && requested != nil && requested.VersionInfo.LastConfigChange != restartNow && !keepsImages(next)
	before := pinnableTags(from)
	for _, name := range slices.Sorted(maps.Keys(pinnableTags(next))) {
		switch pin := sv.pinsOf(from).Find(name); {
		case before[name] == nil, sv.isUnresolved(from, name), !exact && sv.wasPulled(name, next.Version):
		case refresh && !pin.IsPushed(): // an image registry may have an unrelated image with a removed pushed name
		case pin.Digest == "":
			out.CachedTags = append(out.CachedTags, name)
		case exact || !im.policy.IsPushed(name):
			out.Images = append(out.Images, pin)
		}
	}
	return out
}

// isUnresolved reports whether a definition has dropped an earlier digest of a tag, and has no new one yet. The nodes'
// cached tags may be older than that digest.
func (sv *Service) isUnresolved(a *definition.App, name string) bool {
	n := sv.firstVersionOf(a)
	return n >= 0 && sv.marks[n].Images.Find(name).Name == "" && !slices.Contains(sv.marks[n].CachedTags, name) &&
		slices.ContainsFunc(sv.marks[:n], func(m mark) bool { return m.Images.Find(name).Digest != "" })
}

// restoreImages makes a rollback replace the instances that differ from the restored version only in their digests. It
// modifies c in place.
func (im *images) restoreImages(c Change, u Update, version string) {
	for id, next := range c {
		sv, old := im.services[id], u.Services[id]
		if next == nil || im.App(id) == nil || !u.rollsBack(sv.App) {
			continue
		}
		if pins := sv.pinsOf(old).Resolved(); len(pins) == 0 || slices.Equal(pins, sv.pinsOf(next).Resolved()) {
			continue
		}
		a := *next
		a.Version, a.VersionInfo = version, definition.VersionInfo{LastScaling: version, LastConfigChange: version}
		stillRuns := sv.hasInstanceOf(old, false) || sv.inCanary() && sameConfig(old, sv.Active)
		if stillRuns && old.SameRunSpec(next) {
			a.VersionInfo.LastConfigChange = old.VersionInfo.LastConfigChange
		}
		c[id] = &a
	}
}

// checkExpiredImages rejects a rollback to a pushed tag that has expired. A version without a pin would otherwise pull
// an unrelated image of that name from an image registry.
func (s *Scheduler) checkExpiredImages(u Update) error {
	if u.reverts != nil { // a running deployment protects the tags that it replaces
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(u.Services)) {
		var pins tasklabel.ImagePins
		var inUse []string
		old, current := u.Services[id], s.App(id)
		if u.rollsBack(current) {
			pins, inUse = s.services[id].pinsOf(old), placement.ImagesOf(current)
		} else if current != nil || old == nil || !s.namespace.inHistory(old) {
			continue
		}
		for _, name := range placement.ImagesOf(old) {
			if pins.Find(name).Repository == "" && !slices.Contains(inUse, name) && s.policy.MayHaveExpired(name) {
				return invalid("/version", "%s: the cluster no longer stores image %s: push it again, or choose a newer version",
					id, name)
			}
		}
	}
	return nil
}

func (sv *Service) hasInstanceOf(a *definition.App, alsoDormant bool) bool {
	for _, i := range sv.Instances {
		if i.Config == a.VersionInfo.LastConfigChange && (alsoDormant || !i.Dormant) {
			return true
		}
	}
	return false
}

// PinsInUse returns the pins of the definitions that Definitions(true) returns.
func (s *Scheduler) PinsInUse() (all []tasklabel.ImagePin) {
	for _, a := range s.Definitions(true) {
		all = append(all, s.services[a.ID].pinsOf(a)...)
	}
	return all
}

// pinnedImageTasks is placement.ImageTasks with the definition's pins.
func (sv *Service) pinnedImageTasks(a *definition.App) []*mesos.TaskInfo {
	tasks := placement.ImageTasks(a)
	if pins := sv.pinsOf(a).Encode(); pins != "" {
		for _, t := range tasks {
			t.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(tasklabel.ImageDigests), Value: &pins}}}
		}
	}
	return tasks
}
