package storage

import (
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
	"muster/node/secrets/catalog"
	"muster/offers/extension/generation"
)

// The catalog tracks a group volume as soon as a definition mounts it. Its copies have no reservations: the worker
// creates, installs and deletes them (arrangements.go).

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

// groupVolume is what a Volume has in addition if it is a group volume.
type groupVolume struct {
	volumeRecord
	settings *definition.App // see updateSettings
	problem  string          // see Catalog.Problems

	owner        catalog.Consumer        // the user whose backup settings and secrets apply
	arrangements map[string]*arrangement // by instance ID
	unused       bool                    // it has had no users since its node last confirmed it
	loaded       bool                    // an earlier leader has tracked it
	search       copySearch

	listed map[string]protection.ShelvedCopy // the copies as their nodes have listed them, by instance ID

	unnamed map[string]bool // the agents that have listed a directory with data that is no copy yet
}

func (cat *Catalog) loadTrackedVolume(_ string, value []byte) error {
	var r volumeRecord
	err := json.Unmarshal(value, &r)
	if err == nil {
		cat.addTrackedVolume(r).group.loaded = true
	}
	return err
}

func (cat *core) addTrackedVolume(r volumeRecord) *Volume {
	vol := cat.ensureVolume(GroupVolumeID(r.Group, r.Name))
	vol.group = &groupVolume{volumeRecord: r}
	vol.group.updateSettings(vol.id)

	setKey(&cat.volumeIndex.tracked, vol.id, vol)
	cat.volumeIndex.searched = nil
	cat.markChanged(vol.id)
	return vol
}

func (vol *Volume) storeSettings() { vol.driver.Write(trackedKeys+vol.id, vol.group.volumeRecord) }

// updateSettings puts the record into the form in which package placement and the backup stores read settings.
func (g *groupVolume) updateSettings(id string) {
	g.settings = &definition.App{
		ID: id, Standby: g.Standby, Backup: g.Backup, Pools: g.Pools, Constraints: g.Constraints,
		Container: &definition.Container{
			Volumes: []definition.Volume{{ContainerPath: g.Name, Persistent: &definition.Persistent{}}},
		},
	}
	if g.PerNode {
		g.settings.Replication = definition.Global
	}
}

// trackNewVolumes gives each volume that has users a record.
func (cat *Catalog) trackNewVolumes() {
	for _, id := range slices.Sorted(maps.Keys(cat.volumeIndex.users)) {
		if u := cat.volumeIndex.users[id][0]; u.Whole() && cat.volumeIndex.tracked[id] == nil {
			cat.addTrackedVolume(volumeRecord{Group: u.group, Name: u.Name}).storeSettings()
		}
	}
}

// reconcileGroupVolume takes the next step with each copy of a group volume.
func (vol *Volume) reconcileGroupVolume() {
	group := vol.group
	defer func() { // one volume must not stop the others
		if p := recover(); p != nil {
			group.problem = fmt.Sprint("internal error: ", p)
		}
	}()

	vol.agents.Refresh()
	if vol.isClaim() {
		vol.followClaim()
	}
	newlyLost := vol.locateLiveCopies()
	if vol.volumeIndex.jobsVersion != 0 {
		vol.applyUsers()
	}
	vol.SettleDisputes(vol.now)
	vol.adoptUnnamedDirectories()
	vol.confirmLiveCopies()
	vol.backups.advance(vol.now, vol)
	search := vol.backups.describeSearch(vol)
	if vol.volumeIndex.jobsVersion != 0 && search == "" && !vol.isClaim() {
		vol.updateUnrestoredCopies()
		vol.dropDispensableCopies(newlyLost)
		vol.adoptLiveCopies()
		vol.advanceCopySearch()
	}
	vol.recoverLostCopies()
	vol.mover.createSecondaries(vol.now, vol)
	vol.AdvanceMoves(vol.now)
	if vol.standbys.watched[vol.id] {
		vol.standbys.reconcile(vol)
		vol.standbys.createCopies(vol.now, vol)
	}
	vol.planArrangements()
	if vol.group.unused && len(vol.users())+vol.live.Len()+len(vol.moves)+len(vol.passive) == 0 {
		vol.untrackVolume()
	} else {
		vol.publishHome(search)
	}
}

func (vol *Volume) untrackVolume() {
	vol.group.settings = nil
	vol.backups.advance(vol.now, vol)
	vol.driver.Write(trackedKeys+vol.id, nil)
	vol.policy.GroupVolumes.SetHome(vol.group.Group, vol.group.Name, nil)
	delete(vol.volumeIndex.tracked, vol.id)
	vol.group = nil
	vol.removeIfEmpty()
}

// applyUsers takes the volume's settings from the first user that has each. A volume without users keeps its standby
// copies, but gets no more backups, which would replace the earlier ones with equal data.
func (vol *Volume) applyUsers() {
	v, users := vol.group, vol.boundUsers()
	if !v.unused && len(users) == 0 {
		vol.confirmLiveCopiesNow() // the data may have been deleted with the last user
	}
	next := v.volumeRecord
	next.Backup, v.unused = nil, v.unused || len(users) == 0
	if len(users) > 0 {
		next = volumeRecord{Group: v.Group, Name: v.Name}
		next.Pools, next.Constraints = placementOf(users[0].app)
	}
	if len(users) > 0 && vol.live.Len() == 0 {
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
		v.updateSettings(vol.id)
		vol.storeSettings()
	}
}

// placementOf returns the pools of a definition, and those of its constraints that do not depend on other instances.
func placementOf(a *definition.App) (pools []string, constraints []definition.Constraint) {
	for _, c := range a.FollowingVolumes(true).Constraints {
		if c[1] == "IS" || c[1] == "LIKE" || c[1] == "UNLIKE" || (c[1] == "CLUSTER" && c.Value() != "") {
			constraints = append(constraints, c)
		}
	}
	return append(pools, a.Pools...), constraints
}

// newCopy returns the record of a copy that no node has yet.
func (vol *Volume) newCopy(now time.Time, index int, n *placement.Node) *Copy {
	return vol.copyWithUUID(now, index, n, vol.driver.UUID())
}

// copyPrefix precedes the UUID in the ID by which a node knows a copy. See node/agent/volume.
func copyPrefix(group, name string) string {
	return path.Join(strings.ReplaceAll(group, "/", "_"), name) + "#"
}

func (vol *Volume) copyWithUUID(now time.Time, index int, n *placement.Node, uuid string) *Copy {
	v, id := vol.group, copyPrefix(vol.group.Group, vol.group.Name)+uuid
	return &Copy{
		Service: vol.id, Index: index, Agent: n.Agent, Host: n.Host, Volumes: []placement.Volume{{ID: id, Path: v.Name}},
		id: placement.InstanceID(vol.id, uuid), marks: marks{created: now},
	}
}

func (cat *Catalog) pollTrackedVolumes() {
	cat.markGroupVolumes()
	cat.RequestCopyLists()
}

// resumeGeneration lets tasks mount a live copy again after its move was abandoned.
func (vol *Volume) resumeGeneration(live *Copy) {
	if g := live.Generation(); g != generation.Resumed(g) && live.holdsData() {
		live.generation = generation.Resumed(g)
		vol.storeCopy(live)
	}
}
