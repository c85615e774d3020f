package simulation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/projects/projectapi"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/node/secrets/catalog"
	"muster/offers/registry"
)

// The intervals are longer than those of projectapi, because observations take most of a history's time.
const (
	projectHop          = 10 * time.Millisecond // from a scheduler's commit until the project continues
	projectPause        = 300 * time.Millisecond
	projectBusyInterval = 2 * time.Second
	projectIdleInterval = 20 * time.Second
)

// A projectLeader drives the project during one term, as projectapi's leader does. Each function that waits for a
// scheduler takes a continuation, which an election drops.
//
// The project gets the master's time, because the daemon measures its periods with the monotonic clock.
type projectLeader struct {
	w       *world
	project *projects.Project
	status  *projects.Status // as of the last commit
	config  storedConfig

	requests []projectRequest
	busy     bool // stands for the project's mutex
	woken    bool // a scheduler has committed something since the last observation
	timer    uint64
	lastWork time.Time
}

// A projectRequest starts an operation, and then calls done.
type projectRequest func(c projects.Cluster, done func(error))

// A projectElection is a pending step elect-in-project.
type projectElection struct {
	points int           // countdown of the points before and after a commit, and after an action
	delay  time.Duration // until the next leader's first observation
}

var projectViews = marathon.New(nil, marathon.Config{})

// leadProject loads the project and its config from the replicated state.
func (w *world) leadProject() {
	p, err := projects.Load(projectName, w.registry.Entries(projects.Store))
	if err != nil {
		w.fail("reload", "%v", err)
	}
	l := &projectLeader{w: w, project: p, status: p.Status(w.now), lastWork: w.now}
	if text := w.registry.Entry(configStore, configName); text != nil {
		mustDecode(string(text), &l.config)
	}
	w.project = l
	l.wake()
}

func (l *projectLeader) wake() {
	if !l.woken && l.project.NeedsAdvance() {
		l.woken = true
		l.schedule(projectPause)
	}
}

func (l *projectLeader) schedule(d time.Duration) {
	timer := l.w.nextSerial()
	l.timer = timer
	l.w.inTerm(d, func() {
		if l.timer == timer {
			l.resume()
		}
	})
}

func (l *projectLeader) isIdle() bool { return !l.busy && len(l.requests) == 0 }

// resume serves the next request, or else advances the project.
func (l *projectLeader) resume() {
	switch {
	case l.busy:
		return
	case len(l.requests) > 0:
		request := l.requests[0]
		l.requests = l.requests[1:]
		l.observe(func(c projects.Cluster) { request(c, l.finishRequest) })
	case l.project.NeedsAdvance():
		l.observe(l.advance)
	}
}

func (l *projectLeader) unlock(hasWorked bool) {
	l.busy = false
	if hasWorked {
		l.lastWork = l.w.now
	}
	switch {
	case hasWorked || len(l.requests) > 0:
		l.resume()
	case l.woken:
		l.schedule(projectPause)
	case l.w.now.Sub(l.lastWork) < time.Minute:
		l.schedule(projectBusyInterval)
	default:
		l.schedule(projectIdleInterval)
	}
}

// call runs do in a scheduler's next batch, and continues once that batch has been stored.
func (l *projectLeader) call(f *framework, do func(*batch) error, then func(error)) {
	f.enqueue(func(b *batch) {
		err := do(b)
		b.stored = append(b.stored, func() { l.w.inTerm(projectHop, func() { then(err) }) })
	})
}

func (l *projectLeader) observe(then func(projects.Cluster)) {
	w, o := l.w, projectapi.NewObservation(projectName, l.project.Affected())
	l.busy = true
	l.woken = false
	readServices := func(b *batch) error {
		o.ReadServices(w.scheduler(), b.now)
		return nil
	}
	readJobs := func(*batch) error {
		o.ReadJobs(w.jobScheduler())
		return nil
	}
	l.call(w.services, readServices, func(error) {
		l.call(w.jobs, readJobs, func(error) { then(o.Cluster(context.Background(), projectViews, w.LookupSecret)) })
	})
}

func (l *projectLeader) advance(c projects.Cluster) {
	due := l.project.Advance(l.w.now, c)
	if !l.commit() {
		return
	}
	if len(due) == 0 {
		l.unlock(false)
		return
	}
	l.execute(due, 0)
}

func (l *projectLeader) finishRequest(err error) {
	l.w.checkRejection(err)
	if err != nil || l.commit() {
		l.unlock(true)
	}
}

// commit stores the project's changes. It returns false if the term has ended.
func (l *projectLeader) commit() bool {
	writes := l.project.TakeWrites()
	if len(writes) > 0 && l.dies() {
		return false
	}
	var entries []*registry.Entry
	for _, key := range slices.Sorted(maps.Keys(writes)) {
		entries = append(entries, &registry.Entry{Store: new(projects.Store), Key: &key, Value: writes[key]})
	}
	l.w.writeEntries(projects.Store, entries...)
	l.status = l.project.Status(l.w.now)
	if op := l.status.Deployment; op != nil && len(writes) > 0 {
		l.w.logf("project: %s of release %d is %s; failure: %v; problem: %s",
			op.Kind, op.Release, op.State, op.Failure, l.status.Problem)
	}
	return len(writes) == 0 || !l.dies()
}

func (w *world) writeEntries(store string, entries ...*registry.Entry) {
	(&framework{w: w, store: store}).write(entries...)
}

// dies elects another leader if the scenario has requested that for this point.
func (l *projectLeader) dies() bool {
	w := l.w
	w.projectElection.points--
	if w.projectElection.points != 0 {
		return false
	}
	w.elect()
	next := w.project
	next.busy = true
	w.inTerm(w.projectElection.delay, func() { next.unlock(true) })
	return true
}

// execute continues with an action of the first work. Finish and Reject are stored only with the next decisions.
func (l *projectLeader) execute(due []projects.Work, action int) {
	switch {
	case len(due) == 0:
		l.unlock(true)
	case action == len(due[0].Actions):
		l.project.Finish(due[0], nil)
		l.execute(due[1:], 0)
	default:
		l.perform(due[0].Actions[action], func(err error) {
			if l.dies() {
				return
			}
			if err == nil {
				l.execute(due, action+1)
				return
			}
			l.w.checkRejection(err)
			l.project.Reject(due[0], err.Error())
			l.unlock(true)
		})
	}
}

// perform does what the handler of an action's request does.
func (l *projectLeader) perform(action projects.Action, then func(error)) {
	w := l.w
	if w.trace != nil {
		w.logf("project: %T %s", action, must(json.Marshal(action)))
	}
	switch a := action.(type) {
	case projects.UseItem:
		l.useConfig(a, then)
	case projects.CreateJob, projects.ReplaceJob, projects.DeleteJob, projects.StartRun, projects.StopRun:
		l.call(w.jobs, func(b *batch) error { return w.performOnJobs(b, action) }, then)
	default:
		l.call(w.services, func(b *batch) error {
			defer w.recordDefinitions()
			return w.performOnServices(b.now, action)
		}, then)
	}
}

func (w *world) performOnServices(now time.Time, action projects.Action) (err error) {
	s := w.scheduler()
	switch a := action.(type) {
	case projects.PutServices:
		var u services.Update
		u, err = updateFor(a)
		if err == nil {
			_, err = w.apply(now, u)
		}

	case projects.DeleteService:
		if s.App(a.ID) != nil {
			_, err = w.apply(now, services.Update{Services: services.Change{a.ID: nil}, Force: true})
		}

	case projects.RollService:
		if s.App(a.ID) == nil {
			return definition.ErrUnknown
		}
		restart := services.Change{a.ID: services.WithRestart(s.App(a.ID))}
		_, err = w.apply(now, services.Update{Services: restart, Force: true})

	case projects.KillTasks:
		status, _, _ := s.Service(now, a.ID)
		for _, i := range status.Instances {
			err = errors.Join(err, w.kill(now, i.ID(), false, false))
		}

	case projects.StartMissing:
		if a.Exited {
			s.StartExited(now, a.ID)
		}
		s.ResetBackoff(now, a.ID)

	default:
		panic(fmt.Sprintf("unknown action %T", action))
	}
	return err
}

func updateFor(put projects.PutServices) (services.Update, error) {
	if put.Stored {
		return projectapi.StoredUpdate(put)
	}
	u := services.Update{Services: services.Change{}, Force: true, Pull: put.Pull}
	for _, text := range put.Definitions {
		a, err := parseService(text)
		if err != nil {
			return u, err
		}
		u.Services[a.ID] = a
	}
	return u, nil
}

func (w *world) performOnJobs(b *batch, action projects.Action) error {
	s := w.jobScheduler()
	switch a := action.(type) {
	case projects.CreateJob:
		job, schedules, err := w.parseJob(a.Definition)
		if err != nil {
			return err
		}
		return s.Create(b.now, job, schedules...)

	case projects.ReplaceJob:
		job, schedules, err := w.parseJob(a.Definition)
		if err != nil {
			return err
		}
		return s.Replace(b.now, job, schedules)

	case projects.DeleteJob:
		_, err := s.Delete(b.now, a.ID, true)
		return unlessMissing(err)

	case projects.StopRun:
		return unlessMissing(s.Stop(b.now, a.ID, a.Run))

	case projects.StartRun:
		r, err := s.Start(b.now, a.ID, nil)
		if err == nil {
			w.runs[r.ID] = &runModel{job: r.Job, manual: true}
			b.stored = append(b.stored, func() { w.checkMigrationRun(r.ID) })
		}
		return err
	}
	panic(fmt.Sprintf("unknown action %T", action))
}

func unlessMissing(err error) error {
	if errors.Is(err, jobs.ErrUnknown) {
		return nil
	}
	return err
}

// configStore holds the project's config, in place of package secrets. No version expires.
const configStore = "configs"

type storedConfig struct {
	Item     catalog.Item
	Contents []int // by version, from 1
}

func (l *projectLeader) storeConfig() {
	text := must(json.Marshal(l.config))
	l.w.writeEntries(configStore, &registry.Entry{Store: new(configStore), Key: new(configName), Value: text})
}

// stageConfig returns the version that has a content, as the CLI does. Only the first version becomes current.
func (l *projectLeader) stageConfig(content int) int {
	item, contents := &l.config.Item, l.config.Contents
	for _, version := range []int{item.Current, len(contents)} {
		if version > 0 && contents[version-1] == content {
			return version
		}
	}

	if len(contents) == 0 {
		*item = catalog.Item{Kind: catalog.Config, Name: configName, Scope: catalog.DefaultScope(configName)}
		item.Current = 1
	}
	l.config.Contents = append(contents, content)
	version := catalog.Version{Number: len(l.config.Contents), Created: l.w.now}
	item.Versions = append(item.Versions, version)
	l.storeConfig()
	return version.Number
}

func (l *projectLeader) useConfig(use projects.UseItem, then func(error)) {
	if item := &l.config.Item; item.Current != use.Item.Version || use.Restart {
		item.Current = use.Item.Version
		item.Deferred = !use.Restart
	}
	l.storeConfig()
	if l.dies() {
		return
	}
	l.call(l.w.services, func(b *batch) error {
		l.w.scheduler().RollSecrets(b.now)
		l.w.recordDefinitions()
		return nil
	}, then)
}

func (l *projectLeader) request(r projectRequest) {
	l.requests = append(l.requests, r)
	l.resume()
}

// deploy has the services scheduler check a proposal, and starts it.
func (l *projectLeader) deploy(c projects.Cluster, pr *projects.Proposal, done func(error)) {
	redefined := map[string]bool{}
	dryRun := func(b *batch) error {
		s := l.w.scheduler()
		var assumed []catalog.Reference
		for _, item := range pr.Items {
			assumed = append(assumed, catalog.Reference{Kind: item.Kind, Name: item.Name})
		}
		defer s.AssumeSecrets(assumed...)()

		u, err := updateFor(pr.Services)
		if err != nil {
			return err
		}
		planned, err := s.Preview(b.now, u)
		for id, after := range planned {
			redefined[id] = s.App(id) == nil || !s.App(id).Equal(after)
		}
		return err
	}
	l.call(l.w.services, dryRun, func(err error) {
		if err == nil {
			_, err = l.project.Deploy(l.w.now, c, projects.Request{}, pr, redefined)
		}
		done(err)
	})
}

func (w *world) composeUp(st step) {
	l, m := w.project, &manifest{}
	mustDecode(cmp.Or(st.body, "{}"), m)
	sub := m.submission(l.stageConfig(m.Config))
	sub.Message = w.newReleaseMessage()
	l.request(func(c projects.Cluster, done func(error)) {
		pr, err := l.project.Prepare(c, sub)
		if err != nil {
			done(err)
			return
		}
		l.deploy(c, pr, func(err error) {
			if err == nil {
				w.recordSubmission(sub.Message, m)
			}
			done(err)
		})
	})
}

func (w *world) composeRollback(st step) {
	l := w.project
	request := projects.RollbackRequest{
		Release: st.number(0), Force: st.op == "compose-force-rollback", Message: w.newReleaseMessage(),
	}
	l.request(func(c projects.Cluster, done func(error)) {
		pr, err := l.project.PrepareRollback(c, request)
		if err != nil {
			done(err)
			return
		}
		earlier := l.status
		l.deploy(c, pr, func(err error) {
			if err == nil {
				w.recordRollback(request, earlier)
			}
			done(err)
		})
	})
}

// newReleaseMessage returns a text by which the model recognizes a release. A restored snapshot reuses the numbers.
func (w *world) newReleaseMessage() string { return strconv.FormatUint(w.nextSerial(), 10) }

func (w *world) composeCancel(step) {
	l := w.project
	l.request(func(c projects.Cluster, done func(error)) {
		_, err := l.project.Cancel(c, projects.Caller{})
		done(err)
	})
}

func (w *world) composeCommand(st step) {
	var cmd projects.Command
	if st.args[1] != "all" {
		cmd.Services = st.args[1:]
	}
	w.executeCommand(projects.OperationKind(st.args[0]), cmd)
}

func (w *world) executeCommand(kind projects.OperationKind, cmd projects.Command) {
	l := w.project
	l.request(func(c projects.Cluster, done func(error)) {
		ids, err := l.project.Select(c, kind, cmd)
		if err == nil && len(ids) == 0 && !l.project.IsStored() {
			err = definition.ErrUnknown
		}
		if err == nil {
			_, err = l.project.Execute(w.now, c, projects.Caller{}, kind, cmd, ids)
		}
		if err == nil {
			w.recordCommand(kind, ids)
		}
		done(err)
	})
}

func (w *world) electInProject(st step) {
	w.projectElection = projectElection{points: st.number(0) + 1, delay: st.duration(1)}
}
