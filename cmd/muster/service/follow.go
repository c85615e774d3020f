package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/offers/mesos"
)

const (
	pollInterval = 300 * time.Millisecond
	reasonDelay  = 3 * time.Second // delay before printing why a service is waiting
)

// volatileText matches the parts of a message that differ between containers. Ignoring these parts lets the command
// print a recurring message only once.
var volatileText = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f-]{27}|; the next start is delayed.*`)

// noNode starts the message that explains why a service is waiting if no node can ever meet its requirements.
const noNode = "no node can ever run it: "

// delayed is the message that explains why a service is waiting during its restart backoff.
const delayed = "the next start is delayed after failures"

// follow prints the progress of a deployment until it is done.
func follow(c *cobra.Command, nodes *client.Client, change deployed) error {
	printed, began, canaries := map[string]string{}, time.Now(), canaryWatch{}
	var steps []marathon.Step
	for {
		var list []marathon.Deployment
		err := nodes.GetJSON(c.Context(), "/v2/deployments", &list)
		if err != nil && !client.Temporary(err) {
			return err
		}
		at := slices.IndexFunc(list, func(d marathon.Deployment) bool { return d.ID == change.DeploymentID })
		if at >= 0 {
			steps = list[at].Steps
		}
		if at >= 0 && list[at].UndoError != "" {
			return fmt.Errorf("the deployment timed out, but continues because it cannot be rolled back: %s",
				list[at].UndoError)
		}
		if err == nil && change.deleted != nil {
			progress(c, nodes, change.deleted, printed, false)
			if at < 0 || !stillDeletes(list[at]) {
				return outcome(c, nodes, change, change.deleted)
			}
		} else if err == nil {
			apps := appsOf(list, at)
			if at < 0 {
				apps = nil
				for name := range printed {
					apps = append(apps, name)
				}
			}
			progress(c, nodes, apps, printed, time.Since(began) > reasonDelay)
			if at < 0 && len(printed) == 0 {
				output.Notef(c, "up to date: no instance is waiting to be started or stopped")
			}
			if at < 0 || WaitsOnlyFor(c, nodes, list[at], change.ignored) {
				return cmp.Or(outcome(c, nodes, change, apps), checkNotDeleted(c, nodes, steps))
			}
			if waiting, err := canaries.awaitingPromotion(c, nodes, list[at]); err != nil {
				return err
			} else if waiting != nil {
				explainPromotion(c, list[at], waiting)
				return nil
			}
		}
		select {
		case <-c.Context().Done():
			return fmt.Errorf("%w: the deployment continues in the background", context.Cause(c.Context()))
		case <-time.After(pollInterval):
		}
	}
}

// WaitsOnlyFor reports whether a deployment includes one of the given services, and all its other services are ready.
func WaitsOnlyFor(c *cobra.Command, nodes *client.Client, d marathon.Deployment, ids []string) bool {
	all := slices.Concat(d.AffectedApps, d.AffectedPods)
	others := slices.DeleteFunc(slices.Clone(all), func(id string) bool { return slices.Contains(ids, id) })
	if len(others) == len(all) || d.CurrentStep < d.TotalSteps {
		return false
	}
	return !slices.ContainsFunc(others, func(id string) bool {
		a, err := getApp(c, nodes, id)
		return err != nil || !fullyReady(a)
	})
}

// fullyReady reports whether all of a service's instances are known to be ready and up to date.
func fullyReady(a *marathon.App) bool {
	unreachable := slices.ContainsFunc(*a.Tasks, func(t marathon.Task) bool { return t.State == "TASK_UNREACHABLE" })
	return a.CanaryStatus == nil && rolledOut(a) && !unreachable && (!a.IsGlobal() || len(*a.Tasks) >= max(a.Instances, 1))
}

// outcome returns an error if a finished deployment did not succeed, for example because another one superseded it.
func outcome(c *cobra.Command, nodes *client.Client, change deployed, apps []string) error {
	for _, id := range apps {
		switch a, err := getApp(c, nodes, id); {
		case err != nil: // the service was deleted
		case a.Version > change.Version:
			return fmt.Errorf("%s: the deployment did not complete: it was superseded or rolled back", id)
		case a.Quarantine != "" && a.Version == change.Version && a.Running < a.Instances:
			return fmt.Errorf("%s is quarantined: %s", id, a.Quarantine)
		case a.Exited.Failure() != nil && a.VersionInfo.LastConfigChange == change.Version:
			return fmt.Errorf("%s: %v", id, a.Exited)
		}
	}
	return nil
}

// checkNotDeleted returns an error if a service that the steps should have left running does not exist. The rollback of
// a new service deletes it.
func checkNotDeleted(c *cobra.Command, nodes *client.Client, steps []marathon.Step) error {
	for _, step := range steps {
		for _, a := range step.Actions {
			if strings.HasPrefix(a.Action, "Stop") {
				continue
			}
			id := cmp.Or(a.App, a.Pod)
			_, err := getApp(c, nodes, id)
			if status, ok := errors.AsType[*client.StatusError](err); ok && status.Code == http.StatusNotFound {
				return fmt.Errorf("%s: the deployment did not complete: the service was rolled back or deleted", id)
			}
		}
	}
	return nil
}

func appsOf(list []marathon.Deployment, at int) []string {
	if at < 0 {
		return nil
	}
	return slices.Concat(list[at].AffectedApps, list[at].AffectedPods)
}

// progress prints the state of each service if it has changed since it was last printed.
func progress(c *cobra.Command, nodes *client.Client, apps []string, printed map[string]string, reasons bool) {
	slices.Sort(apps)
	var why map[string]string
	for _, id := range apps {
		line := "gone"
		if a, err := getApp(c, nodes, id); err == nil {
			if line = state(a); a.GlobalStatus != nil && len(a.Deployments) == 0 {
				line += "; " + a.GlobalStatus.Message
			}
			if first := printed[id] == ""; (first || reasons) && len(a.Deployments) > 0 {
				if why == nil {
					why = waitReasons(c, nodes)
				}
				if reasons || strings.Contains(why[id], noNode) {
					line += why[id]
				}
			}
		} else if client.Temporary(err) {
			continue
		}
		if same := volatileText.ReplaceAllString(line, ""); printed[id] != same {
			printed[id] = same
			output.Notef(c, "%s: %s", id, line)
		}
	}
}

// state summarizes a service's ready instances and any problems.
func state(a *marathon.App) string {
	ready, old, unhealthy, cause := 0, 0, 0, ""
	var silent []string
	starting := "" // why a new instance is not ready yet
	for _, t := range *a.Tasks {
		if t.State == mesos.TaskState_TASK_UNREACHABLE.String() && !slices.Contains(silent, t.Host) {
			silent = append(silent, t.Host)
		}
		if check := t.FailingCheck(); check != nil {
			unhealthy, cause = unhealthy+1, check.LastFailureCause
		} else if len(t.Health) > 0 && !t.Healthy() {
			starting = max(starting, t.Health[0].LastFailureCause)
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
		text += "; unreachable on " + strings.Join(silent, ", ")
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

// waitReasons returns, by service ID, why each queued service is waiting.
func waitReasons(c *cobra.Command, nodes *client.Client) map[string]string {
	var queue struct{ Queue []marathon.QueueItem }
	if err := nodes.GetJSON(c.Context(), "/v2/queue?embed=lastUnusedOffers", &queue); err != nil {
		return map[string]string{}
	}
	out := map[string]string{}
	for _, q := range queue.Queue {
		out[q.ID()] = "; " + whyWaiting(q)
	}
	return out
}

func whyWaiting(q marathon.QueueItem) string {
	if q.Delay.TimeLeft > 0 {
		return delayed
	}
	if len(q.Unused) == 0 {
		return "no offers received yet: see `muster explain`"
	}
	never, parts := true, []string(nil)
	for _, u := range q.Unused {
		never = never && u.Never
		parts = append(parts, u.Offer.Hostname+" ("+u.Message+")")
	}
	slices.Sort(parts) // the order of offers varies, and a changed message is printed again
	if len(parts) > 5 {
		parts = append(parts[:5], fmt.Sprintf("and %d more", len(parts)-5))
	}
	if never {
		return noNode + strings.Join(parts, ", ")
	}
	return "no suitable offer on " + strings.Join(parts, ", ")
}
