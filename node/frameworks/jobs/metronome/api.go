package metronome

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/runner"
)

// Runner runs the jobs' scheduler where it leads.
type Runner = runner.Runner[*jobs.Scheduler, struct{}]

// patience is how long a change may take to be stored.
const patience = 30 * time.Second

const maxBody = 1 << 20

// call does what a request asks for, and returns the status and what is answered.
type call func(s *jobs.Scheduler, now time.Time, r *http.Request, body []byte) (code int, answer any, err error)

// May says why who asks may not run tasks as a user.
type May func(r *http.Request, user string) error

// New returns the API of what run runs. may is not asked for reading.
func New(run *Runner, may May) http.Handler {
	mux := http.NewServeMux()
	for pattern, do := range map[string]call{
		"GET /v1/jobs":                list,
		"POST /v1/jobs":               create,
		"GET /v1/jobs/{id}":           show,
		"PUT /v1/jobs/{id}":           replace,
		"DELETE /v1/jobs/{id}":        remove,
		"GET /v1/jobs/{id}/runs":      runs,
		"POST /v1/jobs/{id}/runs":     start,
		"GET /v1/queue":               queue,
		"GET /muster/v1/browse/jobs":  summaries,
		"POST /v0/scheduled-jobs":     create,
		"PUT /v0/scheduled-jobs/{id}": replace,

		"GET /v1/jobs/{id}/runs/{run}":               showRun,
		"POST /v1/jobs/{id}/runs/{run}/actions/stop": stop,
		"GET /v1/jobs/{id}/schedules":                schedules,
		"POST /v1/jobs/{id}/schedules":               addSchedule,
		"GET /v1/jobs/{id}/schedules/{schedule}":     showSchedule,
		"PUT /v1/jobs/{id}/schedules/{schedule}":     setSchedule,
		"DELETE /v1/jobs/{id}/schedules/{schedule}":  removeSchedule,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { serve(run, may, do, w, r) })
	}
	return mux
}

func serve(run *Runner, may May, do call, w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	code, answer := http.StatusBadRequest, any(nil)
	if err == nil {
		ctx, cancel := context.WithTimeout(r.Context(), patience)
		defer cancel()
		err = run.Do(ctx, func(s *jobs.Scheduler, now time.Time) error {
			err := permitted(s, may, r, body)
			if err == nil {
				code, answer, err = do(s, now, r, body)
			}
			return err
		})
	}
	if err != nil {
		code, answer = refusal(err)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(answer) // the client may have gone
}

// errForbidden: who asks may not run such tasks.
var errForbidden = errors.New("not allowed")

// permitted asks about a change: as whom the job runs by now, and as whom it is to run.
func permitted(s *jobs.Scheduler, may May, r *http.Request, body []byte) error {
	if r.Method == http.MethodGet {
		return nil
	}
	var users []string
	if v, err := s.Job(r.PathValue("id")); err == nil {
		users = append(users, v.Run.User)
	}
	var next struct{ Run *struct{ User string } }
	if json.Unmarshal(body, &next) == nil && next.Run != nil { // what is no definition is refused as that
		users = append(users, next.Run.User)
	}
	for _, user := range users {
		if err := may(r, cmp.Or(user, "root")); err != nil {
			return fmt.Errorf("%w: %w", errForbidden, err)
		}
	}
	return nil
}

func refusal(err error) (code int, answer any) {
	body := map[string]any{"message": err.Error()}
	fields, invalid := errors.AsType[app.Errors](err)
	switch {
	case invalid:
		body["message"], body["details"] = "Object is not valid", fields
		return http.StatusUnprocessableEntity, body
	case errors.Is(err, errForbidden):
		return http.StatusForbidden, body
	case errors.Is(err, jobs.ErrUnknown):
		return http.StatusNotFound, body
	case errors.Is(err, jobs.ErrExists), errors.Is(err, jobs.ErrInUse):
		return http.StatusConflict, body
	case errors.Is(err, runner.ErrAway), errors.Is(err, runner.ErrNotStored), errors.Is(err, context.DeadlineExceeded):
		return http.StatusServiceUnavailable, body
	}
	return http.StatusBadRequest, body
}

// separate takes the schedules out of a definition, which older clients send along.
func separate(body []byte, r *http.Request) (*jobs.Job, []jobs.Schedule, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(body, &fields); err != nil {
		return nil, nil, app.Errors{{Path: "/", Errors: []string{err.Error()}}}
	}
	var sent []json.RawMessage
	if text, ok := fields["schedules"]; ok {
		if err := json.Unmarshal(text, &sent); err != nil {
			return nil, nil, app.Errors{{Path: "/schedules", Errors: []string{"expecting an array"}}}
		}
	}
	for _, answered := range []string{"schedules", "activeRuns", "history", "historySummary"} {
		delete(fields, answered)
	}
	if id := r.PathValue("id"); id != "" {
		fields["id"], _ = json.Marshal(id) // a text
	}
	rest, err := json.Marshal(fields)
	if err != nil {
		return nil, nil, err
	}
	job, err := jobs.ParseJob(rest)
	if err != nil || sent == nil {
		return job, nil, err
	}
	all := []jobs.Schedule{}
	for _, text := range sent {
		s, err := jobs.ParseSchedule(text)
		if err != nil {
			return nil, nil, err
		}
		all = append(all, s)
	}
	return job, all, nil
}

func create(s *jobs.Scheduler, now time.Time, r *http.Request, body []byte) (int, any, error) {
	job, schedules, err := separate(body, r)
	if err == nil {
		err = s.Create(now, job, schedules...)
	}
	return http.StatusCreated, jobView{Job: job}, err
}

func replace(s *jobs.Scheduler, now time.Time, r *http.Request, body []byte) (int, any, error) {
	job, schedules, err := separate(body, r)
	if err == nil {
		err = s.Replace(now, job, schedules)
	}
	return http.StatusOK, jobView{Job: job}, err
}

func remove(s *jobs.Scheduler, now time.Time, r *http.Request, _ []byte) (int, any, error) {
	job, err := s.Delete(now, r.PathValue("id"), r.URL.Query().Get("stopCurrentJobRuns") == "true")
	return http.StatusOK, jobView{Job: job}, err
}

func list(s *jobs.Scheduler, _ time.Time, r *http.Request, _ []byte) (int, any, error) {
	out := []jobView{}
	for _, v := range s.Jobs() {
		out = append(out, embedded(v, r))
	}
	return http.StatusOK, out, nil
}

func show(s *jobs.Scheduler, _ time.Time, r *http.Request, _ []byte) (int, any, error) {
	v, err := s.Job(r.PathValue("id"))
	return http.StatusOK, embedded(v, r), err
}

func runs(s *jobs.Scheduler, _ time.Time, r *http.Request, _ []byte) (int, any, error) {
	v, err := s.Job(r.PathValue("id"))
	return http.StatusOK, runViews(v.Runs), err
}

func start(s *jobs.Scheduler, now time.Time, r *http.Request, _ []byte) (int, any, error) {
	run, err := s.Start(now, r.PathValue("id"))
	return http.StatusCreated, viewOf(run), err
}

func showRun(s *jobs.Scheduler, _ time.Time, r *http.Request, _ []byte) (int, any, error) {
	v, err := s.Job(r.PathValue("id"))
	for _, run := range v.Runs {
		if run.ID == r.PathValue("run") {
			return http.StatusOK, viewOf(run), nil
		}
	}
	for _, run := range v.History.Runs {
		if run.ID == r.PathValue("run") {
			return http.StatusOK, viewOf(*run), nil
		}
	}
	if err == nil {
		err = jobs.ErrUnknown
	}
	return 0, nil, err
}

func stop(s *jobs.Scheduler, now time.Time, r *http.Request, _ []byte) (int, any, error) {
	return http.StatusOK, struct{}{}, s.Stop(now, r.PathValue("id"), r.PathValue("run"))
}

func queue(s *jobs.Scheduler, _ time.Time, _ *http.Request, _ []byte) (int, any, error) {
	out := []any{}
	for _, v := range s.Jobs() {
		waiting := []any{}
		for _, r := range v.Runs {
			if r.Status() == jobs.Initial {
				waiting = append(waiting, map[string]string{"runId": r.ID})
			}
		}
		if len(waiting) > 0 {
			out = append(out, map[string]any{"jobId": v.ID, "runs": waiting})
		}
	}
	return http.StatusOK, out, nil
}

func schedules(s *jobs.Scheduler, _ time.Time, r *http.Request, _ []byte) (int, any, error) {
	v, err := s.Job(r.PathValue("id"))
	return http.StatusOK, scheduleViews(v), err
}

// withSchedules gives a job other schedules, and answers with one of them, or none.
func withSchedules(s *jobs.Scheduler, now time.Time, v jobs.View, all []jobs.Schedule, id string, code int) (int, any, error) {
	if err := s.Replace(now, v.Job, all); err != nil {
		return 0, nil, err
	}
	v, err := s.Job(v.ID)
	for _, one := range scheduleViews(v) {
		if one.ID == id {
			return code, one, err
		}
	}
	return code, struct{}{}, err
}

func addSchedule(s *jobs.Scheduler, now time.Time, r *http.Request, body []byte) (int, any, error) {
	v, err := s.Job(r.PathValue("id"))
	if err != nil {
		return 0, nil, err
	}
	c, err := jobs.ParseSchedule(body)
	if err != nil {
		return 0, nil, err
	}
	return withSchedules(s, now, v, append(v.Schedules, c), c.ID, http.StatusCreated)
}

func showSchedule(s *jobs.Scheduler, _ time.Time, r *http.Request, _ []byte) (int, any, error) {
	v, err := s.Job(r.PathValue("id"))
	for _, one := range scheduleViews(v) {
		if one.ID == r.PathValue("schedule") {
			return http.StatusOK, one, nil
		}
	}
	if err == nil {
		err = jobs.ErrUnknown
	}
	return 0, nil, err
}

func setSchedule(s *jobs.Scheduler, now time.Time, r *http.Request, body []byte) (int, any, error) {
	v, err := s.Job(r.PathValue("id"))
	if err != nil {
		return 0, nil, err
	}
	c, err := jobs.ParseSchedule(body)
	if err != nil {
		return 0, nil, err
	}
	i := slices.IndexFunc(v.Schedules, func(old jobs.Schedule) bool { return old.ID == r.PathValue("schedule") })
	if i < 0 {
		return 0, nil, jobs.ErrUnknown
	}
	v.Schedules[i] = c
	return withSchedules(s, now, v, v.Schedules, c.ID, http.StatusOK)
}

func removeSchedule(s *jobs.Scheduler, now time.Time, r *http.Request, _ []byte) (int, any, error) {
	v, err := s.Job(r.PathValue("id"))
	if err != nil {
		return 0, nil, err
	}
	left := slices.DeleteFunc(slices.Clone(v.Schedules), func(old jobs.Schedule) bool { return old.ID == r.PathValue("schedule") })
	if len(left) == len(v.Schedules) {
		return 0, nil, jobs.ErrUnknown
	}
	return withSchedules(s, now, v, append([]jobs.Schedule{}, left...), "", http.StatusOK)
}

// embeds says whether a request wants a part beside a job; names may be repeated or joined by commas.
func embeds(r *http.Request, part string) bool {
	return slices.Contains(strings.Split(strings.Join(r.URL.Query()["embed"], ","), ","), part)
}
