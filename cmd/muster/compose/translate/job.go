package translate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/node/frameworks/jobs"
	"muster/node/frameworks/jobs/cron"
)

// takeSchedule makes the service a job if x-muster has a schedule.
func (s *service) takeSchedule() {
	expression, timezone := s.extra["schedule"], s.extra["timezone"]
	if expression == nil {
		return
	}
	delete(s.extra, "schedule")
	delete(s.extra, "timezone")
	s.setSchedule(extensionKey+".schedule", expression, cmp.Or(timezone, "UTC"))
}

// takeTriggers applies the triggers of an entry in the top-level key jobs.
func (s *service) takeTriggers(triggers *types.TriggerConfig) {
	if s.Kind = Triggered; triggers == nil {
		return
	}
	if triggers.Manual != nil && !*triggers.Manual {
		s.failAt("triggers.manual", "false is not supported, because `muster job start` can start any job: remove it")
	}
	for i, schedule := range triggers.Schedule {
		if i > 0 {
			s.failAt("triggers.schedule", "a job can have only one schedule")
		}
		s.setSchedule("triggers.schedule", schedule.Cron, cmp.Or(schedule.Timezone, "UTC"))
		if schedule.Concurrency == "queue" {
			s.failAt("triggers.schedule.concurrency", "queue is not supported: use forbid, which skips a run while "+
				"another is active")
		}
		if schedule.MissedFires == "skip" {
			s.schedule["startingDeadlineSeconds"] = 60
		}
	}
}

func (s *service) setSchedule(key string, expression, timezone any) {
	s.Kind = Triggered
	s.schedule = map[string]any{"id": "compose", "cron": expression, "timezone": timezone, "concurrencyPolicy": jobs.Forbid}
	text, err := json.Marshal(s.schedule)
	if err == nil {
		_, err = jobs.ParseSchedule(text)
	}
	if err == nil {
		err = cron.CheckUnambiguous(fmt.Sprint(expression))
	}
	if err != nil {
		s.failAt(key, "%v", err)
	}
}

// finishJob converts the fields, which have the form of a service, to a job's definition.
func (s *service) finishJob() {
	run := s.fields
	delete(run, "id")
	delete(run, "container")
	run["docker"], run["volumes"] = &s.docker, s.volumeMounts
	switch {
	case s.global:
		s.failAt("deploy.mode", "a job cannot be global")
	case s.replicas == 0 && s.Kind == OneTime:
		s.Skipped = true
	case s.replicas == 0:
		s.failAt("deploy.replicas", "got 0, but a scheduled or manual job needs at least one task: give it a profile "+
			"to leave it out, and remove it with `muster compose down %s`", s.Name)
	case s.replicas > 1:
		run["count"] = s.replicas
	}
	var constraints []jobs.Constraint
	for _, c := range s.Constraints {
		constraints = append(constraints, jobs.Constraint{Attribute: c[0], Operator: c[1], Value: c.Value()})
	}
	if constraints != nil {
		run["placement"] = jobs.Placement{Constraints: constraints}
	}
	if policy, limit := s.takeRestart(); policy != "" && policy != "no" && policy != "false" {
		restart := jobs.Restart{Policy: jobs.OnFailure}
		if limit > 0 {
			restart.Attempts = int(min(limit, math.MaxInt32-1)) + 1 // the first attempt is not a restart
		}
		run["restart"] = restart
	}
	run = s.toJSON(run)
	s.applyExtension(run)
	if pools := run["pools"]; pools != nil { // spelled as for a service
		object(run, "placement")["pools"] = pools
		delete(run, "pools")
	}
	s.Definition = map[string]any{"id": s.ID, "labels": run["labels"], "run": run}
	delete(run, "labels")
	for _, f := range jobs.FileSchema.UnknownFields(s.Definition) {
		f.Path = f.Path[len("run."):]
		s.failUnknown(f)
	}
	jobs.FileSchema.DeleteUnknownFields(s.Definition)
	text, err := json.Marshal(s.Definition)
	if err == nil {
		var job *jobs.Job
		if job, err = jobs.ParseJob(text); err == nil && job.Run.Placement != nil {
			s.Pools = job.Run.Placement.Pools
		}
	}
	s.failInvalid(err)
	if s.Definition["schedules"] = []any{}; s.schedule != nil {
		s.Definition["schedules"] = []any{s.schedule}
	}
}
