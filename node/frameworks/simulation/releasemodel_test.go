package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/projects"
	"muster/node/secrets/catalog"
	"muster/offers/extension/composelabel"
	"muster/offers/mesos"
)

// releaseModel records what users have submitted, and what the project's tasks have run. It survives elections and
// restored snapshots.
type releaseModel struct {
	manifests map[string]*manifest // the accepted ones, by the message of their release; nil if it is unknown
	builds    map[*attempt]build

	migrations map[operationKey]string // run IDs
	restarted  map[string]bool         // the configurations that a user's restart has created, as ID@VERSION
	overridden map[string]bool         // the services that a user has scaled or stopped
	wentDown   bool
	restoredAt uint64 // when a snapshot was last restored

	served      map[string]servedImage // by persistence ID
	image       string                 // of the database's stored definition
	imageSince  time.Time
	requestedAt map[int]uint64 // when a user last submitted each image of the database
	forcedAt    uint64         // when a user last allowed any older image
}

// A build is the code of a unit, with the content of its config.
type build struct{ code, config int }

type operationKey struct {
	id    int
	began int64
}

type servedImage struct {
	code  int
	since time.Time
}

func newReleaseModel() releaseModel {
	return releaseModel{
		manifests: map[string]*manifest{}, builds: map[*attempt]build{}, migrations: map[operationKey]string{},
		restarted: map[string]bool{}, overridden: map[string]bool{},
		served: map[string]servedImage{}, requestedAt: map[int]uint64{},
	}
}

func (m *manifest) build(name string) build {
	if name == databaseUnit {
		return build{code: m.Units[name].Code}
	}
	return build{m.Units[name].Code, m.Config}
}

func (w *world) hasReleases() bool { return len(w.releases.manifests) > 0 }

// unitOf returns the name of the unit with an ID, or "".
func (w *world) unitOf(id string) string {
	for _, name := range unitNames {
		if w.hasReleases() && unitID(name) == id {
			return name
		}
	}
	return ""
}

func (w *world) recordSubmission(message string, m *manifest) {
	r := &w.releases
	r.manifests[message] = m
	if db, exists := m.Units[databaseUnit]; exists {
		r.requestedAt[db.Code] = w.nextSerial()
		if db.OnFailure == projects.RollBack {
			r.forcedAt = w.nextSerial()
		}
	}
}

// recordRollback is given the project's status before the request.
func (w *world) recordRollback(request projects.RollbackRequest, earlier *projects.Status) {
	if request.Force {
		w.releases.forcedAt = w.nextSerial()
	}
	if latest := w.project.project.Status(w.now).Releases[0]; latest.Message == request.Message {
		w.releases.manifests[request.Message] = w.manifestOf(earlier, latest.RollbackTo)
	}
}

// manifestOf returns nil for a release that was adopted, or that is not in the history.
func (w *world) manifestOf(status *projects.Status, number int) *manifest {
	for _, r := range status.Releases {
		if r.Number == number {
			return w.releases.manifests[r.Message]
		}
	}
	return nil
}

func (w *world) recordCommand(kind projects.OperationKind, ids []string) {
	w.releases.wentDown = w.releases.wentDown || kind == projects.Down
	for _, id := range ids {
		if kind == projects.Stop || kind == projects.Down {
			w.releases.overridden[id] = true
		}
	}
}

// recordRestart is called after a user has restarted a service directly.
func (w *world) recordRestart(a *definition.App) {
	if a != nil {
		w.releases.restarted[a.ID+"@"+a.VersionInfo.LastConfigChange] = true
	}
}

// recordEarlyStart is called before a user scales a service. A new one has no instances until the release reaches it.
func (w *world) recordEarlyStart(a *definition.App) {
	hasRun := func(t *attempt) bool { return w.runsConfiguration(t, a) }
	if w.hasReleases() && a.Instances == 0 && !slices.ContainsFunc(w.byOwner[a.ID], hasRun) {
		w.recordRestart(a)
	}
}

func (w *world) configContent(version int) int {
	contents := w.project.config.Contents
	if version < 1 || version > len(contents) {
		return -1
	}
	return contents[version-1]
}

// checkReleaseLaunch checks the build of a new task, and its dependencies if it is the first with that build.
func (w *world) checkReleaseLaunch(a *attempt) {
	r, name := &w.releases, w.unitOf(a.owner)
	if name == "" {
		return
	}
	b := build{code: must(strconv.Atoi(a.env["CODE"]))}
	if name != databaseUnit {
		b.config = w.configContent(must(catalog.ParseReference(a.env["CONF"], "")).Version)
	}
	isFirst := !slices.ContainsFunc(w.byOwner[a.owner], func(other *attempt) bool { return r.builds[other] == b })
	r.builds[a] = b

	if name == migrationUnit {
		w.checkMigrationLaunch(a)
	} else if def := w.definitionOf(a); def != nil && r.restarted[def.ID+"@"+def.VersionInfo.LastConfigChange] {
		return // the user has asked for the current config
	}

	candidates := slices.DeleteFunc(slices.Collect(maps.Values(r.manifests)), func(m *manifest) bool {
		return m == nil || !m.has(name) || m.build(name) != b
	})
	if len(candidates) == 0 {
		w.fail("release-mixed", "%s starts with code %d and config %d, which no release has", a.id, b.code, b.config)
	}
	mayStart := func(m *manifest) bool {
		return !slices.ContainsFunc(m.needs(name), func(need string) bool { return !w.hasSucceeded(m, need) })
	}
	op := w.project.status.Deployment
	isFromSnapshot := r.restoredAt != 0 && (op == nil || !op.State.IsActive())
	if isFirst && !isFromSnapshot && !r.overridden[a.owner] && !slices.ContainsFunc(candidates, mayStart) {
		w.fail("release-order", "%s starts with code %d before its dependencies have succeeded", a.id, b.code)
	}
}

// hasSucceeded reports whether a process of a unit has completed or has been healthy, with the build of a manifest.
func (w *world) hasSucceeded(m *manifest, name string) bool {
	if w.releases.overridden[unitID(name)] {
		return true
	}
	return slices.ContainsFunc(w.byOwner[unitID(name)], func(a *attempt) bool {
		p := a.process
		switch {
		case p == nil || !p.started || w.releases.builds[a] != m.build(name):
			return false
		case name == migrationUnit:
			return p.state == mesos.TaskState_TASK_FINISHED
		}
		return !p.hasHealthCheck || (p.does != "unhealthy" && (p.checked || p.restarts > 0))
	})
}

// checkMigrationRun is called when a run that the project has started is stored.
func (w *world) checkMigrationRun(run string) {
	op := w.project.status.Deployment
	if op == nil || op.Kind != projects.Up || op.State != projects.Running {
		w.fail("migration-once", "the run %s is created by an undo, a rollback or a command", run)
	}
	key := operationKey{op.ID, op.Began.UnixNano()}
	if earlier := w.releases.migrations[key]; earlier != "" {
		w.fail("migration-once", "release %d creates the run %s after %s", op.Release, run, earlier)
	}
	w.releases.migrations[key] = run
}

// checkMigrationLaunch checks that a run which has waited for a node does not begin after its release was given up.
func (w *world) checkMigrationLaunch(a *attempt) {
	status := w.project.status
	op := status.Deployment
	hasBegun := slices.ContainsFunc(w.byOwner[a.owner], func(other *attempt) bool { return other.run() == a.run() })
	isWanted := op != nil && op.Kind == projects.Up && op.State.IsActive() // an undo is about to withdraw the run
	isBeingStopped := status.Command != nil && status.Command.State.IsActive()
	if !hasBegun && !isWanted && !isBeingStopped && w.releases.restoredAt == 0 {
		w.fail("migration-once", "%s begins after its release has ended", a.id)
	}
}

// recoverProject does what package recovery does to the project in a restored state.
func (w *world) recoverProject() {
	w.writeEntries(projects.Store, projects.Recover(w.now, w.registry)...)
	w.releases.restoredAt = w.serial
	w.releases.forcedAt = w.serial // the user has chosen the snapshot's definitions
}

// observeReleases records the images that the scheduler has seen serve from a volume.
func (w *world) observeReleases(b *batch) {
	r, id := &w.releases, unitID(databaseUnit)
	for _, s := range b.updates {
		a := w.attempts[s.GetTaskId().GetValue()]
		if a == nil || a.owner != id || s.GetState() != mesos.TaskState_TASK_RUNNING || !s.GetHealthy() {
			continue
		}
		for _, volume := range volumeIDs(a.mounts) {
			if code := r.builds[a].code; r.served[volume].code != code {
				r.served[volume] = servedImage{code, w.now}
			}
		}
	}
	if a := w.scheduler().App(id); a != nil && a.Image() != r.image {
		r.image = a.Image()
		r.imageSince = w.now
	}
}

// noticeTime is the time that the project has to notice that an image has served.
const noticeTime = time.Second

// checkDowngrade is called when a process starts.
func (w *world) checkDowngrade(p *process) {
	r := &w.releases
	if w.unitOf(p.owner) != databaseUnit {
		return
	}
	code := r.builds[p.attempt].code
	for _, volume := range volumeIDs(p.mounts) {
		served := r.served[volume]
		isRequested := max(r.requestedAt[code], r.forcedAt) > r.requestedAt[served.code]
		if code < served.code && !isRequested && r.imageSince.Sub(served.since) > noticeTime {
			w.fail("downgrade", "%s starts image %d on a volume that image %d has used", p.id, code, served.code)
		}
	}
}

// pendingRelease returns why the project is neither wholly at one release nor named by a problem, or "".
func (w *world) pendingRelease() string {
	if !w.hasReleases() {
		return ""
	}
	status := w.project.project.Status(w.now)
	if len(w.project.requests) > 0 || (w.project.busy && !w.project.project.NeedsAdvance()) {
		return "the project has not served a request"
	}
	for _, op := range []*projects.OperationStatus{status.Command, status.Deployment} {
		if op != nil && op.State.IsActive() && status.Problem == "" {
			return fmt.Sprintf("the project's %s is %s, and no problem says so\n%+v", op.Kind, op.State, op.Steps)
		}
	}
	if status.Problem != "" || len(status.Releases) == 0 {
		return ""
	}

	m := w.findDeployedManifest(status)
	for _, name := range unitNames {
		// The service's own problem names an update that its definition keeps from finishing; see checkWaits.
		if m == nil || name == migrationUnit || w.mayBeStuck(unitID(name)) {
			continue
		}
		for _, p := range w.processesOf(unitID(name)) {
			isOther := !m.has(name) || w.releases.builds[p.attempt] != m.build(name)
			if isOther && p.serial > w.releases.restoredAt { // a recovery restarts no task
				return "a task of another release keeps running: " + p.id
			}
		}
	}
	return ""
}

// findDeployedManifest checks that an idle project has the definitions of its current release, or of any one release if
// none has succeeded. It returns nil for a release that was adopted.
func (w *world) findDeployedManifest(status *projects.Status) *manifest {
	var difference string
	for _, r := range slices.Backward(status.Releases) {
		if status.Current != 0 && r.Number != status.Current {
			continue
		}
		m := w.releases.manifests[r.Message]
		if m == nil {
			return nil
		}
		difference = w.compareDefinitions(m)
		if difference == "" {
			return m
		}
	}
	w.fail("release-partial", "no problem says that %s\nthe current release is %d", difference, status.Current)
	return nil
}

func (w *world) compareDefinitions(m *manifest) string {
	for _, name := range unitNames {
		if name == migrationUnit {
			continue
		}
		difference := w.compareUnit(m, name)
		if difference != "" {
			return unitID(name) + " " + difference
		}
	}
	return ""
}

func (w *world) compareUnit(m *manifest, name string) string {
	a := w.scheduler().App(unitID(name))
	isGone := a == nil || a.Labels[composelabel.Stopped] != ""
	switch {
	case isGone && (!m.has(name) || w.releases.wentDown):
		return ""
	case !m.has(name):
		return "is left over"
	case isGone:
		return "is missing"
	case a.Env["CODE"].Value != strconv.Itoa(m.build(name).code):
		return "has other code"
	case name != databaseUnit && w.configContent(a.Configs["c"].Resolved) != m.Config:
		return "has another config"
	case name != databaseUnit && w.configContent(w.project.config.Item.Current) != m.Config:
		return "would restart with another config"
	case (len(a.Publish) > 0) != (m.Port == name):
		return "has other ports"
	}
	return ""
}

// takeProjectDown checks that `compose down` ends any operation, and leaves no entries.
func (w *world) takeProjectDown() {
	if !w.hasReleases() {
		return
	}
	w.executeCommand(projects.Down, projects.Command{DeleteData: true})
	w.await("cleanup", func() string {
		if !w.project.isIdle() || len(w.registry.Entries(projects.Store)) > 0 {
			return fmt.Sprintf("the project still has entries\n%+v", w.project.status.Command)
		}
		return ""
	})
}
