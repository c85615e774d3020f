package logs

import (
	"net/url"
	"time"

	"muster/node/api/logsource"
)

// History holds the tasks of a workload in the period that the options select, and says how much of it to print.
type History struct {
	logsource.List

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
	h.AllVersions = p.HasPeriod() || p.Grep != nil
	return h, err
}

// age formats a time so that it does not depend on this machine's clock. It returns "" for the zero time.
func age(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return max(time.Since(t), 0).String()
}

// Warn prints the warnings that it has not printed before.
func (p *Printer) Warn(warnings ...string) {
	for _, text := range warnings {
		if _, repeated := p.warned.LoadOrStore(text, true); !repeated {
			p.Notef("warning: %s", text)
		}
	}
}
