package metronome

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"muster/node/frameworks/jobs"
)

// parseSchedule parses a schedule, and adds a warning for each field that is ignored.
func (r *request) parseSchedule(text []byte) (jobs.Schedule, error) {
	schedule, err := jobs.ParseSchedule(text)
	if err != nil {
		return schedule, err
	}
	var fields map[string]any
	if err := json.Unmarshal(text, &fields); err != nil {
		return schedule, invalid("/", err.Error())
	}
	if id := r.PathValue("schedule"); id != "" && fields["id"] == nil {
		schedule.ID = id
	}
	for _, f := range jobs.ScheduleSchema.UnknownFields(fields) {
		warning := "ignored unknown schedule field " + f.Path
		if f.Suggestion != "" {
			warning += "; did you mean " + f.Suggestion + "?"
		}
		r.warnings = append(r.warnings, warning)
	}
	return schedule, nil
}

// findSchedule returns the job and the index of the schedule that the request's path refers to.
func (r *request) findSchedule() (jobs.View, int, error) {
	v, err := r.scheduler.Job(r.jobID())
	if err != nil {
		return v, 0, err
	}
	id := r.PathValue("schedule")
	i := slices.IndexFunc(v.Schedules, func(s jobs.Schedule) bool { return s.ID == id })
	if i < 0 {
		return v, 0, fmt.Errorf("schedule %.255q of job %s %w", id, v.ID, jobs.ErrUnknown)
	}
	return v, i, nil
}

// setSchedule replaces a job's schedules with the one in the request body, and returns that schedule.
func (r *request) setSchedule(job *jobs.Job) (any, error) {
	schedule, err := r.parseSchedule(r.body)
	if err != nil {
		return nil, err
	}
	if err := r.scheduler.Replace(r.now, job, []jobs.Schedule{schedule}); err != nil {
		return nil, err
	}
	v, err := r.scheduler.Job(job.ID)
	if err != nil {
		return nil, err
	}
	return newScheduleViews(v)[0], nil
}

func listSchedules(r *request) (int, any, error) {
	v, err := r.scheduler.Job(r.jobID())
	return http.StatusOK, newScheduleViews(v), err
}

func createSchedule(r *request) (int, any, error) {
	v, err := r.scheduler.Job(r.jobID())
	if err != nil {
		return 0, nil, err
	}
	if len(v.Schedules) > 0 {
		if _, err := r.parseSchedule(r.body); err != nil {
			return 0, nil, err
		}
		return 0, nil, fmt.Errorf("a job can have only one schedule, and %s %w", v.Schedules[0].ID, jobs.ErrExists)
	}
	response, err := r.setSchedule(v.Job)
	return http.StatusCreated, response, err
}

func showSchedule(r *request) (int, any, error) {
	v, i, err := r.findSchedule()
	if err != nil {
		return 0, nil, err
	}
	return http.StatusOK, newScheduleViews(v)[i], nil
}

func updateSchedule(r *request) (int, any, error) {
	v, _, err := r.findSchedule()
	if err != nil {
		return 0, nil, err
	}
	response, err := r.setSchedule(v.Job)
	return http.StatusOK, response, err
}

func deleteSchedule(r *request) (int, any, error) {
	v, i, err := r.findSchedule()
	if err != nil {
		return 0, nil, err
	}
	return http.StatusOK, struct{}{}, r.scheduler.Replace(r.now, v.Job, slices.Delete(v.Schedules, i, i+1))
}
