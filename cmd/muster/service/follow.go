package service

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/offers/mesos"
)

const (
	checkInterval  = 340 * time.Millisecond // with statusInterval, at most four requests a second
	statusInterval = time.Second            // between reads of a deployment's services
	reasonDelay    = 3 * time.Second        // delay before printing why a service is waiting
	hintDelay      = 30 * time.Second       // delay before explaining that a failing node holds a deployment
)

// volatileText matches the parts of a message that differ between containers. Ignoring these parts lets the command
// print a recurring message only once.
var volatileText = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f-]{27}|; the next start is delayed.*`)

// follower holds the state of waiting for one deployment.
type follower struct {
	cmd                 *cobra.Command
	nodes               *client.Client
	change              deployed
	last                marathon.Deployment // as it was last listed
	began, lastProgress time.Time
	printed             map[string]string // the last line, by service ID
	canaries            canaryWatch
	hinted              bool
}

// Follow prints the progress of a deployment until it is done. If deleted is set, it waits only for the deletion of
// those services. It does not wait for the ignored services to become ready.
func Follow(c *cobra.Command, nodes *client.Client, id, version string, deleted, ignored []string) error {
	return follow(c, nodes, deployed{DeploymentID: id, Version: version, deleted: deleted, ignored: ignored})
}

func follow(c *cobra.Command, nodes *client.Client, change deployed) error {
	f := &follower{
		cmd: c, nodes: nodes, change: change, began: time.Now(), printed: map[string]string{}, canaries: canaryWatch{},
	}
	wait := cli.Wait{Interval: checkInterval}
	return noteContinues(c, wait.Await(c.Context(), f.check), "the deployment")
}

// noteContinues adds to the error of an interrupted wait that the cluster continues the work.
func noteContinues(c *cobra.Command, err error, work string) error {
	if err != nil && (c.Context().Err() != nil || cli.IsOutage(err)) {
		return fmt.Errorf("%w: %s continues in the background", err, work)
	}
	return err
}

// check reads the deployment once. If done is true, the error is the deployment's result. Otherwise it is a request's.
func (f *follower) check() (done bool, err error) {
	list, err := Deployments(f.cmd, f.nodes, nil)
	if err != nil {
		return false, err
	}
	at := slices.IndexFunc(list, func(d marathon.Deployment) bool { return d.ID == f.change.DeploymentID })
	if at < 0 {
		if at, err = f.findSuccessor(list); err != nil {
			return false, err
		}
	}
	if at >= 0 {
		f.last, f.change.DeploymentID = list[at], list[at].ID
	}
	shared := f.omitOtherServices(at < 0)
	switch {
	case f.last.UndoError != "":
		return true, fmt.Errorf("the deployment timed out, but continues because it cannot be rolled back: %s",
			f.last.UndoError)
	case at < 0, f.change.deleted != nil && !stillDeletes(f.last):
		return f.finish()
	case time.Since(f.lastProgress) < statusInterval:
		return false, nil
	}
	apps, err := f.reportProgress()
	if err != nil || f.change.deleted != nil {
		return false, err
	}
	if waitsOnlyFor(f.last, apps, f.change.ignored) {
		return true, f.outcome(apps)
	}
	if a := apps[f.change.only]; shared && a != nil && a.CanaryStatus == nil && rolledOut(a) && countReachable(a) <= a.Instances {
		output.Notef(f.cmd, "an earlier update of other services continues: see `muster service list`")
		return true, f.outcome(apps)
	}
	waiting, err := f.canaries.awaitingPromotion(f.cmd, apps, f.last)
	if waiting != nil {
		explainPromotion(f.cmd, f.last, waiting)
	}
	return waiting != nil || err != nil, err
}

// findSuccessor returns the index of a later deployment that has taken over the command's service unchanged, or -1.
func (f *follower) findSuccessor(list []marathon.Deployment) (int, error) {
	own := []string{f.change.only}
	at := slices.IndexFunc(list, func(d marathon.Deployment) bool { return d.Version > f.change.Version && includesAny(d, own) })
	if at < 0 {
		return -1, nil
	}
	apps, err := getApps(f.cmd, f.nodes, own)
	if a := apps[f.change.only]; err != nil || a == nil || a.Version > f.change.Version {
		return -1, err
	}
	return at, nil
}

// omitOtherServices limits the deployment to the service that the command has changed, and reports whether it had
// others. A deployment takes over the unfinished work of those that it overrides. That work matters to the command only
// while its service waits for a later step.
func (f *follower) omitOtherServices(finished bool) bool {
	d, id := &f.last, f.change.only
	later := marathon.Deployment{Steps: d.Steps[min(d.CurrentStep, len(d.Steps)):]}
	if id == "" || len(servicesOf(*d)) < 2 || !finished && leavesRunning(later, id) {
		return false
	}
	d.AffectedApps, d.AffectedPods = []string{id}, nil
	d.CurrentActions = slices.DeleteFunc(slices.Clone(d.CurrentActions), func(a marathon.CurrentAction) bool {
		return a.App+a.Pod != id
	})
	return true
}

func countReachable(a *marathon.App) (n int) {
	for _, t := range *a.Tasks {
		if t.State != "TASK_UNREACHABLE" {
			n++
		}
	}
	return n
}

func (f *follower) serviceIDs() []string {
	if f.change.deleted != nil {
		return f.change.deleted
	}
	return servicesOf(f.last)
}

// finish prints the final state of the services.
func (f *follower) finish() (done bool, err error) {
	apps, err := getApps(f.cmd, f.nodes, f.serviceIDs())
	if err != nil {
		return false, err
	}
	if len(apps) == 0 {
		output.Notef(f.cmd, "up to date: no instance is waiting to be started or stopped")
	}
	f.printProgress(apps, nil)
	return true, f.outcome(apps)
}

// reportProgress reads and prints the state of the services.
func (f *follower) reportProgress() (appsByID, error) {
	apps, err := getApps(f.cmd, f.nodes, f.serviceIDs())
	if err != nil {
		return nil, err
	}
	f.lastProgress = time.Now()
	var reasons map[string]WaitReason
	if len(f.printed) > 0 && f.change.deleted == nil { // at first, every new instance is waiting
		reasons = WaitReasons(f.cmd, f.nodes)
	}
	if f.cmd.Context().Err() == nil {
		f.printProgress(apps, reasons)
		f.noteFailingNode(apps)
	}
	return apps, err
}

// noteFailingNode explains, once, why the deployment of a global service may never finish.
func (f *follower) noteFailingNode(apps appsByID) {
	if f.hinted || f.change.deleted != nil || time.Since(f.began) < hintDelay {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(apps)) {
		if a := apps[id]; a != nil && a.IsGlobal() && a.LastFailure != nil && !failureIsResolved(a) {
			f.hinted = true
			output.Notef(f.cmd, "%s is failing on %s: see `muster service logs %[1]s --health unhealthy`. "+
				"Press Ctrl-C to stop waiting; the deployment continues.", id, a.LastFailure.Host)
		}
	}
}

// fullyReady reports whether all of a service's instances are known to be ready and up to date.
func fullyReady(a *marathon.App) bool {
	unreachable := slices.ContainsFunc(*a.Tasks, func(t marathon.Task) bool { return t.State == "TASK_UNREACHABLE" })
	return a.CanaryStatus == nil && rolledOut(a) && !unreachable && (!a.IsGlobal() || len(*a.Tasks) >= max(a.Instances, 1))
}

// outcome returns an error if a finished deployment did not succeed, for example because another one superseded it.
func (f *follower) outcome(apps appsByID) error {
	for _, id := range slices.Sorted(maps.Keys(apps)) {
		switch a := apps[id]; {
		case a == nil:
			if f.change.deleted == nil && leavesRunning(f.last, id) { // the rollback of a new service deletes it
				return fmt.Errorf("%s: the deployment did not complete: the service was rolled back or deleted", id)
			}
		case a.Version > f.change.Version:
			return fmt.Errorf("%s: the deployment did not complete: it was superseded or rolled back", id)
		case a.Quarantine != "" && a.Version == f.change.Version && a.Running < a.Instances:
			return fmt.Errorf("%s is quarantined: %s", id, a.Quarantine)
		case a.Exited.Failure() != nil && a.VersionInfo.LastConfigChange == f.change.Version:
			return fmt.Errorf("%s: %v", id, a.Exited)
		}
	}
	return nil
}

// leavesRunning reports whether a deployment starts, scales or restarts a service.
func leavesRunning(d marathon.Deployment, id string) bool {
	return slices.ContainsFunc(d.Steps, func(step marathon.Step) bool {
		return slices.ContainsFunc(step.Actions, func(a marathon.Action) bool {
			return cmp.Or(a.App, a.Pod) == id && !strings.HasPrefix(a.Action, "Stop")
		})
	})
}

// printProgress prints the state of each service if it has changed since it was last printed.
func (f *follower) printProgress(apps appsByID, reasons map[string]WaitReason) {
	for _, id := range slices.Sorted(maps.Keys(apps)) {
		var line string
		switch a, reason := apps[id], reasons[id]; {
		case a == nil:
			line = "gone"
		case len(a.Deployments) == 0 && a.GlobalStatus != nil:
			line = globalState(a)
		case len(a.Deployments) > 0 && (reason.Code == marathon.WaitUnplaceable || time.Since(f.began) > reasonDelay):
			line = state(a) + reason.Suffix()
		default:
			line = state(a)
		}
		if same := NormalizeStatus(line); f.printed[id] != same {
			f.printed[id] = same
			output.Notef(f.cmd, "%s: %s", id, line)
		}
	}
}

// globalState adds the state of a global service's nodes to that of its instances. Each fact appears once.
func globalState(a *marathon.App) string {
	own, nodes := strings.Split(state(a), "; "), strings.Split(a.GlobalStatus.Message, "; ")
	if len(nodes) > 1 && a.Instances > 0 {
		nodes = nodes[1:] // the first clause claims an instance on each node, and the others are the exceptions
	}
	own = slices.DeleteFunc(own, func(clause string) bool {
		label, _, _ := strings.Cut(clause, ": ")
		return slices.ContainsFunc(nodes, func(other string) bool { return strings.HasPrefix(other, label+": ") })
	})
	return strings.Join(append(own, nodes...), "; ")
}

// state summarizes a service's ready instances and any problems.
func state(a *marathon.App) string {
	ready, old, unhealthy, cause := 0, 0, 0, ""
	var silent []string
	starting := "" // why a new instance is not ready yet
	for _, t := range *a.Tasks {
		if (t.Unresponsive || t.State == mesos.TaskState_TASK_UNREACHABLE.String()) && !slices.Contains(silent, t.Host) {
			silent = append(silent, t.Host)
		}
		if check := t.FailingCheck(); check != nil {
			unhealthy, cause = unhealthy+1, check.LastFailureCause
		} else if len(t.Health) > 0 && !t.Healthy() {
			starting = max(starting, t.Health[0].LastFailureCause)
		} else if t.Unready {
			starting = cmp.Or(starting, "its readiness check has not passed")
		}
		starting = max(starting, t.Progress)
		switch {
		case t.Version < a.VersionInfo.LastConfigChange:
			old++
		case t.Ready(a.App):
			ready++
		}
	}
	text := fmt.Sprintf("%d of %d ready", ready, a.Instances)
	if old > 0 {
		text += fmt.Sprintf(", %d on an older version", old)
	}
	if len(a.Exited) > 0 {
		text += ", " + a.Exited.String()
	}
	if canary := a.CanaryStatus; canary != nil {
		text = fmt.Sprintf("%s; %d ready on the stable version", canary.Message, canary.StableReady)
		if canary.Promotable {
			ready = a.Instances // earlier failures no longer matter
		}
	}
	if a.Quarantine != "" {
		return text + "; quarantined: " + a.Quarantine
	}
	if g := a.GlobalStatus; g != nil && g.Unresolved != "" && len(a.Deployments) > 0 {
		text += "; " + g.Unresolved
	}
	if len(silent) > 0 {
		text += "; unreachable: " + output.JoinTruncated(silent, ", ")
	}
	if a.Pulling != "" {
		return text + "; " + a.Pulling
	}
	if why := services.DescribeUnhealthy(unhealthy, a.App, cause); why != "" {
		return text + "; " + why
	}
	if starting != "" {
		text += "; " + starting
	}
	if f := a.LastFailure; f != nil && ready+len(a.Exited) < a.Instances && !failureIsResolved(a) {
		text += "; last failure on " + f.Host + ": " + f.Message
	}
	return text
}

// failureIsResolved reports whether a service's last failure is out of date. That is the case if the configuration has
// changed since, or if the failed instance is ready again.
func failureIsResolved(a *marathon.App) bool {
	f := a.LastFailure
	return f.Version < a.VersionInfo.LastConfigChange || slices.ContainsFunc(*a.Tasks, func(t marathon.Task) bool {
		return placement.InstanceOfTask(t.ID) == placement.InstanceOfTask(f.TaskID) && t.Ready(a.App)
	})
}
