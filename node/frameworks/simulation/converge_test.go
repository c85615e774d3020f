package simulation

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/runner/driver"
	"muster/node/frameworks/services"
	"muster/offers/mesos"
)

// convergenceLimit is how long the simulation waits for convergence. It covers several rounds of the longest backoff
// and of periodic reconciliation.
const convergenceLimit = 45 * time.Minute

// finish stops injecting faults and checks that every runnable service and job converges, even if other definitions
// cannot run. It then deletes all definitions and checks that nothing is left behind.
func (w *world) finish() {
	w.checkObstacles()
	w.logf("> faults stop")
	w.healedAt, w.startDelay, w.failNext = w.now, 0, ""
	for _, f := range w.frameworks {
		f.stall, f.electAt, f.breakAt, f.loseAt = 0, "", 0, 0
	}
	w.projectElection = projectElection{}
	w.finishUpgrade()
	w.liftRestrictions()
	for _, n := range w.nodes {
		n.heal()
		n.assignPool("default")
	}
	if w.oracle != nil {
		w.finishData()
		return
	}
	for _, id := range w.serviceIDs {
		for _, p := range w.processesOf(id) {
			sick := p.state == mesos.TaskState_TASK_RUNNING && p.healthy != nil && !*p.healthy
			if sick && p.does != "unhealthy" && p.serial%2 == 0 {
				p.check(true) // half of the unhealthy tasks recover, and the others must be replaced
			}
		}
	}
	faultsStopped := w.nextSerial()
	w.await("drain", w.restoreNodes)
	w.await("converge", w.pendingMove)
	w.wipeStranded()
	if w.scenario.has("waits") { // nothing is certain to fit
		w.checkWaits()
		w.await("cleanup", w.deleteEverything)
		return
	}
	w.probe()
	w.await("converge", func() string {
		w.promoteAll()
		w.wipeUnrestored()
		return cmp.Or(w.pendingRelease(), w.pendingService(), w.pendingJob(faultsStopped))
	})
	w.checkRebalance()
	w.checkQuarantine()
	w.checkWaits()

	w.logf("> everything is deleted")
	w.takeProjectDown()
	w.await("cleanup", w.deleteEverything)
}

// await advances the simulated time until the function pending returns "".
func (w *world) await(invariant string, pending func() string) {
	start := w.now
	for pause := time.Second; ; pause = min(2*pause, 61*time.Second) {
		w.advance(0)
		why := "a scheduler is storing"
		if !w.services.busy && !w.jobs.busy {
			why = pending()
		}
		if why == "" {
			return
		}
		if w.now.Sub(start) > convergenceLimit {
			w.fail(invariant, "%s", why)
		}
		w.advance(pause)
	}
}

// restoreNodes ends maintenance and reactivates nodes. It lets each drain complete.
func (w *world) restoreNodes() (pending string) {
	w.endMaintenance()
	for _, n := range w.nodes {
		if !n.restore() {
			pending = fmt.Sprintf("%s is not back in service; it has %d processes", n.name, len(n.processes))
		}
	}
	return pending
}

func (w *world) wipeStranded() {
	for _, instance := range w.strandedInstances() {
		w.request(func(_ *services.Scheduler, now time.Time) error { return w.kill(now, instance, false, true) })
	}
}

// probe adds a runnable service or job, to check that it is not blocked by definitions that cannot run.
func (w *world) probe() {
	if slices.ContainsFunc(w.serviceIDs, w.mayBeStuck) {
		w.runServices(parseStep(`run {"id":"/probe","cmd":"serve","cpus":0.1,"mem":32,"user":"app"}`))
	}
	stuck := func(v jobs.View) bool { return w.jobModel(v.ID).mayHang || v.Problem != "" }
	if slices.ContainsFunc(w.jobScheduler().Jobs(), stuck) {
		w.defineJob(parseStep(`job {"id":"probe","run":{"cmd":"work","cpus":0.1,"mem":32,"user":"app",` +
			`"env":{"DOES":"succeed:1s"}}}`))
		w.startJob(parseStep("start-job probe"))
	}
}

// mayBeStuck reports whether a service may fail to converge because of its own definition.
func (w *world) mayBeStuck(id string) bool {
	a := w.scheduler().App(id)
	return a != nil && (!placeable(a) || !staysUp(a) ||
		slices.ContainsFunc(w.scheduler().Problems(), func(p driver.Problem) bool { return p.ID == id }))
}

// placeable reports whether the cluster is certain to have capacity for all instances, even during an update.
func placeable(a *definition.App) bool {
	if a.CPUs > 2 || a.GPUs > 0 || a.RequirePorts || a.Revocable || slices.Contains(a.Pools, temporaryPool) {
		return false
	}
	if len(a.AcceptedResourceRoles) > 0 && !slices.Contains(a.AcceptedResourceRoles, "*") {
		return false
	}
	for _, c := range a.Constraints {
		switch text := strings.Join(c, " "); {
		case text == "hostname LIKE n.*" || text == "rack IS r0" || text == "hostname UNLIKE n1":
		case text == "hostname UNIQUE" && a.Instances == 1 && !a.IsResident():
		default:
			return false
		}
	}
	var volumes []*definition.Persistent
	var hostPorts []*int
	if a.Container != nil {
		for _, v := range a.Container.Volumes {
			volumes = append(volumes, v.Persistent)
		}
		for _, m := range a.Container.PortMappings {
			hostPorts = append(hostPorts, m.HostPort)
		}
	}
	if a.Pod != nil {
		for _, v := range a.Pod.Volumes {
			volumes = append(volumes, v.Persistent)
		}
		for _, e := range a.Pod.Endpoints() {
			hostPorts = append(hostPorts, e.HostPort)
		}
	}
	fixedPort := func(p *int) bool { return p != nil && *p != 0 }
	specialDisk := func(p *definition.Persistent) bool { return p != nil && p.Type != "" && p.Type != "root" }
	return !slices.ContainsFunc(hostPorts, fixedPort) && !slices.ContainsFunc(volumes, specialDisk)
}

func staysUp(a *definition.App) bool {
	does := a.Env["DOES"].Value
	return does == "" || does == "linger" || does == "unhealthy" && !services.HasHealthChecks(a)
}

// pendingService returns a description of a service that has failed to converge, or "" if there is none.
func (w *world) pendingService() string {
	var exempt []string
	for _, d := range w.scheduler().Deployments() {
		if !slices.ContainsFunc(d.Apps(), w.mayBeStuck) {
			return fmt.Sprintf("the deployment of %v is at step %d of %v%s",
				d.Apps(), d.Current+1, d.Steps, w.status(d.Apps()))
		}
		exempt = append(exempt, d.Apps()...)
	}
	for _, id := range w.serviceIDs {
		if slices.Contains(exempt, id) || w.mayBeStuck(id) {
			continue
		}
		if why := w.compareInstances(id); why != "" {
			return id + " " + why + w.status([]string{id})
		}
	}
	return ""
}

// compareInstances compares a service's processes with its definition and with what the scheduler reports.
func (w *world) compareInstances(id string) string {
	status, _, exists := w.scheduler().Service(w.wallClock(), id)
	processes, wanted := w.processesOf(id), 0
	if exists {
		wanted = status.App.Instances
	}
	if len(processes) != wanted {
		return fmt.Sprintf("has %d processes, want %d", len(processes), wanted)
	}
	if exists && status.App.IsGlobal() {
		if why := w.compareNodes(status.App, processes); why != "" {
			return why
		}
	}
	var indexes []string
	for _, p := range processes {
		switch {
		case !p.ready():
			return "has a process that is not ready: " + p.id
		case len(status.App.NodeLabels) > 0 && p.env["SHOP"] != w.TrustedLabels(p.node.id)["shop"]:
			return "has a process with an outdated label: " + p.id
		case !w.runsConfiguration(p.attempt, status.App):
			return "has a process with an outdated configuration: " + p.id
		case !slices.ContainsFunc(status.Instances, func(i services.Instance) bool { return i.ID() == p.instance() }):
			return "does not list its process " + p.id
		case !w.serviceModels[id].sparse && must(strconv.Atoi(p.index())) >= wanted:
			return "has volumes, and did not scale down by its highest index: it runs index " + p.index()
		case slices.Contains(indexes, p.index()):
			return "has two processes with index " + p.index()
		}
		indexes = append(indexes, p.index())
	}
	if status.Ready != wanted || len(status.Instances) != wanted {
		return fmt.Sprintf("reports %d of %d instances ready, want %d", status.Ready, len(status.Instances), wanted)
	}
	return ""
}

// status summarizes the scheduler's view of services for a failure message.
func (w *world) status(ids []string) (text string) {
	for _, id := range ids {
		s, _, _ := w.scheduler().Service(w.wallClock(), id)
		text += fmt.Sprintf("; %s: %d ready, %d waiting", id, s.Ready, s.Waiting)
		if len(s.Refusals) > 0 {
			text += " (" + s.Refusals[0].Text + ")"
		}
	}
	return text
}

// alwaysEnds reports whether a job's run is guaranteed to be launched and to finish.
func alwaysEnds(r jobs.Spec) bool {
	does := r.Env["DOES"].Value
	ends := strings.HasPrefix(does, "succeed:") || strings.HasPrefix(does, "fail:") && r.Restart.Policy == jobs.Never
	limited := r.MaxRunTime > 0 || does != "" && r.Restart.ActiveDeadline > 0
	return r.CPUs <= 2 && r.GPUs == 0 && !r.Revocable && r.Placement == nil && (ends || limited)
}

// pendingJob returns a description of a run that has failed to start or finish, or "" if there is none.
func (w *world) pendingJob(faultsStopped uint64) string {
	views := w.jobScheduler().Jobs()
	active := map[string]bool{}
	for _, v := range views {
		for _, r := range v.Runs {
			active[r.ID], active[v.ID] = true, true
			if m := w.runs[r.ID]; !w.jobModel(v.ID).mayHang && (m.created < faultsStopped || m.manual) {
				return fmt.Sprintf("run %s of %s is %s", r.ID, v.ID, r.Status())
			}
		}
	}
	for _, v := range views {
		m := w.jobModel(v.ID)
		if v.ID == "probe" && m.succeeded == 0 {
			return "the probe job has not succeeded"
		}
		for _, p := range w.processesOf(v.ID) {
			if !active[p.run()] && !strings.Contains(p.does, ":") {
				return fmt.Sprintf("task %s outlives its run", p.id)
			}
		}
		for _, r := range v.History.Runs {
			if len(r.Tasks) == 1 && r.Result != jobs.Success && !r.Stopped && !m.hadParallelTasks &&
				w.attempts[r.Tasks[0].ID].finished {
				return fmt.Sprintf("run %s of %s counts as failed although its task has succeeded", r.ID, v.ID)
			}
		}
		unmet := func(d jobs.Dependency) bool {
			p := w.jobModel(d.ID)
			return active[d.ID] || p.succeeded <= max(p.failed, m.lastRun, m.definedAt)
		}
		if len(v.Dependencies) > 0 && !active[v.ID] && !slices.ContainsFunc(v.Dependencies, unmet) {
			return fmt.Sprintf("job %s has not run although all its parents have succeeded", v.ID)
		}
		if why := w.lateSchedule(v); why != "" {
			return why
		}
	}
	return ""
}

// lateSchedule checks that a schedule that fires every minute is due soon. It tolerates a delay of up to three hours
// after the clock was set back, because the schedule then waits instead of repeating runs.
func (w *world) lateSchedule(v jobs.View) string {
	for i, s := range v.Schedules {
		wait := v.Next[i].Sub(w.wallClock())
		if s.Enabled && s.Cron == "* * * * *" && !w.jobModel(v.ID).injected &&
			(wait < -time.Minute || wait > time.Minute+min(w.setBack, 3*time.Hour)) {
			return fmt.Sprintf("job %s runs every minute, but its next run is at %v", v.ID, v.Next[i])
		}
	}
	return ""
}

// deleteEverything deletes the remaining definitions. It returns a description of anything that is left over, or "" if
// nothing is.
func (w *world) deleteEverything() string {
	for _, v := range w.jobScheduler().Jobs() {
		// A job cannot be deleted until all jobs that depend on it have been deleted.
		w.deleteJob(step{args: []string{v.ID}})
	}
	if slices.ContainsFunc(w.serviceIDs, func(id string) bool { return w.scheduler().App(id) != nil }) {
		w.deleteServices(step{args: []string{"/"}})
	}
	if w.services.busy || w.jobs.busy {
		return "a definition cannot be deleted"
	}
	for _, d := range w.scheduler().Deployments() {
		return fmt.Sprintf("the deployment of %v does not end", d.Apps())
	}
	for _, n := range w.nodes {
		for _, p := range n.processes {
			return fmt.Sprintf("%s still has task %s in state %v", n.name, p.id, p.state)
		}
	}
	w.wipeOrphans()
	return w.leakedReservation()
}
