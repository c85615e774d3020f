package simulation

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/jobs"
	"muster/node/frameworks/jobs/metronome"
	"muster/node/frameworks/services/marathon"
	"muster/node/problems"
	"muster/offers/tenant"
)

const (
	evaluationInterval = 30 * time.Second // as on a leader without readers
	// A wait must be reported within slowReport, or within promptReport if the definition can never run.
	promptReport = 2 * time.Minute
	slowReport   = 12 * time.Minute
)

// A wait is unfinished work, with the problem that must name it.
type wait struct {
	subjects []string        // the problem is about one of these
	group    string          // whose users must see it
	kinds    []problems.Kind // it has one of these
	cause    string          // a part of its cause; set if the work can never run
}

var (
	serviceKinds = []problems.Kind{
		problems.ServiceDown, problems.ServiceDegraded, problems.ServiceCrashLooping, problems.ServiceStalled,
		problems.ServiceMatchesNoNode, problems.ServiceQuarantined,
	}
	jobKinds = []problems.Kind{problems.JobUnplaceable, problems.JobWaiting, problems.JobSkipped, problems.JobFailing}
)

// checkWaits applies the real rules until all work that is unfinished now has finished, or is named by a problem.
func (w *world) checkWaits() {
	var tracker problems.Tracker
	open := w.unfinishedWork()
	for start := w.now; len(open) > 0; {
		w.promoteAll()
		w.advance(evaluationInterval)
		snapshot := w.observe()
		found := tracker.Update(snapshot)
		current := w.unfinishedWork()

		for _, name := range slices.Sorted(maps.Keys(open)) {
			work, unfinished := current[name]
			visible := problems.Filter{Group: work.group}.Select(snapshot, found).Problems
			waited := w.now.Sub(start)
			if !unfinished || slices.ContainsFunc(visible, work.isNamedBy) {
				delete(open, name)
			} else if waited > slowReport || (work.cause != "" && waited > promptReport) {
				w.fail("unreported", "%s is unfinished, but no problem says so\nwant the cause %q in %+v", name, work.cause, found)
			}
		}
	}
}

func (work wait) isNamedBy(p problems.Problem) bool {
	prefix, truncated := strings.CutSuffix(p.Subject.Name, "...")
	isSubject := func(id string) bool { return id == p.Subject.Name || (truncated && strings.HasPrefix(id, prefix)) }
	return slices.ContainsFunc(work.subjects, isSubject) && slices.Contains(work.kinds, p.Kind) &&
		p.Cause != "" && strings.Contains(p.Cause, work.cause) && p.Remedy != ""
}

// observe reads the schedulers with the leader's own sources.
func (w *world) observe() *problems.Snapshot {
	s := &problems.Snapshot{Time: w.wallClock()}
	s.Services = marathon.NewObservation(w.scheduler(), s.Time).Services(w.Unoffered(), false)
	s.Jobs = metronome.ObservedJobs(w.jobScheduler().LastResults())

	health := problems.Scheduler{Name: "services"}
	for _, p := range w.scheduler().Problems() {
		health.Quarantined = append(health.Quarantined, problems.Quarantine{ID: p.ID, Reason: p.Reason})
	}
	s.Schedulers = []problems.Scheduler{health}
	return s
}

// unfinishedWork compares the nodes' processes with the definitions. It returns the waits by their descriptions.
func (w *world) unfinishedWork() map[string]wait {
	all := map[string]wait{}
	for _, d := range w.scheduler().Deployments() {
		all[fmt.Sprint("the deployment of ", d.Apps())] = wait{subjects: d.Apps(), kinds: serviceKinds}
	}

	for _, id := range w.serviceIDs {
		st, _, exists := w.scheduler().Service(w.wallClock(), id)
		if !exists || len(st.Exited) > 0 || slices.Contains(st.App.Pools, temporaryPool) || w.compareInstances(id) == "" {
			continue
		}
		work := wait{subjects: []string{id}, group: w.Directory().Owner(id), kinds: serviceKinds}
		if st.Waiting > 0 {
			work.cause = w.lastingCause(id, st.App.CPUs, st.App.Mem)
		}
		all["service "+id] = work
	}

	for _, v := range w.jobScheduler().Jobs() {
		if len(v.Runs) == 0 {
			continue
		}
		run, path := v.Runs[0], tenant.PathOfJob(v.ID)
		work := wait{subjects: []string{v.ID}, group: w.Directory().Owner(path), kinds: jobKinds}
		if run.Definition == nil && len(run.Tasks) == 0 && len(v.Runs) == 1 {
			work.cause = w.lastingCause(path, v.Run.CPUs, v.Run.Mem)
		}
		if len(w.processesOf(v.ID)) == 0 || w.blocksSchedule(v) {
			all["run "+run.ID+" of "+v.ID] = work
		}
	}
	return all
}

// blocksSchedule reports whether an active run of a job keeps another from starting within a minute.
func (w *world) blocksSchedule(v jobs.View) bool {
	return len(v.Schedules) > 0 && v.Schedules[0].Concurrency == jobs.Forbid && v.Schedules[0].Cron == "* * * * *" &&
		!v.Next[0].IsZero() && v.Next[0].Sub(w.wallClock()) <= time.Minute
}

// lastingCause returns a part of the message for one of the impossible sizes in waitSizes, or "".
func (w *world) lastingCause(path string, cpus, mem float64) string {
	switch {
	case !w.scenario.has("waits"):
		return ""
	case cpus > 64:
		return "in total, but 100 are needed"
	case w.quota != nil && tenant.Contains(tenantGroup, path) && mem > w.quota["mem"]:
		return "the quota of group " + tenantGroup
	}
	return ""
}

// checkObstacles checks that no fault makes a scheduler give up on a service that the cluster has room for.
func (w *world) checkObstacles() {
	hasAllNodes := !slices.ContainsFunc(w.nodes, func(n *node) bool { return !w.master.MayReregister(n.id) })
	movesNodes := slices.ContainsFunc(w.scenario.steps, func(s step) bool { return s.op == "pool" })
	if !hasAllNodes || movesNodes || w.quota != nil {
		return
	}
	for s := range w.scheduler().Summaries(w.wallClock()) {
		_, isExplained := w.suggestedMove(s.App.ID, s.Obstacle)
		if s.Obstacle != nil && placeable(s.App) && !isExplained {
			w.fail("false-obstacle", "%s can run, but has the obstacle %v", s.App.ID, s.Obstacle)
		}
	}
}

// waitSizes fit anywhere, only on an idle node, on no node, and in no quota.
var waitSizes = option{`"cpus":0.1,"mem":32`, `"cpus":60,"mem":32`, `"cpus":100,"mem":32`, `"cpus":0.1,"mem":256`}

var waitMoves = []move{
	{6, (*generator).defineWaitingService},
	{6, (*generator).startWaitingJob},
	template(3, "restart $service"),
	template(2, "scale $service $count"),
	template(1, "rollback $service"),
	template(1, "stop-job $job"),
}

func (g *generator) defineWaitingService() {
	id := pick(g, "/web", "/shop/api")
	b := body{"id": raw("%q", id), "cmd": raw(`"serve"`)}
	b.merge(pick(g, waitSizes...))
	b.merge(pick(g, `"instances":1`, `"instances":3`, `"mode":"global"`))
	if g.oneIn(3) {
		b.merge(waitSizes[0])
		b.merge(pick(g, `"constraints":[["rack","IS","none"]]`, `"constraints":[["rack","UNIQUE"]]`,
			`"requirePorts":true,"portDefinitions":[{"port":31001}]`))
	}
	g.services = append(g.services, id)
	g.add("run", b)
}

func (g *generator) startWaitingJob() {
	id := pick(g, "report", "shop.backup")
	run := body{"cmd": raw(`"work"`), "env": raw(`{"DOES":%q}`, pick(g, "succeed:5s", ""))}
	run.merge(pick(g, waitSizes...))
	if g.oneIn(4) {
		run.merge(`"count":4,"startTogether":true`)
	}

	b := object{"id": id, "run": run}
	if g.oneIn(2) {
		b["schedules"] = raw(`[{"id":"s","cron":"* * * * *","concurrencyPolicy":"FORBID"}]`)
	}
	g.jobs = append(g.jobs, id)
	g.add("job", b)
	g.expand("start-job " + id)
}

func TestWaitHistories(t *testing.T) { playHistories(t, *histories/10, generateWaits) }

// generateWaits returns a history whose work mostly cannot finish, often on a cluster that is full.
func generateWaits(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 11))}
	if g.oneIn(2) {
		g.add("run", object{"id": "/large", "cmd": "serve", "cpus": pick(g, 32, 64), "mem": 32, "instances": 3})
	}
	g.expand("quota $quota; wait 3s")

	g.defineWaitingService()
	g.startWaitingJob()
	g.addMoves(slices.Clone(waitMoves))
	return scenario{seed: seed, settings: []string{"tenant", "waits"}, steps: g.steps}
}
