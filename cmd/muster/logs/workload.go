package logs

import (
	"net/http"
	"net/url"
	"slices"
	"time"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/api/logsource"
	"muster/offers/mesos/master"
)

// History holds the tasks of a workload in the period that the options select, and says how much of it to print.
type History struct {
	logsource.List

	// Full means that both streams are printed, also of tasks that have ended. It is false only for a script in a
	// cluster without the default versions.WorkloadLogs.
	Full bool
	// AllVersions means that the user has named a period or searches. Otherwise the period is that of a service's
	// current version, or of a job's latest run.
	AllVersions bool
}

// History requests the tasks of a workload. The options supply the period, unless the query has a later start.
func (p *Printer) History(q logsource.Query) (h History, err error) {
	q.Until = p.Until.Time
	if p.Since.Time.After(q.Since) {
		q.Since = p.Since.Time
	}

	params := url.Values{"service": {q.Service}, "job": {q.Job}, "since": {age(q.Since)}, "until": {age(q.Until)}}
	err = p.nodes.GetJSON(p.cmd.Context(), logsource.Path+"?"+params.Encode(), &h.List)
	if cli.HasStatus(err, http.StatusNotFound, http.StatusForbidden) { // only admins get a 404 for an unknown list
		h.List, err = p.selectLocally(q)
	}

	h.Full = h.WorkloadLogs || output.IsTerminal(p.cmd.OutOrStdout())
	h.AllVersions = p.HasPeriod() || (h.Full && p.Grep != nil)
	return h, err
}

// age formats a time so that it does not depend on this machine's clock. It returns "" for the zero time.
func age(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return max(time.Since(t), 0).String()
}

// selectLocally evaluates a query for a node of a release before 0.7.0.
func (p *Printer) selectLocally(q logsource.Query) (list logsource.List, err error) {
	frameworks, err := p.nodes.Get(p.cmd.Context(), master.Call_GET_FRAMEWORKS)
	if err != nil {
		return list, err
	}
	r, err := p.nodes.Get(p.cmd.Context(), master.Call_GET_TASKS)
	if err != nil {
		return list, err
	}

	known := r.GetGetTasks()
	for _, f := range frameworks.GetGetFrameworks().GetFrameworks() {
		if info := f.GetFrameworkInfo(); q.IsRunBy(info) {
			list.Framework = info.GetId().GetValue()
			list.Tasks = q.Select(info, slices.Concat(known.GetCompletedTasks(), known.GetUnreachableTasks(), known.GetTasks()))
		}
	}
	list.Gaps = []string{"the connected node runs an earlier release, which does not report gaps in the task history"}
	return list, nil
}

// Warn prints the warnings that it has not printed before.
func (p *Printer) Warn(warnings ...string) {
	for _, text := range warnings {
		if _, repeated := p.warned.LoadOrStore(text, true); !repeated {
			p.Notef("warning: %s", text)
		}
	}
}
