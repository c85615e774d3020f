package storage

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/runner/driver"
	"muster/offers/lib/timers"
)

// Config holds what a Catalog shares with the scheduler that runs it. All fields are required.
type Config struct {
	Driver    *driver.Driver // takes the writes and the calls
	Demand    *driver.Demand
	Policy    *placement.Policy
	Agents    *agents.Table
	Timers    *timers.Queue
	Scheduler Scheduler
}

// Catalog holds all volumes. It runs on its scheduler's goroutine, and its writes are committed with the scheduler's.
type Catalog struct{ *core }

// core is what the Catalog shares with its volumes.
type core struct {
	driver    *driver.Driver
	demand    *driver.Demand
	policy    *placement.Policy
	agents    *agents.Table
	timers    *timers.Queue
	scheduler Scheduler
	now       time.Time // of the last Begin

	volumes     map[string]*Volume // by ID
	volumeIndex volumeIndex
	changed     map[string]bool // the IDs of the group volumes that must be reconciled
	recovery    *recovery.State // nil unless the state was recently recovered

	orphanedCopies map[string]VolumeSet // by instance ID; see DateOrphan

	mover    mover
	standbys standbys
	backups  backupSchedule
	releases releases

	output Output
}

// Output is what a Catalog has to tell the worker and the metrics.
type Output struct {
	Work        bool   // moves, passes, searches, arrangements or due backups have changed
	FailedMoves []Move // only their IDs, kinds and services
}

// New returns an empty Catalog.
func New(cfg Config) *Catalog {
	c := &core{
		driver: cfg.Driver, demand: cfg.Demand, policy: cfg.Policy, agents: cfg.Agents, timers: cfg.Timers,
		scheduler: cfg.Scheduler, volumes: map[string]*Volume{}, changed: map[string]bool{},
	}
	c.mover = mover{core: c, moving: map[string]*Volume{}}
	c.standbys = standbys{core: c, watched: map[string]bool{}}
	c.backups = backupSchedule{core: c, records: map[string]*backupRecord{}, failing: map[string]bool{}}
	c.releases = releases{
		core: c, byID: map[string]*release{}, byTask: map[string]*release{}, byAgent: map[string]map[*release]bool{},
		canceled: map[string]uint64{},
	}
	return &Catalog{c}
}

// Register returns the Volume of a new service. It may already have copies that nodes have reported.
func (cat *Catalog) Register(id string, owner Service) *Volume {
	vol := cat.ensureVolume(id)
	vol.owner = owner
	return vol
}

// Unregister must be called when a deleted service has no instances left.
func (cat *Catalog) Unregister(vol *Volume) {
	vol.owner = nil
	cat.IndexUsers(map[string]bool{vol.id: true})
	vol.vacated = nil
	vol.removeIfEmpty()
}

func (cat *core) ensureVolume(id string) *Volume {
	if cat.volumes[id] == nil {
		cat.volumes[id] = &Volume{core: cat, id: id, isDirectory: IsGroupVolume(id)}
	}
	return cat.volumes[id]
}

// App returns the latest definition of a service, or the settings of a group volume in the same form. It
// returns nil if there is neither.
func (cat *Catalog) App(id string) *definition.App { return cat.definitionOf(id) }

func (cat *core) definitionOf(id string) *definition.App {
	if vol := cat.volumes[id]; vol != nil {
		return vol.latest()
	}
	return nil
}

// Idle reports whether no group volume is tracked, and no copy is being deleted.
func (cat *Catalog) Idle() bool { return len(cat.volumeIndex.tracked)+len(cat.releases.byID) == 0 }

// Begin starts a round of decisions.
func (cat *Catalog) Begin(now time.Time) {
	if now.Before(cat.now) { // the clock was set back
		cat.markGroupVolumes()
	}
	cat.now = now
}

// HasChanges reports whether Reconcile has work.
func (cat *Catalog) HasChanges() bool { return len(cat.changed) > 0 }

// Reconcile advances the group volumes that have changed. A service's volume advances with its service.
func (cat *Catalog) Reconcile() {
	if len(cat.changed) == 0 {
		return
	}
	ids := slices.Sorted(maps.Keys(cat.changed))
	cat.changed = map[string]bool{}
	for _, id := range ids {
		if vol := cat.volumeIndex.tracked[id]; vol != nil {
			vol.reconcileGroupVolume()
		}
	}
}

// Problems returns the group volumes that an unreadable entry or an internal error has stopped, in no particular order.
func (cat *Catalog) Problems() (out []driver.Problem) {
	for id, vol := range cat.volumeIndex.tracked {
		if vol.group.problem != "" {
			out = append(out, driver.Problem{ID: id, Reason: vol.group.problem})
		}
	}
	return out
}

// PlaceMoves uses a batch of offers for the moves. It comes before the launches, which may need what it frees.
func (cat *Catalog) PlaceMoves(now time.Time, b *placement.Batch) { cat.mover.placeSecondaries(now, b) }

// PlaceCopies uses the rest of a batch of offers for standby copies and deletions.
func (cat *Catalog) PlaceCopies(now time.Time, b *placement.Batch) {
	cat.standbys.place(now, b)
	cat.releases.releaseReservations(now, b)
}

// End finishes a round of decisions. It keeps the periodic work running for as long as there is any.
func (cat *Catalog) End() {
	cat.standbys.poll.Update(cat.timers, cat.now, standbyPollInterval, cat.HasStandbys(), cat.standbys.reconcileAll)
	cat.releases.poll.Update(cat.timers, cat.now, releasePollInterval, len(cat.releases.byID) > 0,
		cat.releases.requestVolumes)
	cat.volumeIndex.poll.Update(cat.timers, cat.now, volumePollInterval, len(cat.volumeIndex.tracked) > 0,
		cat.pollTrackedVolumes)
}

// TakeOutput returns and clears the pending output.
func (cat *Catalog) TakeOutput() Output {
	out := cat.output
	cat.output = Output{}
	return out
}

// Reconsider is called when a reason to hold a copy may have ended.
func (cat *Catalog) Reconsider() {
	cat.markGroupVolumes()
	cat.wakeWorker()
}

func (cat *core) wakeWorker() {
	cat.output.Work = true
	cat.backups.stale = true
}

// markChanged has a volume reconciled, together with its service if it has one.
func (cat *core) markChanged(id string) {
	switch vol := cat.volumes[id]; {
	case vol == nil:
	case vol.owner != nil:
		vol.owner.MarkChanged()
	case vol.group != nil:
		cat.changed[id] = true
	}
}

func (cat *core) markGroupVolumes() {
	for id := range cat.volumeIndex.tracked {
		cat.changed[id] = true
	}
}

func invalid(path, format string, args ...any) error {
	return definition.Errors{{Path: path, Errors: []string{fmt.Sprintf(format, args...)}}}
}

// IDs returns the IDs of all services and group volumes, sorted.
func (cat *Catalog) IDs() []string { return slices.Sorted(maps.Keys(cat.volumes)) }

// PoolMismatch returns why a definition may not use an agent's pool, or "".
func (cat *Catalog) PoolMismatch(a *definition.App, agent string) string {
	return cat.agents.PoolMismatch(a, agent)
}
