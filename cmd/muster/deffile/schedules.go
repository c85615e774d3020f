package deffile

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"muster/node/frameworks/jobs/cron"
)

// scheduled has the schedules of an app, a pod, a group or a job.
type scheduled struct {
	ID        string
	Schedules []struct{ Cron string }
	Backup    struct{ Schedule string }
	Run       struct{ Backup struct{ Schedule string } }

	Apps, Pods, Groups []scheduled
}

// checkSchedules rejects the schedules that other programs read differently. The API accepts them, as Metronome does.
func checkSchedules(definitions []any) error {
	text, err := json.Marshal(definitions)
	if err != nil {
		return err
	}
	var all scheduled
	_ = json.Unmarshal(text, &all.Groups) // the leader rejects the values that do not fit
	return all.check()
}

func (s scheduled) check() error {
	var errs []error
	check := func(field, expression string) {
		if err := cron.CheckUnambiguous(expression); err != nil {
			errs = append(errs, fmt.Errorf("%s: %s: %w", s.ID, field, err))
		}
	}
	check("backup.schedule", s.Backup.Schedule)
	check("run.backup.schedule", s.Run.Backup.Schedule)
	for _, schedule := range s.Schedules {
		check("schedules", schedule.Cron)
	}
	for _, member := range slices.Concat(s.Apps, s.Pods, s.Groups) {
		errs = append(errs, member.check())
	}
	return errors.Join(errs...)
}
