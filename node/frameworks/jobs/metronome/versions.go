package metronome

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/document"
	"muster/node/frameworks/jobs"
	"muster/node/secrets/catalog"
)

// Versions, plans and YAML bodies are muster extensions. Metronome does not have them.

var errChanged = feature.Errorf(http.StatusConflict, "was changed in the meantime")

// file is a job with its schedules, as users write it.
type file struct {
	*jobs.Job
	Schedules []jobs.Schedule `json:"schedules,omitempty"`
}

// text formats the definition without its default values.
func (f file) text(r *request) (string, error) {
	return document.Format(cmp.Or(r.URL.Query().Get("format"), "yaml"), f, parseFile, "id")
}

// MatchesListed reports whether the fields of a file define a job exactly as GET /v1/jobs has listed it. If not, only a
// plan shows whether they would change it, because the default network depends on the job's group.
func MatchesListed(fields map[string]any, listed json.RawMessage) (bool, error) {
	var f file
	var raw map[string]any
	if err := cmp.Or(json.Unmarshal(listed, &f), json.Unmarshal(listed, &raw)); err != nil {
		return false, err
	}
	if len(jobs.FileSchema.UnknownFields(raw)) > 0 { // the fields of a later release cannot be compared
		return false, nil
	}
	return document.Equivalent(fields, f, parseFile)
}

func parseFile(text []byte) (any, error) {
	var fields map[string]json.RawMessage
	var schedules struct{ Schedules []json.RawMessage }
	if err := errors.Join(json.Unmarshal(text, &fields), json.Unmarshal(text, &schedules)); err != nil {
		return nil, err
	}
	var f file
	for _, text := range schedules.Schedules {
		s, err := jobs.ParseSchedule(text)
		if err != nil {
			return nil, err
		}
		f.Schedules = append(f.Schedules, s)
	}
	delete(fields, "schedules")
	text, err := json.Marshal(fields)
	if err == nil {
		f.Job, err = jobs.ParseJob(text)
	}
	return f, err
}

// convertYAML replaces a YAML body with JSON.
func (r *request) convertYAML() (*document.Request, error) {
	source, err := document.SchemaOf(jobs.FileSchema.ExpectsString, jobs.FileSchema.UnknownFields).ParseRequest(r.body)
	if err != nil {
		return nil, err
	}
	if n := len(source.Definitions); n != 1 {
		return nil, invalid("/", fmt.Sprintf("expected one job, got %d", n))
	}
	definition.Home(r.grant().Group).ExpandJob(source.Definitions[0].Fields)
	r.body, err = json.Marshal(source.Definitions[0].Fields)
	return source, err
}

// versionName identifies a version more exactly than its number, which starts again if a job is deleted and created.
func versionName(v jobs.Version) string {
	if v.Time.IsZero() {
		return strconv.Itoa(v.Number)
	}
	return fmt.Sprintf("%d-%d", v.Number, v.Time.UnixMilli())
}

// checkExpectedVersion implements the parameter expectVersion, which prevents lost updates. The value is the number or
// name of the job's current version, or "none" if the job must not exist yet.
func (r *request) checkExpectedVersion(id string) error {
	switch want, versions := r.URL.Query().Get("expectVersion"), r.scheduler.Versions(id); {
	case want == "", want == "none" && versions == nil:
	case want == "none":
		return fmt.Errorf("job %s %w", id, jobs.ErrExists)
	case versions == nil:
		return fmt.Errorf("job %s %w: it was deleted, or the id was edited", id, jobs.ErrUnknown)
	case want != versionName(versions[0]) && want != strconv.Itoa(versions[0].Number):
		return fmt.Errorf("job %s %w, and is now at version %d", id, errChanged, versions[0].Number)
	}
	return nil
}

// planJob validates a definition and returns how it differs from the current one. It changes nothing.
func planJob(r *request) (int, any, error) {
	job, schedules, err := r.parseJob()
	if err != nil {
		return 0, nil, err
	}
	if id := r.URL.Query().Get("id"); id != "" && id != job.ID {
		return 0, nil, invalid("/id", fmt.Sprintf("must remain %.255q: a job cannot be renamed", id))
	}
	for _, text := range r.URL.Query()["assume"] { // secrets and configs that the caller will set first
		item, err := catalog.ParseReference(text, "")
		if err != nil {
			return 0, nil, invalid("/assume", err.Error())
		}
		defer r.scheduler.AssumeSecret(item)()
	}
	if err := r.checkExpectedVersion(job.ID); err != nil {
		return 0, nil, err
	}
	if err := r.scheduler.Check(r.now, job, schedules); err != nil {
		return 0, nil, err
	}
	var before string
	if versions := r.scheduler.Versions(job.ID); versions != nil {
		if err := r.authorize(versions[0].Job); err != nil {
			return 0, nil, err
		}
		if before, err = (file{versions[0].Job, versions[0].Schedules}).text(r); err != nil {
			return 0, nil, err
		}
	}
	after, err := file{job, schedules}.text(r)
	if err != nil {
		return 0, nil, err
	}
	changes := []map[string]string{}
	if before != after {
		changes = append(changes, map[string]string{"id": job.ID, "beforeText": before, "afterText": after})
	}

	plan := map[string]any{"changes": changes}
	if slices.Contains(r.embeds(), "definitions") {
		plan["after"] = file{job, schedules}
		if versions := r.scheduler.Versions(job.ID); versions != nil {
			plan["before"] = file{versions[0].Job, versions[0].Schedules}
		}
	}
	obstacle, err := r.scheduler.PlannedObstacle(job)
	if obstacle != nil {
		plan["obstacle"] = obstacle
	}
	return http.StatusOK, plan, err
}

type versionView struct {
	Number  int      `json:"number"`
	Created stamp    `json:"createdAt"` // null if it is unknown
	Stable  bool     `json:"stable"`
	Changed []string `json:"changed"` // top-level fields that differ from the previous version; null for the oldest
}

func listVersions(r *request) (code int, response any, err error) {
	if _, err := r.scheduler.Job(r.jobID()); err != nil {
		return 0, nil, err
	}
	versions := r.scheduler.Versions(r.jobID())
	history := make([]versionView, len(versions))
	for i, v := range versions {
		history[i] = versionView{Number: v.Number, Created: stamp(v.Time), Stable: v.Stable}
		if i+1 < len(versions) {
			if history[i].Changed, err = changedFields(versions[i+1], v); err != nil {
				return 0, nil, err
			}
		}
	}
	return http.StatusOK, map[string]any{"history": history}, nil
}

// changedFields names the changed fields, and those of run as run.NAME.
func changedFields(before, after jobs.Version) (out []string, err error) {
	outer, err := document.ChangedFields(file{before.Job, before.Schedules}, file{after.Job, after.Schedules})
	if err != nil {
		return nil, err
	}
	inner, err := document.ChangedFields(before.Job.Run, after.Job.Run)
	for _, name := range inner {
		out = append(out, "run."+name)
	}
	for _, name := range outer {
		if name != "run" {
			out = append(out, name)
		}
	}
	return out, err
}

// showDefinitionText returns a definition as text for users to read and edit. The default is the current version.
func showDefinitionText(r *request) (int, any, error) {
	id, number := r.URL.Query().Get("id"), r.URL.Query().Get("version")
	if _, err := r.scheduler.Job(id); err != nil {
		return 0, nil, err
	}
	for _, v := range r.scheduler.Versions(id) {
		if number == "" || number == strconv.Itoa(v.Number) {
			text, err := file{r.shownJob(v.Job), v.Schedules}.text(r)
			return http.StatusOK, map[string]any{"number": v.Number, "version": versionName(v), "text": text}, err
		}
	}
	return 0, nil, fmt.Errorf("version %.40q of job %s %w", number, id, jobs.ErrUnknown)
}
