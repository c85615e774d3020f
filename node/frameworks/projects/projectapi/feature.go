package projectapi

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"muster/node/feature"
	"muster/node/frameworks/jobs/metronome"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services/marathon"
	"muster/node/problems"
	"muster/node/secrets/catalog"
	"muster/offers/acl"
)

// Config connects the projects to their node. All fields are required.
type Config struct {
	Services *marathon.Runner
	Jobs     metronome.Scheduler
	Marathon *marathon.API
	// Routes returns those of the services, jobs, secrets and configs.
	Routes func() []feature.Route
	Lookup catalog.Lookup
	ACLs   *acl.Rules
	// CheckLimits returns an error if a deployer may not add a number of bytes to a group.
	CheckLimits func(group string, growth int, exists bool) error
	Log         *slog.Logger
}

// Feature deploys projects while its node leads.
type Feature struct {
	cfg    Config
	mux    func() *feature.Mux // of Config.Routes
	leader atomic.Pointer[leader]
}

// New returns a Feature. It starts nothing.
func New(cfg Config) *Feature {
	return &Feature{cfg: cfg, mux: sync.OnceValue(func() *feature.Mux { return newMux(cfg.Routes()) })}
}

// Lead loads the projects, and continues their operations until the term ends.
func (f *Feature) Lead(term *feature.Term) { f.leader.Store(newLeader(f, term)) }

func (f *Feature) currentLeader() (*leader, error) {
	if l := f.leader.Load(); l != nil && !l.term.Ended() {
		return l, nil
	}
	return nil, feature.ErrNotLeading
}

// Retained returns what the releases of all projects need. It never waits for a project.
func (f *Feature) Retained() (all projects.Retained) {
	for _, v := range f.views() {
		all.Items = append(all.Items, v.retained.Items...)
		all.Images = append(all.Images, v.retained.Images...)
		all.Pins = append(all.Pins, v.retained.Pins...)
	}
	return all
}

// KeptVersions returns the versions of a secret or config that releases need. It never waits for a project.
func (f *Feature) KeptVersions(item catalog.Item) (versions []int) {
	for _, v := range f.views() {
		for _, kept := range v.retained.Items {
			if kept.Kind == item.Kind && kept.Name == item.Name && !slices.Contains(versions, kept.Version) {
				versions = append(versions, kept.Version)
			}
		}
	}
	return versions
}

func (f *Feature) views() []*view {
	if l := f.leader.Load(); l != nil {
		return l.views()
	}
	return nil
}

// Observe adds the projects that are not wholly at one release to a snapshot.
func (f *Feature) Observe(ctx context.Context, s *problems.Snapshot) error {
	l, err := f.currentLeader()
	if err != nil {
		return err
	}

	var found []problems.Project
	for _, v := range l.views() {
		st := v.status
		if st.Problem == "" && !st.AwaitsUpdate {
			continue
		}
		isInProgress := st.Deployment != nil && st.Deployment.State == projects.Running
		if !st.IsBusy() && v.loadError == nil { // a busy project is locked most of the time
			isDeleted, err := l.deleteIfEmpty(ctx, st.Name)
			if err != nil {
				f.cfg.Log.Warn("failed to check whether project is empty", "project", st.Name, "err", err)
			}
			if isDeleted {
				continue
			}
		}
		found = append(found, problems.Project{
			Name: st.Name, Group: projects.Group(st.Name), Cause: st.Problem,
			InProgress: isInProgress, AwaitsUpdate: st.AwaitsUpdate,
		})
	}
	s.Projects = found
	return nil
}
