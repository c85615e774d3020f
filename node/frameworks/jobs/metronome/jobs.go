package metronome

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
)

// parseJob parses the job in the request body, and checks that the caller may run tasks as the job's user. The returned
// schedules are nil if the body has none.
func (r *request) parseJob() (*jobs.Job, []jobs.Schedule, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(r.body, &fields); err != nil {
		return nil, nil, invalid("/", "expected a JSON object: "+err.Error())
	}
	if fields == nil {
		return nil, nil, invalid("/", "expected a JSON object, got null")
	}
	var sent []json.RawMessage
	if text, ok := fields["schedules"]; ok && json.Unmarshal(text, &sent) != nil {
		return nil, nil, invalid("/schedules", "expected an array")
	}
	delete(fields, "schedules")
	for _, name := range jobs.ResponseFields {
		delete(fields, name)
	}
	if id := r.jobID(); id != "" {
		fields["id"], _ = json.Marshal(id) // a string always encodes
	}
	text, err := json.Marshal(fields)
	if err != nil {
		return nil, nil, err
	}

	schedules, scheduleErr := r.parseSchedules(sent)
	job, err := jobs.ParseJob(text)
	if err := definition.Join(err, scheduleErr); err != nil {
		return nil, nil, definition.Join(err, r.furtherErrors(job))
	}

	if err := r.applyGroupDefaults(job); err != nil {
		return nil, nil, err
	}
	if err := r.authorize(job); err != nil {
		return nil, nil, err
	}
	if err := r.confine(job); err != nil {
		return nil, nil, err
	}
	if err := r.checkVolumeSharing(job); err != nil {
		return nil, nil, err
	}
	if err := r.checkImageOwners(job); err != nil {
		return nil, nil, err
	}
	if err := r.checkLimits(job.ID); err != nil {
		return nil, nil, err
	}
	if job.Run.IgnoresCmd() {
		r.warnings = append(r.warnings, "run.cmd is ignored: without an image, run.args takes precedence")
	}
	return job, schedules, nil
}

// parseSchedules returns nil only if sent is nil.
func (r *request) parseSchedules(sent []json.RawMessage) (_ []jobs.Schedule, err error) {
	if sent == nil {
		return nil, nil
	}
	schedules := make([]jobs.Schedule, len(sent))
	for i, text := range sent {
		if schedules[i], err = r.parseSchedule(text); err != nil {
			errs, _ := errors.AsType[definition.Errors](err)
			for k := range errs {
				errs[k].Path = strings.TrimSuffix(fmt.Sprintf("/schedules(%d)%s", i, errs[k].Path), "/")
			}
			return nil, err
		}
	}
	return schedules, nil
}

// respondWithJob returns the job with the parts that the request's embed parameter asks for.
func (r *request) respondWithJob(code int, id string) (int, any, error) {
	v, err := r.scheduler.Job(id)
	if err != nil {
		return 0, nil, err
	}
	return code, r.newJobView(v, r.embeds()), nil
}

// embeds returns the values of the embed parameter, which may be repeated or separated by commas.
func (r *request) embeds() []string {
	return strings.Split(strings.Join(r.URL.Query()["embed"], ","), ",")
}

func createJob(r *request) (int, any, error) {
	job, schedules, err := r.parseJob()
	if err != nil {
		return 0, nil, err
	}
	if err := r.scheduler.Create(r.now, job, schedules...); err != nil {
		return 0, nil, err
	}
	return r.respondWithJob(http.StatusCreated, job.ID)
}

// updateJob replaces a job's definition. If the request body has no schedules, the existing ones are kept.
func updateJob(r *request) (int, any, error) { return r.replaceJob(nil) }

// updateScheduledJob replaces a job and its schedules. If the request body has no schedules, the existing ones are
// removed.
func updateScheduledJob(r *request) (int, any, error) { return r.replaceJob([]jobs.Schedule{}) }

func (r *request) replaceJob(defaultSchedules []jobs.Schedule) (int, any, error) {
	job, schedules, err := r.parseJob()
	if err != nil {
		return 0, nil, err
	}
	if err := r.checkExpectedVersion(job.ID); err != nil {
		return 0, nil, err
	}
	if err := r.confineCopies(); err != nil {
		return 0, nil, err
	}
	if schedules == nil {
		schedules = defaultSchedules
	}
	if err := r.scheduler.Replace(r.now, job, schedules); err != nil {
		return 0, nil, err
	}
	return r.respondWithJob(http.StatusOK, job.ID)
}

func deleteJob(r *request) (int, any, error) {
	if err := r.confineMounts(r.jobID(), nil); err != nil {
		return 0, nil, err
	}
	job, err := r.scheduler.Delete(r.now, r.jobID(), r.URL.Query().Get("stopCurrentJobRuns") == "true")
	return http.StatusOK, job, err
}

func listJobs(r *request) (int, any, error) {
	views, embeds := []jobView{}, r.embeds()
	prefix := r.URL.Query().Get("prefix") // a muster extension
	for _, v := range r.visibleJobs() {
		if strings.HasPrefix(v.ID, prefix) {
			views = append(views, r.newJobView(v, embeds))
		}
	}
	return http.StatusOK, views, nil
}

func showJob(r *request) (int, any, error) { return r.respondWithJob(http.StatusOK, r.jobID()) }

func listRuns(r *request) (int, any, error) {
	v, err := r.scheduler.Job(r.jobID())
	return http.StatusOK, r.newRunViews(v.Runs), err
}

func startRun(r *request) (int, any, error) {
	parameters, err := jobs.ParseStart(r.body)
	// Metronome ignores the body, so clients that do not know about parameters may send anything.
	if job := r.scheduler.Definition(r.jobID()); err != nil && job != nil && len(job.Run.Parameters) > 0 {
		return 0, nil, err
	}
	if err := r.confineParameters(parameters); err != nil {
		return 0, nil, err
	}
	if err := cmp.Or(r.confineCopies(), r.checkLimits(r.jobID())); err != nil {
		return 0, nil, err
	}
	run, err := r.scheduler.Start(r.now, r.jobID(), parameters)
	return http.StatusCreated, r.newRunView(run), err
}

func retryRun(r *request) (int, any, error) {
	id := r.PathValue("run")
	past, err := r.scheduler.Progress(r.jobID(), r.scheduler.LatestRetry(r.jobID(), id))
	if err != nil {
		return 0, nil, err
	}
	if err := r.confineParameters(past.Parameters); err != nil {
		return 0, nil, err
	}
	if err := r.confineCopies(); err != nil {
		return 0, nil, err
	}
	if err := r.checkLimits(r.jobID()); err != nil {
		return 0, nil, err
	}
	run, err := r.scheduler.Retry(r.now, r.jobID(), id)
	return http.StatusCreated, r.newRunView(run), err
}

func showRun(r *request) (int, any, error) {
	read := r.scheduler.Run
	if r.URL.Query().Get("tasks") == "false" {
		read = r.scheduler.Progress
	}
	run, err := read(r.jobID(), r.PathValue("run"))
	v := r.newRunView(run)
	v.StopWaiting = run.Obstacle.Final()
	return http.StatusOK, v, err
}

func stopRun(r *request) (int, any, error) {
	return http.StatusOK, struct{}{}, r.scheduler.Stop(r.now, r.jobID(), r.PathValue("run"))
}

// listQueue lists the runs that are waiting for offers.
func listQueue(r *request) (int, any, error) {
	queue := []any{}
	for _, v := range r.visibleJobs() {
		var waiting []any
		for _, run := range v.Runs {
			if run.Status() == jobs.Initial {
				waiting = append(waiting, map[string]string{"runId": run.ID})
			}
		}
		if len(waiting) > 0 {
			queue = append(queue, map[string]any{"jobId": v.ID, "runs": waiting})
		}
	}
	return http.StatusOK, queue, nil
}
