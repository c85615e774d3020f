package projects

import (
	"maps"
	"slices"
	"time"

	"muster/offers/extension/composelabel"
)

const (
	// KeptReleases is how many releases a project keeps. The last one that has succeeded is always among them.
	KeptReleases = 10

	// removalDelay is how long a project stays after `down`, so that its client can read the result.
	removalDelay = time.Minute
)

// Project is an application's history and its work in progress. It is not safe for concurrent use.
type Project struct {
	Name string

	state    state
	releases []*release // oldest first
	// baseline has the last good state of each service and job that a release has changed since. An undo restores it.
	baseline map[string]member

	stateChanged bool
	writes       map[string][]byte
}

// state is the part of a project that changes with each step.
type state struct {
	Revision   int        `json:"revision"`             // counts the operations
	Deployment *operation `json:"deployment,omitempty"` // the last up or rollback
	Command    *operation `json:"command,omitempty"`    // the last stop, start, restart or down

	BaselineItems map[string]Item `json:"baselineItems,omitempty"` // like Project.baseline, by Item.Key
	// OwnVersions has the versions that the deployment has found current or will select, by Item.Key. Any other one
	// has been selected by another command.
	OwnVersions map[string][]int `json:"ownVersions,omitempty"`
	// Fingerprints has the services in the baseline and those that the deployment will change, as the project has last
	// left them. A different one means that another command has changed the service.
	Fingerprints map[string]string `json:"fingerprints,omitempty"`
	// Served has the image with which each service has last served from its volumes.
	Served map[string]image `json:"served,omitempty"`
	// Manual has the jobs that run on request. Their definitions look like those of one-time jobs.
	Manual map[string]bool `json:"manual,omitempty"`
}

// Caller is the principal with whose permissions an operation acts.
type Caller struct {
	Principal string `json:"principal,omitempty"`
	IsUser    bool   `json:"isUser,omitempty"` // it was a user of the cluster, and must remain one
}

// Release describes one numbered version of a project.
type Release struct {
	Number     int       `json:"number"`
	Author     string    `json:"author,omitempty"`
	Time       time.Time `json:"time"`
	Message    string    `json:"message,omitempty"`
	RollbackTo int       `json:"rollbackTo,omitempty"` // the release that it restores
	Adopted    bool      `json:"adopted,omitempty"`    // it records what was deployed without a release
	Changes    []string  `json:"changes,omitempty"`    // the names of the services and jobs that it changes
	State      State     `json:"state"`
	Failure    *Failure  `json:"failure,omitempty"`
}

type release struct {
	Release
	Members map[string]member `json:"members,omitempty"` // by ID, as of its success or failure
	// Irreversible tells why a service cannot return to an earlier release, by ID.
	Irreversible map[string]string `json:"irreversible,omitempty"`
}

// New returns a project without a history.
func New(name string) *Project {
	p := &Project{Name: name, baseline: map[string]member{}, writes: map[string][]byte{}}
	p.state.allocateMaps()
	return p
}

func (s *state) allocateMaps() {
	s.BaselineItems = orEmpty(s.BaselineItems)
	s.OwnVersions = orEmpty(s.OwnVersions)
	s.Fingerprints = orEmpty(s.Fingerprints)
	s.Served = orEmpty(s.Served)
	s.Manual = orEmpty(s.Manual)
}

func orEmpty[V any](m map[string]V) map[string]V {
	if m == nil {
		return map[string]V{}
	}
	return m
}

// IsStored reports whether the project has a record.
func (p *Project) IsStored() bool { return p.state.Revision > 0 }

// NeedsAdvance reports whether Advance has work to do, now or later.
func (p *Project) NeedsAdvance() bool {
	return p.state.Deployment.isActive() || p.state.Command.isActive() || (p.IsStored() && len(p.releases) == 0)
}

// Adopt records the deployed services and jobs of a project without a history as its first release, and reports whether
// it did. It changes none of them. Each operation begins with it.
func (p *Project) Adopt(now time.Time, c Cluster) bool {
	if len(p.releases) > 0 || p.state.Command.isActive() || len(c.members(p.Name)) == 0 {
		return false
	}
	first := Release{Number: 1, Time: now, Adopted: true, State: Succeeded}
	p.addRelease(&release{Release: first, Members: p.snapshotAll(c)})
	return true
}

func (p *Project) latestRelease() *release {
	if len(p.releases) == 0 {
		return nil
	}
	return p.releases[len(p.releases)-1]
}

func (p *Project) nextReleaseNumber() int {
	if r := p.latestRelease(); r != nil {
		return r.Number + 1
	}
	return 1
}

func (p *Project) findRelease(number int) *release {
	for _, r := range p.releases {
		if r.Number == number {
			return r
		}
	}
	return nil
}

// lastSuccess returns the newest release below a number that has succeeded, or nil.
func (p *Project) lastSuccess(before int) *release {
	for _, r := range slices.Backward(p.releases) {
		if r.Number < before && r.State == Succeeded {
			return r
		}
	}
	return nil
}

func (p *Project) addRelease(r *release) {
	p.releases = append(p.releases, r)
	p.write(releaseKey(r.Number), r)
	if len(p.releases) <= KeptReleases {
		return
	}

	oldest := 0
	if p.releases[0] == p.lastSuccess(r.Number) {
		oldest = 1
	}
	p.write(releaseKey(p.releases[oldest].Number), nil)
	p.releases = slices.Delete(p.releases, oldest, oldest+1)
}

// recordBaseline must precede each change that an undo may have to reverse.
func (p *Project) recordBaseline(c Cluster, id string) {
	if _, recorded := p.baseline[id]; !recorded && !p.isOneTime(c, id) {
		p.setBaseline(id, p.lastGoodState(c, id))
	}
}

func (p *Project) setBaseline(id string, m member) {
	p.baseline[id] = m
	p.write(baselineKeys+id, m)
}

// lastGoodState returns the state of a member that no step has changed yet. If a user has restarted it during the
// release, it has got the new versions of its items, which are not part of that state.
func (p *Project) lastGoodState(c Cluster, id string) member {
	return p.withItemsAfterUndo(c, p.snapshot(c, id), c.isCurrent)
}

// applyToBaseline repeats a command's step in the baseline, so that an undo restores a stopped service without starting
// it. sv is nil unless the step is for a service that exists.
func (p *Project) applyToBaseline(s *step, sv *Service) {
	m := p.baseline[s.ID]
	switch {
	case s.changesDefinition() && s.Mode != suspend:
		p.dropBaseline(s.ID)
	case m.App == nil || sv == nil || isRetired(m.App.Labels):
		return
	case s.Verb == stop:
		m.App = Suspended(m.App, sv.FileAgents)
		p.setBaseline(s.ID, m)
	case s.Verb == start:
		m.App = Resumed(m.App)
		p.setBaseline(s.ID, m)
	}
}

func (p *Project) dropBaseline(id string) {
	if _, recorded := p.baseline[id]; recorded {
		delete(p.baseline, id)
		p.write(baselineKeys+id, nil)
	}
	delete(p.state.Fingerprints, id)
	p.stateChanged = true
}

// clearBaseline makes the present state the last good one.
func (p *Project) clearBaseline() {
	for id := range p.baseline {
		p.dropBaseline(id)
	}
	clear(p.state.BaselineItems)
	clear(p.state.OwnVersions)
	clear(p.state.Fingerprints)
	p.stateChanged = true
}

// isOneTime reports whether a job runs once for each of its definitions. No undo or rollback touches such a job.
func (p *Project) isOneTime(c Cluster, id string) bool {
	j := c.Jobs[id]
	return !isService(id) && !p.state.Manual[id] && (j == nil || len(j.Schedules) == 0)
}

// wasChangedByOthers reports whether a service is no longer as the project has left it.
func (p *Project) wasChangedByOthers(c Cluster, id string) bool {
	expected := p.state.Fingerprints[id]
	return expected != changing && expected != c.fingerprint(id)
}

// recordServed notes the images that have served from volumes.
func (p *Project) recordServed(c Cluster) {
	maps.DeleteFunc(p.state.Served, func(id string, _ image) bool { return c.Services[id] == nil })
	for id, sv := range c.Services {
		if !sv.Served || sv.App.Labels[composelabel.Project] != p.Name || len(writableVolumes(sv.App)) == 0 {
			continue
		}
		if current := (member{App: sv.App, Images: sv.Images}).image(); p.state.Served[id] != current {
			p.state.Served[id] = current
			p.stateChanged = true
		}
	}
}

// deleteHistory deletes all releases.
func (p *Project) deleteHistory() {
	for _, r := range p.releases {
		p.write(releaseKey(r.Number), nil)
	}
	p.releases = nil
	p.clearBaseline()
	clear(p.state.Manual)
	p.state.Deployment = nil
	p.write(deploymentStepsKey, nil)
}

// deleteIfUnused deletes the record of a project without releases, once nobody can be waiting for its last operation.
func (p *Project) deleteIfUnused(now time.Time) {
	if len(p.releases) > 0 || !p.IsStored() {
		return
	}
	for _, op := range []*operation{p.state.Deployment, p.state.Command} {
		if op.isActive() || (op != nil && now.Sub(op.Ended) < removalDelay) {
			return
		}
	}
	p.deleteRecord()
}

// DeleteIfEmpty deletes the record of an idle project whose services and jobs have all been deleted by other commands.
// It reports whether it did.
func (p *Project) DeleteIfEmpty(c Cluster) bool {
	if len(c.owned(p.Name)) > 0 || p.state.Deployment.isActive() || p.state.Command.isActive() {
		return false
	}
	p.deleteRecord()
	return true
}

func (p *Project) deleteRecord() {
	p.deleteHistory()
	p.state = state{}
	p.state.allocateMaps()
	p.stateChanged = false
	p.write(stateKey, nil)
	p.write(commandStepsKey, nil)
}
