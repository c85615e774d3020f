package services

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
)

// App is the definition of a service, nil if there is none.
func (s *Scheduler) App(id string) *app.App {
	if sv := s.services[id]; sv != nil {
		return sv.App
	}
	return nil
}

// Versions are the definitions that a service had, newest first.
func (s *Scheduler) Versions(id string) []*app.App {
	sv := s.services[id]
	if sv == nil || sv.App == nil {
		return nil
	}
	out := slices.Clone(sv.versions)
	slices.Reverse(out)
	return out
}

// ServiceOf is the service that a task or instance is of, "" if there is no such.
func (s *Scheduler) ServiceOf(id string) string {
	if i := s.instance(id); i != nil {
		return i.Service
	}
	return ""
}

// instanceOfTask returns the instance that a task belongs to, or nil.
func (s *Scheduler) instanceOfTask(task string) *Instance {
	return cmp.Or(s.tasks[task], s.members[task])
}

// instance returns the instance with the given instance ID or task ID, or nil.
func (s *Scheduler) instance(id string) *Instance {
	if i := s.instanceOfTask(id); i != nil && !i.vacant() {
		return i
	}
	if sv := s.services[placement.ServiceOf(id)]; sv != nil {
		for _, i := range sv.Instances {
			if i.ID() == id && !i.vacant() {
				return i
			}
		}
	}
	return nil
}

// Status is a service as it is now. It shares nothing that changes.
type Status struct {
	App         *app.App
	Instances   []Instance // oldest first
	Suspended   []Instance // have volumes but no task, by index
	Deployment  string     // that changes it, "" for none
	Ready       int        // instances that count: they run, and are healthy if that is checked
	LastFailure *Failure
	Waiting     int                 // instances that wait for an offer, or for the end of a delay
	Since       time.Time           // they do
	Until       time.Time           // new instances are delayed, zero if they are not
	Refusals    []placement.Refusal // by the agents that were offered, newest first
}

// Services returns those that keep wants, by ID.
func (s *Scheduler) Services(now time.Time, keep func(id string) bool) []Status {
	var out []Status
	for _, id := range slices.Sorted(maps.Keys(s.services)) {
		if sv := s.services[id]; sv.App != nil && keep(id) {
			out = append(out, sv.status(now))
		}
	}
	return out
}

// Service returns one, twice; false if there is none.
func (s *Scheduler) Service(now time.Time, id string) (Status, Summary, bool) {
	sv := s.services[id]
	if sv == nil || sv.App == nil {
		return Status{}, Summary{}, false
	}
	return sv.status(now), sv.summary(now), true
}

func (sv *Service) status(now time.Time) Status {
	out := Status{App: sv.App, LastFailure: sv.LastFailure, Instances: make([]Instance, 0, len(sv.Instances)), Waiting: sv.starts(), Since: sv.since}
	for _, i := range sv.Instances {
		if i.Dormant {
			if i.resident() {
				out.Suspended = append(out.Suspended, *i)
			}
			continue
		}
		out.Instances = append(out.Instances, *i)
		if sv.ready(i) {
			out.Ready++
		}
	}
	slices.SortFunc(out.Instances, func(a, b Instance) int {
		return cmp.Or(a.Staged.Compare(b.Staged), cmp.Compare(a.Index, b.Index), cmp.Compare(a.Task, b.Task))
	})
	slices.SortFunc(out.Suspended, func(a, b Instance) int { return cmp.Compare(a.Index, b.Index) })
	if sv.deployment != nil {
		out.Deployment = sv.deployment.ID
	}
	if sv.Active != nil && now.Before(sv.Until) {
		out.Until = sv.Until
	}
	out.Refusals = slices.SortedFunc(maps.Values(sv.refusals), func(a, b placement.Refusal) int { return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(a.Host, b.Host)) })
	return out
}

// Deployments returns those under way, oldest first.
func (s *Scheduler) Deployments() []Deployment {
	out := make([]Deployment, 0, len(s.deployments))
	for _, d := range s.deployments {
		out = append(out, *d)
	}
	return out
}

// Unheard is how many instances this Scheduler knows only from what an earlier one has stored.
func (s *Scheduler) Unheard() (n int) {
	for _, i := range s.tasks {
		if !i.Dormant && slices.ContainsFunc(i.live(), s.driver.Unconfirmed) {
			n++
		}
	}
	return n
}

// Summary is a service in a few figures. Its refusals are the Scheduler's own.
type Summary struct {
	App         *app.App
	Ready       int    // instances that count, of any version
	Fresh, Old  int    // of these, the ones of the present version; and all of earlier ones
	Ill         int    // that fail their health checks
	Cause       string // why one of them does
	Waiting     bool   // for an offer, or for the end of a delay
	Delayed     bool
	Changing    bool // by a deployment
	LastFailure *Failure
	Refusals    map[string]placement.Refusal
}

// Summaries are of all services, by ID. They are to be used before the Scheduler changes.
func (s *Scheduler) Summaries(now time.Time) iter.Seq[Summary] {
	return func(yield func(Summary) bool) {
		for _, id := range slices.Sorted(maps.Keys(s.services)) {
			if sv := s.services[id]; sv.App != nil && !yield(sv.summary(now)) {
				return
			}
		}
	}
}

func (sv *Service) summary(now time.Time) Summary {
	out := Summary{App: sv.App, LastFailure: sv.LastFailure, Changing: sv.deployment != nil, Waiting: sv.starts() > 0, Refusals: sv.refusals}
	for _, i := range sv.Instances {
		old, ready := i.Config != sv.App.VersionInfo.LastConfigChange, sv.ready(i)
		switch {
		case i.Dormant:
			continue
		case old:
			out.Old++
		case ready:
			out.Fresh++
		}
		if ready {
			out.Ready++
		}
		if i.Healthy != nil && !*i.Healthy {
			out.Ill++
			out.Cause = max(out.Cause, i.Cause) // always the same one
		}
	}
	if sv.Active != nil && now.Before(sv.Until) {
		out.Delayed = out.Waiting
	}
	return out
}

// Explain adds to the service's refusals the reasons why machines can never run it.
func (st *Status) Explain(machines []placement.Machine) {
	st.Refusals = placement.Explain(st.App, st.Refusals, machines, st.Since)
}
