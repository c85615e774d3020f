package builtin

import (
	"cmp"
	"fmt"
	"strings"

	"muster/node/frameworks/jobs"
	"muster/node/frameworks/services"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// Report is an event for the cluster's history.
type Report struct {
	Service, Job string // one of them is set
	Topic        string // equal for the reports that may be summarized
	Message      string
	Failed       bool
}

// recordServiceEvent adds the results of deployments and the failures of instances to the cluster's history.
func (b *Schedulers) recordServiceEvent(e services.Event) {
	for _, report := range deploymentReports(e) {
		b.cfg.Record(report)
	}

	failure := instanceFailure(e)
	if failure == "" {
		return
	}
	i := e.Instance
	var node string
	b.cfg.Terms.Read(func(s *registry.State) { node = s.MemberName(s.Agent(i.Agent).GetPeerId()) })
	b.cfg.Record(Report{
		Service: i.Service, Topic: failure, Failed: true,
		Message: withReason(fmt.Sprintf("instance %d on %s %s", i.Index, cmp.Or(node, i.Host), failure), e.Message),
	})
}

// instanceFailure returns what went wrong with an event's instance, or "".
func instanceFailure(e services.Event) string {
	i := e.Instance
	if e.Type == "unhealthy_instance_kill_event" {
		return "failed its health checks"
	}
	if e.Type != "status_update_event" || i.Stopping {
		return ""
	}
	switch mesos.TaskState(mesos.TaskState_value[i.State]) {
	case mesos.TaskState_TASK_FAILED, mesos.TaskState_TASK_ERROR:
		return "failed"
	case mesos.TaskState_TASK_GONE, mesos.TaskState_TASK_LOST:
		return "was lost"
	case mesos.TaskState_TASK_UNREACHABLE:
		return "became unreachable"
	case mesos.TaskState_TASK_KILLED:
		if i.Healthy != nil && !*i.Healthy {
			return "failed its health checks"
		}
	}
	return ""
}

// actionResults describes the actions of a deployment that has succeeded.
var actionResults = map[string]string{
	"StartApplication": "created", "StopApplication": "deleted", "ScaleApplication": "scaled",
	"RestartApplication": "instances replaced",
}

// deploymentReports returns a report for each service of a deployment that has ended.
func deploymentReports(e services.Event) (reports []Report) {
	failed := e.Type == "deployment_failed"
	if !failed && e.Type != "deployment_success" {
		return nil
	}
	results := map[string]string{}
	for _, step := range e.Deployment.Steps {
		for _, a := range step.Actions {
			results[a.App] = cmp.Or(results[a.App], actionResults[a.Action])
		}
	}
	// A reason can begin with the service that caused it. The other services may belong to another team.
	culprit, _, _ := strings.Cut(e.Message, ": ")

	for _, id := range e.Deployment.Apps() {
		message := withReason("deployment succeeded", results[id])
		if failed && strings.HasPrefix(culprit, "/") && !services.Within(services.Parent(culprit), services.Parent(id)) {
			message = "deployment failed because of another service"
		} else if failed {
			message = withReason("deployment failed", strings.TrimPrefix(e.Message, id+": "))
		}
		reports = append(reports, Report{
			Service: id, Topic: "deployment", Message: message, Failed: failed,
		})
	}
	return reports
}

// recordJobEvent adds the results of runs to the cluster's history. The items of a run have no events.
func (b *Schedulers) recordJobEvent(e jobs.Event) {
	report := Report{Job: e.Job, Topic: string(e.Kind), Failed: true}
	switch e.Kind {
	case jobs.RunSucceeded:
		report.Message = "run " + e.Run + " succeeded"
		report.Failed = false
	case jobs.RunFailed:
		report.Message = withReason("run "+e.Run+" failed", e.Reason)
	case jobs.RunsSkipped:
		report.Message = withReason(fmt.Sprintf("skipped %d of its scheduled runs", e.Count), e.Reason)
	default:
		return
	}
	b.cfg.Record(report)
}

func withReason(message, reason string) string {
	if reason == "" {
		return message
	}
	return message + ": " + reason
}
