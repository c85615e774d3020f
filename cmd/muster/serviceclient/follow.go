package serviceclient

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
	"muster/cmd/muster/nodewarnings"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

const (
	checkInterval  = 340 * time.Millisecond // with statusInterval, at most four requests a second
	statusInterval = time.Second            // between reads of a deployment's services
	reasonDelay    = 3 * time.Second        // delay before printing why a service is waiting
	hintDelay      = 30 * time.Second       // delay before explaining that a failing node holds a deployment
)

// A response with thousands of items costs the leader more than the deployment does, so the next request waits longer.
const (
	pausePerItem = time.Millisecond
	maxPause     = 30 * time.Second
)

func pauseAfter(items int) time.Duration { return min(time.Duration(items)*pausePerItem, maxPause) }

func countTasks(apps appsByID) (n int) {
	for _, a := range apps {
		if a != nil && a.Tasks != nil {
			n += len(*a.Tasks)
		}
	}
	return n
}

func countActions(list []marathon.Deployment) (n int) {
	for _, d := range list {
		for _, a := range d.CurrentActions {
			n += 1 + len(a.Readiness)
		}
	}
	return n
}

// volatileText matches the parts of a message that differ between containers. Ignoring these parts lets the command
// print a recurring message only once.
var volatileText = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f-]{27}|; the next start is delayed.*`)

// NormalizeStatus returns a status without the parts that differ between containers.
func NormalizeStatus(status string) string { return volatileText.ReplaceAllString(status, "") }

// follower holds the state of waiting for one deployment.
type follower struct {
	cmd                     *cobra.Command
	nodes                   *client.Client
	change                  Deployment
	last                    marathon.Deployment // as it was last listed
	began                   time.Time
	nextCheck, nextProgress time.Time         // no request of that kind is sent earlier
	printed                 map[string]string // the last line, by service ID
	causes                  map[string]string // why each service was not stable when it was last read
	canaries                canaryWatch
	hinted                  bool
	warnings                *nodewarnings.Printer
	uncheckedApps           appsByID // as last read, until printNodeWarnings has seen them
}

// Follow prints the progress of a deployment until it is done.
func Follow(c *cobra.Command, nodes *client.Client, change Deployment) error {
	f := &follower{
		cmd: c, nodes: nodes, change: change, began: time.Now(), printed: map[string]string{}, canaries: canaryWatch{},
		warnings: nodewarnings.New(c, nodes), causes: map[string]string{},
	}
	wait := cli.Wait{Interval: checkInterval, MaxOutage: cli.Forever}
	err := wait.Await(c.Context(), f.check)
	if c.Context().Err() == nil {
		f.printNodeWarnings()
	}
	return NoteContinues(c, err, "the deployment")
}

// NoteContinues adds to the error of an interrupted wait that the cluster continues the work.
func NoteContinues(c *cobra.Command, err error, work string) error {
	if err != nil && (c.Context().Err() != nil || cli.IsOutage(err)) {
		return fmt.Errorf("%w: %s continues in the background", err, work)
	}
	return err
}

// check reads the deployment once. If done is true, the error is the deployment's result. Otherwise it is a request's.
func (f *follower) check() (done bool, err error) {
	if time.Now().Before(f.nextCheck) {
		return false, nil
	}
	// A node's problem may be why a deployment is slow. The request replaces this check's, to stay within the rate.
	if time.Since(f.began) > reasonDelay && f.printNodeWarnings() {
		return false, nil
	}
	list, err := Deployments(f.cmd, f.nodes, nil)
	if err != nil {
		return false, err
	}
	f.nextCheck = time.Now().Add(pauseAfter(countActions(list)) - checkInterval)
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
	case at < 0, f.change.Deleted != nil && !stillDeletes(f.last):
		return f.finish()
	case time.Now().Before(f.nextProgress):
		return false, nil
	}
	apps, err := f.reportProgress()
	if err != nil || f.change.Deleted != nil {
		return false, err
	}
	if err := f.checkVerdicts(apps); err != nil {
		return true, err
	}
	if waitsOnlyFor(f.last, apps, f.change.Ignored) {
		return true, f.outcome(apps)
	}
	if a := apps[f.change.only]; shared && a != nil && a.CanaryStatus == nil && a.Assessment.RolledOut && countReachable(a) <= a.Instances {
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
	if f.change.Deleted != nil {
		return f.change.Deleted
	}
	if f.last.ID == "" {
		return f.change.Requested
	}
	return servicesOf(f.last)
}

// finish prints the final state of the services.
func (f *follower) finish() (done bool, err error) {
	apps, err := getApps(f.cmd, f.nodes, f.serviceIDs())
	if err != nil {
		return false, err
	}
	if f.last.ID == "" && f.change.Deleted == nil { // a missing service says nothing about a deployment that was not seen
		maps.DeleteFunc(apps, func(_ string, a *marathon.App) bool { return a == nil })
	}
	f.printProgress(apps)
	if err := f.checkVerdicts(apps); err != nil {
		return true, err
	}
	if f.awaitsVerdict(apps) {
		return false, nil
	}

	if f.changedNothing(apps) {
		output.Notef(f.cmd, "up to date: no instance is waiting to be started or stopped")
	}
	f.uncheckedApps = apps
	return true, f.outcome(apps)
}

// changedNothing reports whether the services already ran the requested definitions.
func (f *follower) changedNothing(apps appsByID) bool {
	for _, a := range apps {
		if f.last.ID != "" || a == nil || a.Version >= f.change.Version || !a.Assessment.RolledOut {
			return false
		}
	}
	return true
}

// reportProgress reads and prints the state of the services.
func (f *follower) reportProgress() (appsByID, error) {
	apps, err := getApps(f.cmd, f.nodes, f.serviceIDs())
	if err != nil {
		return nil, err
	}
	f.nextProgress = time.Now().Add(max(statusInterval, pauseAfter(countTasks(apps))))
	f.printProgress(apps)
	f.uncheckedApps = apps
	f.noteFailingNode(apps)
	return apps, nil
}

// printNodeWarnings prints the warnings of the nodes that the services use, and reports whether it made a request.
func (f *follower) printNodeWarnings() (requested bool) {
	if f.uncheckedApps == nil || f.change.Deleted != nil {
		return false
	}
	var agents []string
	for _, a := range f.uncheckedApps {
		agents = append(agents, nodewarnings.AgentsOf(a)...)
	}
	f.uncheckedApps = nil
	return f.warnings.Print(agents)
}

// noteFailingNode explains, once, why the deployment of a global service may never finish.
func (f *follower) noteFailingNode(apps appsByID) {
	if f.hinted || f.change.Deleted != nil || time.Since(f.began) < hintDelay {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(apps)) {
		if a := apps[id]; a != nil && a.IsGlobal() && a.Assessment.Failing {
			f.hinted = true
			output.Notef(f.cmd, "%s is failing on %s: see `muster service logs %[1]s --health unhealthy`. "+
				"Press Ctrl-C to stop waiting; the deployment continues.", id, a.LastFailure.Host)
		}
	}
}

// fullyReady reports whether all of a service's instances are known to be ready and up to date.
func fullyReady(a *marathon.App) bool {
	unreachable := slices.ContainsFunc(*a.Tasks, func(t marathon.Task) bool { return t.State == "TASK_UNREACHABLE" })
	return a.CanaryStatus == nil && a.Assessment.RolledOut && !unreachable && (!a.IsGlobal() || len(*a.Tasks) >= max(a.Instances, 1))
}

// outcome returns an error if a finished deployment did not succeed, for example because another one superseded it.
func (f *follower) outcome(apps appsByID) error {
	for _, id := range slices.Sorted(maps.Keys(apps)) {
		switch a := apps[id]; {
		case a == nil:
			if f.change.Deleted == nil && leavesRunning(f.last, id) { // the rollback of a new service deletes it
				return f.withCauses(
					fmt.Errorf("%s: the deployment did not complete: the service was rolled back or deleted", id))
			}
		case a.Version > f.change.Version:
			text := "it was superseded or rolled back"
			if number := f.last.RollbackVersions[id]; number > 0 {
				text += fmt.Sprintf(" to version %d", number)
			}
			return f.withCauses(fmt.Errorf("%s: the deployment did not complete: %s", id, text))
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
func (f *follower) printProgress(apps appsByID) {
	for _, id := range slices.Sorted(maps.Keys(apps)) {
		line := "gone"
		if a := apps[id]; a != nil {
			line = a.Assessment.Progress // at first, every new instance is waiting
			if len(a.Deployments) > 0 && (a.Assessment.WaitReason == marathon.WaitUnplaceable || time.Since(f.began) > reasonDelay) {
				line = a.Assessment.Details()
			}
		}
		if same := NormalizeStatus(line); f.printed[id] != same {
			f.printed[id] = same
			output.Notef(f.cmd, "%s: %s", id, line)
		}
	}
}

// stillDeletes reports whether a deployment is still stopping services. The deployment itself may run longer, because
// it also takes over the unfinished work of any deployment that it overrides.
func stillDeletes(d marathon.Deployment) bool {
	for _, step := range d.Steps[min(max(d.CurrentStep-1, 0), len(d.Steps)):] {
		if slices.ContainsFunc(step.Actions, func(a marathon.Action) bool { return strings.HasPrefix(a.Action, "Stop") }) {
			return true
		}
	}
	return false
}
