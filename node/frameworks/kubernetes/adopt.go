package kubernetes

import (
	"fmt"
	"slices"
	"strings"

	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/kubernetes/protocol"
	"muster/offers/extension/claimvolume"
	"muster/offers/mesos"
)

// A claim's volume can exist without a record: the replicated state was restored from an older snapshot, or the volume
// was undeleted. The scheduler therefore searches the agents for every unknown volume, and adopts it if it exists.
// That only gives the claim a record. Which of several copies is live is the decision of the catalog.

// HoldsVolume reports whether resources include the volume with the given name.
func HoldsVolume(resources []*mesos.Resource, name string) bool {
	return slices.ContainsFunc(resources, func(r *mesos.Resource) bool {
		return claimvolume.ReservedFor(r) == name && r.GetDisk().GetPersistence() != nil
	})
}

// OwnsVolume reports whether the entries of a scheduler's store include the volume with the given name.
func OwnsVolume(entries map[string][]byte, name string) bool { return entries[volumeKey+name] != nil }

// FinishSearch completes a SearchVolume effect.
func (s *Scheduler) FinishSearch(name string, found bool) { s.searches[name] = found }

// lacksVolume reports whether a claim needs a volume of muster for which the scheduler has no record.
func (s *Scheduler) lacksVolume(c *object.Claim) bool {
	switch o := s.volumeObjects[volumeName(c)]; {
	case c.Terminating() || s.volumeOf(c) != nil:
		return false
	case o != nil:
		return o.Annotations.ProvisionedBy == Provisioner && !released(o) && o.Spec.ClaimRef.UID == c.UID
	case c.Spec.VolumeName != "":
		return strings.HasPrefix(c.Spec.VolumeName, volumePrefix)
	}
	return c.Annotations.Provisioner == Provisioner && c.Annotations.SelectedNode != ""
}

// syncClaims gives each claim its volume. It creates an empty one only if nothing shows that there was one.
func (s *Scheduler) syncClaims() {
	searches := map[string]bool{}
	for _, c := range sorted(s.claims) {
		name := volumeName(c)
		if !s.lacksVolume(c) {
			s.reassignVolume(c)
			continue
		}
		if s.attempt("search", name) {
			s.emit(SearchVolume{name})
		}
		found, searched := s.searches[name]
		if !searched {
			continue
		}
		if searches[name] = found; !found && c.Spec.VolumeName == "" && s.volumeObjects[name] == nil {
			s.provision(c)
		} else if s.since("missing", name); found {
			s.adoptVolume(c)
		}
	}
	s.searches = searches
}

// adoptVolume stores a record for a claim's existing volume, as soon as that is offered.
func (s *Scheduler) adoptVolume(c *object.Claim) {
	name := volumeName(c)
	s.wantOffers("adopt", name)
	for _, a := range sorted(s.agents) {
		if a.reservation(name).PersistentVolumes().Empty() {
			continue
		}
		v := &volume{Name: name, Claim: c.Ref(), Node: s.nodeNameOn(a), Agent: a.id, Created: true, Published: true}
		v.Size = units(a.reservation(name).Scalar("disk"))
		if o := s.volumeObjects[name]; o != nil && o.Node() != "" {
			v.Node = o.Node()
		}
		s.volumes[name] = v
		s.storeVolume(v)
		s.syncVolume(v)
		return
	}
}

// nodeNameOn returns the name that the node on an offered agent has, or will get.
func (s *Scheduler) nodeNameOn(a *agent) string {
	name, taken := preferredNodeName(a.offers[0]), false
	for _, v := range sorted(s.volumes) {
		if taken = taken || v.Node == name; v.Agent == a.id && v.Node != "" {
			return v.Node
		}
	}
	for _, n := range sorted(s.nodes) {
		if taken = taken || n.Name == name; n.Agent == a.id {
			return n.Name
		}
	}
	if taken {
		return nodeName(name, a.id)
	}
	return name
}

// reassignVolume gives a known volume to another claim that names it. Either Kubernetes has bound the two, or the
// volume has lost both its PersistentVolume and its claim, which was in the same namespace.
func (s *Scheduler) reassignVolume(c *object.Claim) {
	v := s.volumeOf(c)
	if v == nil || v.Claim == c.Ref() {
		return
	}
	o := s.volumeObjects[v.Name]
	if o != nil && o.Spec.ClaimRef.UID == c.UID || o == nil && s.claimOf(v) == nil && v.Claim.Namespace == c.Namespace {
		v.Claim = c.Ref()
		s.storeVolume(v)
		s.syncVolume(v)
	}
}

// storageProblems reports the claims whose data is missing, and the PersistentVolumes and pods that will lose theirs.
func (s *Scheduler) storageProblems() (problems []string) {
	for _, c := range sorted(s.claims) {
		if name := volumeName(c); max(s.age("missing", name), s.age("offers to mount", name)) >= provisionTimeout {
			problems = append(problems, fmt.Sprintf("no node offers the volume %s of claim %s: see `muster volume list`, "+
				"and run `muster volume undelete NAME` if it was deleted", name, c.Ref()))
		}
	}
	for _, o := range sorted(s.volumeObjects) {
		path := o.Path()
		if path != "" && !strings.HasPrefix(path, protocol.VolumePath("")) && o.Annotations.Ephemeral != "true" {
			problems = append(problems, fmt.Sprintf("PersistentVolume %s loses the data in %s when its node restarts: "+
				"copy the data to a claim of the StorageClass %s", o.Name, path, StorageClass))
		}
	}
	return slices.Concat(problems, s.catalogProblems(), s.hostPathProblems())
}

// hostPathProblems reports the pods that write to their node's file system.
func (s *Scheduler) hostPathProblems() (problems []string) {
	for _, p := range s.pods {
		if p.Pod == nil || p.Annotations.Ephemeral == "true" {
			continue
		}
		if paths := p.WritableHostPaths(); len(paths) > 0 {
			problems = append(problems, fmt.Sprintf("pod %s loses the data in %s when its node restarts: use a claim of "+
				`the StorageClass %s, or set the annotation muster/ephemeral: "true" to accept that`,
				p.Ref(), strings.Join(paths, ", "), StorageClass))
		}
	}
	slices.Sort(problems)
	return problems
}
