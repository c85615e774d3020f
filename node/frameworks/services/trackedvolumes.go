package services

import (
	"encoding/json"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
	"muster/node/secrets/catalog"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

// The scheduler tracks a group volume as soon as a definition mounts it. A tracked volume is a Service that never has a
// task. Each of its instances is the live copy on one node, so moves, standby copies, backups and the list of copies need
// no code of their own. Its copies have no reservations: the worker creates, installs and deletes them (arrangements.go).

const trackedKeys = "volume" // followed by the volume's ID, which begins with a slash

// volumePollInterval is how often the tracked volumes are compared with the nodes and with their users' tasks.
const volumePollInterval = 3 * time.Second

// volumeRecord is a stored tracked volume. The fields below Name follow from its users, and outlive them.
type volumeRecord struct {
	Group string `json:"group"`
	Name  string `json:"name"`

	Shared      bool                    `json:"shared,omitempty"`  // see definition.GroupMount
	PerNode     bool                    `json:"perNode,omitempty"` // one of its boundUsers is global
	Standby     *definition.Standby     `json:"standby,omitempty"`
	Backup      *definition.Backup      `json:"backup,omitempty"`
	Pools       []string                `json:"pools,omitempty"`
	Constraints []definition.Constraint `json:"constraints,omitempty"`
}

// trackedVolume is what a Service has in addition if it is a group volume.
type trackedVolume struct {
	volumeRecord
	owner        catalog.Consumer        // the user whose backup settings and secrets apply
	arrangements map[string]*arrangement // by instance ID
	unused       bool                    // it has had no users since its node last confirmed it
	loaded       bool                    // an earlier leader has tracked it
	search       copySearch

	listed map[string]protection.ShelvedCopy // the copies as their nodes have listed them, by instance ID
}

func (s *Scheduler) loadTrackedVolume(value []byte) error {
	var r volumeRecord
	err := json.Unmarshal(value, &r)
	if err == nil {
		s.addTrackedVolume(r).volume.loaded = true
	}
	return err
}

func (s *state) addTrackedVolume(r volumeRecord) *Service {
	sv := &Service{state: s, id: GroupVolumeID(r.Group, r.Name), Instances: map[string]*Instance{}}
	sv.volume = &trackedVolume{volumeRecord: r}
	sv.defineVolume()
	s.services[sv.id], s.changed[sv.id] = sv, true
	setKey(&s.volumeIndex.tracked, sv.id, sv)
	s.volumeIndex.searched = nil
	return sv
}

// defineVolume derives the definition that the code for services reads.
func (sv *Service) defineVolume() {
	r := sv.volume.volumeRecord
	a := &definition.App{
		ID: sv.id, Instances: max(len(sv.Instances), 1), Standby: r.Standby, Backup: r.Backup, Pools: r.Pools,
		Constraints: r.Constraints,
		Container:   &definition.Container{Volumes: []definition.Volume{{ContainerPath: r.Name, Persistent: &definition.Persistent{}}}},
	}
	if r.PerNode {
		a.Replication = definition.Global
	}
	sv.App, sv.Active = a, a
}

// trackNewVolumes gives each volume that has users a record.
func (s *Scheduler) trackNewVolumes() {
	for _, id := range slices.Sorted(maps.Keys(s.volumeIndex.users)) {
		if u := s.volumeIndex.users[id][0]; u.Whole() && s.volumeIndex.tracked[id] == nil {
			s.addTrackedVolume(volumeRecord{Group: u.group, Name: u.Name}).store()
		}
	}
}

// convergeVolume is converge for a tracked volume.
func (u updater) convergeVolume() {
	u.refreshAgents()
	u.locateLiveCopies()
	if u.volumeIndex.jobsVersion != 0 {
		u.applyUsers()
	}
	u.adoptCopies()
	u.backups.advance(u.now, u.Service)
	search := u.backups.describeSearch(u.Service)
	if u.volumeIndex.jobsVersion != 0 && search == "" {
		u.updateUnrestoredCopies()
		u.dropDispensableCopies()
		u.adoptLiveCopies()
		u.advanceCopySearch()
	}
	if u.App.Instances != max(len(u.Instances), 1) {
		u.defineVolume()
	}
	u.recoverLostCopies()
	u.mover.createSecondaries(u.now, u.Service)
	u.mover.advance(u.now, u.Service)
	if setMember(u.standbys.watched, u.id, u.wantsStandby() || len(u.copies.byID) > 0); u.standbys.watched[u.id] {
		u.standbys.reconcile(u.Service)
		u.standbys.createCopies(u.now, u.Service)
	}
	u.planArrangements()
	if u.volume.unused && len(u.users())+len(u.Instances)+len(u.moves)+len(u.copies.byID) == 0 {
		u.untrackVolume()
	} else {
		u.publishHome(search)
	}
}

func (u updater) untrackVolume() {
	u.App = nil
	u.backups.advance(u.now, u.Service)
	u.write(trackedKeys+u.id, nil)
	u.policy.GroupVolumes.SetHome(u.volume.Group, u.volume.Name, nil)
	delete(u.services, u.id)
	delete(u.volumeIndex.tracked, u.id)
}

// applyUsers takes the volume's settings from the first user that has each. A volume without users keeps its standby
// copies, but gets no more backups, which would replace the earlier ones with equal data.
func (u updater) applyUsers() {
	v, users := u.volume, u.boundUsers()
	next := v.volumeRecord
	if next.Backup, v.unused = nil, v.unused || len(users) == 0; len(users) > 0 {
		next = volumeRecord{Group: v.Group, Name: v.Name}
		next.Pools, next.Constraints = placementOf(users[0].app)
	}
	if len(users) > 0 && len(u.Instances) == 0 {
		v.unused = false // there is no copy left to confirm
	}
	for _, user := range slices.Backward(users) {
		next.Shared = next.Shared || user.Shared
		next.PerNode = next.PerNode || user.isGlobal()
		if user.app.Standby != nil && user.HoldsData() {
			next.Standby = user.app.Standby
			next.Pools, next.Constraints = placementOf(user.app)
		}
		if user.IsWritten() && (user.app.Backup != nil || next.Backup == nil) {
			next.Backup, v.owner = user.app.Backup, user.consumer()
		}
	}
	if !reflect.DeepEqual(next, v.volumeRecord) {
		v.volumeRecord = next
		u.defineVolume()
		u.store()
	}
}

func (sv *Service) isStoppedGlobal() bool {
	a := sv.definitionBeforeStop()
	return a != nil && a.IsGlobal()
}

// placementOf returns the pools of a definition, and those of its constraints that do not depend on other instances.
func placementOf(a *definition.App) (pools []string, constraints []definition.Constraint) {
	for _, c := range a.FollowingVolumes(true).Constraints {
		if c[1] == "IS" || c[1] == "LIKE" || c[1] == "UNLIKE" || c[1] == "CLUSTER" && c.Value() != "" {
			constraints = append(constraints, c)
		}
	}
	return append(pools, a.Pools...), constraints
}

// newCopy returns the record of a copy that no node has yet.
func (sv *Service) newCopy(now time.Time, index int, n *placement.Node) *Instance {
	return sv.copyWithUUID(now, index, n, sv.driver.UUID())
}

// copyPrefix precedes the UUID in the ID by which a node knows a copy. See node/agent/volume.
func copyPrefix(group, name string) string {
	return path.Join(strings.ReplaceAll(group, "/", "_"), name) + "#"
}

func (sv *Service) copyWithUUID(now time.Time, index int, n *placement.Node, uuid string) *Instance {
	v, id := sv.volume, copyPrefix(sv.volume.Group, sv.volume.Name)+uuid
	return &Instance{
		Service: sv.id, Index: index, Task: placement.TaskID(placement.InstanceID(sv.id, uuid), 0), Dormant: true,
		Agent: n.Agent, Host: n.Host, Region: n.Region, Zone: n.Zone, Staged: now,
		Volumes: []placement.Volume{{ID: id, Path: v.Name}}, State: mesos.TaskState_TASK_KILLED.String(),
	}
}

func (s *Scheduler) pollTrackedVolumes() {
	for id := range s.volumeIndex.tracked {
		s.changed[id] = true
	}
	s.requestCopyLists()
}

// resumeGeneration lets tasks mount a live copy again after its move was abandoned.
func (sv *Service) resumeGeneration(i *Instance) {
	if g := i.ExpectedGeneration(); g != generation.Resumed(g) && i.VolumePhase() == instance.Confirmed {
		i.Generation = generation.Resumed(g)
		sv.storeInstance(i)
	}
}
