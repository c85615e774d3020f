package jobs

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
)

// Job is the definition of a job, in Metronome's format. It is never modified, only replaced.
type Job struct {
	ID           string            `json:"id"`
	Description  string            `json:"description,omitempty"`
	Labels       map[string]string `json:"labels"`
	Dependencies []Dependency      `json:"dependencies,omitempty"`
	Run          Spec              `json:"run"`
}

// Dependency names another job that must succeed before this job runs.
type Dependency struct {
	ID string `json:"id"`
	// Results selects the files that this job's tasks get from the sandboxes of the other job. It is a muster extension.
	Results string `json:"results,omitempty"`
}

// Spec describes the tasks of a run. Memory and disk are in MiB, times in seconds.
type Spec struct {
	CPUs           float64                        `json:"cpus"`
	Mem            float64                        `json:"mem"`
	Disk           float64                        `json:"disk"`
	GPUs           float64                        `json:"gpus"`
	Cmd            string                         `json:"cmd,omitempty"`
	Args           []string                       `json:"args,omitempty"`
	User           string                         `json:"user,omitempty"`
	Env            map[string]definition.Variable `json:"env,omitempty"`
	Secrets        map[string]definition.Secret   `json:"secrets,omitempty"`
	Configs        map[string]definition.Secret   `json:"configs,omitempty"` // a muster extension
	Artifacts      []definition.Fetch             `json:"artifacts,omitempty"`
	Docker         *definition.Docker             `json:"docker,omitempty"`
	UCR            *UCR                           `json:"ucr,omitempty"`
	Volumes        []definition.Volume            `json:"volumes,omitempty"`
	Networks       []definition.Network           `json:"networks,omitempty"`
	Placement      *Placement                     `json:"placement,omitempty"`
	MaxLaunchDelay float64                        `json:"maxLaunchDelay"`
	Restart        Restart                        `json:"restart"`
	KillGrace      *float64                       `json:"taskKillGracePeriodSeconds,omitempty"`

	// Metronome does not have these fields.
	Count      int     `json:"count,omitempty"`             // items per run [1]
	MaxRunTime float64 `json:"maxRunTimeSeconds,omitempty"` // counted from the first launch [unlimited]

	Parallelism int  `json:"parallelism,omitempty"` // items that run at once [all]
	MaxFailed   *int `json:"maxFailed,omitempty"`   // see toleratedFailures

	Role          string               `json:"role,omitempty"`          // resource role [*]
	Revocable     bool                 `json:"revocable,omitempty"`     // run on oversubscribed resources
	Priority      int                  `json:"priority,omitempty"`      // highest first, within a role
	StartTogether bool                 `json:"startTogether,omitempty"` // launch no task until all fit
	Parameters    map[string]Parameter `json:"parameters,omitempty"`

	ResourceLimits    *definition.Limits `json:"resourceLimits,omitempty"`
	OmitHostVariables bool               `json:"omitHostVariables,omitempty"`

	CPUClass string `json:"cpuClass,omitempty" enum:"service batch"` // see Job.defaultsToBatch

	// These protect the job's group volumes.
	Standby *definition.Standby `json:"standby,omitempty"`
	Backup  *definition.Backup  `json:"backup,omitempty"`
}

func (r Spec) role() string { return cmp.Or(r.Role, "*") }

func (r Spec) count() int { return min(max(r.Count, 1), maxCount) }

// maxFailed returns MaxFailed, or 0 if it is not set.
func (r Spec) maxFailed() int {
	if r.MaxFailed == nil {
		return 0
	}
	return *r.MaxFailed
}

// IgnoresCmd reports whether the tasks run Args and ignore Cmd. Metronome requires cmd for a job without an image, but
// runs args if the job has both.
func (r Spec) IgnoresCmd() bool {
	return r.Cmd != "" && len(r.Args) > 0 && r.Docker == nil && r.UCR == nil
}

// UCR selects an image for the Mesos containerizer (the "universal container runtime").
type UCR struct {
	Image struct {
		ID        string `json:"id"`
		Kind      string `json:"kind,omitempty"`
		ForcePull bool   `json:"forcePull,omitempty"`

		PullConfig *definition.PullConfig `json:"pullConfig,omitempty"` // a muster extension
	} `json:"image"`
	Privileged bool `json:"privileged,omitempty"`
}

// Placement restricts the agents that run the tasks.
type Placement struct {
	Constraints []Constraint `json:"constraints"`
	Pools       []string     `json:"pools,omitempty"` // node pools [default]
}

// Constraint is a condition on an attribute of an agent.
type Constraint struct {
	Attribute string `json:"attribute"`
	Operator  string `json:"operator"`
	Value     string `json:"value,omitempty"`
}

// Restart defines what happens after a task has failed.
type Restart struct {
	Policy         string  `json:"policy" enum:"NEVER ON_FAILURE"`
	Attempts       int     `json:"attempts,omitempty"`              // per item [unlimited]
	ActiveDeadline float64 `json:"activeDeadlineSeconds,omitempty"` // time limit, counted from the run's creation [unlimited]
}

// Restart policies.
const (
	Never     = "NEVER"
	OnFailure = "ON_FAILURE"
)

// ParseJob parses and validates a definition. Unknown fields are errors, as in Metronome. The error is a definition.Errors.
// If the definition is invalid but could be decoded, the job is returned with the error.
func ParseJob(body []byte) (*Job, error) {
	j := &Job{Run: Spec{MaxLaunchDelay: 3600, Restart: Restart{Policy: Never}}}
	if err := rejectUnknownFields(jobSchema, body); err != nil {
		return nil, err
	}
	if err := decode(body, j); err != nil {
		return nil, err
	}
	if j.Labels == nil {
		j.Labels = map[string]string{}
	}
	return j, j.validate()
}

// validate returns the errors in the job's own fields, and then those in the fields that it shares with services.
func (j *Job) validate() error {
	own := definition.Join(j.Run.checkNew(), checkID(j.ID), j.Run.check())
	_, shared := j.convert(definition.Fields.New)
	if own == nil {
		return shared
	}

	reported, _ := errors.AsType[definition.Errors](own)
	others, _ := errors.AsType[definition.Errors](shared)
	return definition.Join(own, slices.DeleteFunc(others, func(other definition.FieldError) bool {
		return slices.ContainsFunc(reported, func(f definition.FieldError) bool {
			return strings.HasPrefix(other.Path+"/", f.Path+"/")
		})
	}))
}

var jobSchema = definition.SchemaFor[Job]()

func rejectUnknownFields(schema definition.Schema, body []byte) error {
	var fields map[string]any
	if err := decode(body, &fields); err != nil {
		return err
	}
	var errs definition.Errors
	for _, f := range schema.UnknownFields(fields) {
		text := "unknown field"
		if f.Suggestion != "" {
			text += "; did you mean " + f.Suggestion + "?"
		}
		path := "/" + strings.NewReplacer(".", "/", "[", "(", "]", ")").Replace(f.Path)
		errs = append(errs, definition.FieldError{Path: path, Errors: []string{text}})
	}
	if errs != nil {
		return errs
	}
	return nil
}

// decode unmarshals JSON, and names the field of a value that has the wrong type.
func decode(body []byte, into any) error {
	if !bytes.HasPrefix(bytes.TrimSpace(body), []byte("{")) {
		return invalid("/", "expected a JSON object")
	}
	err := json.Unmarshal(body, into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		path := "/" + strings.ReplaceAll(wrong.Field, ".", "/")
		return invalid(path, "got %.80s, expected %s", wrong.Value, typeName(wrong))
	}
	if err != nil {
		return invalid("/", "%v", err)
	}
	return nil
}

func typeName(err *json.UnmarshalTypeError) string {
	names := map[reflect.Kind]string{
		reflect.Float64: "a number", reflect.Int: "an integer", reflect.Bool: "true or false",
		reflect.String: "a string", reflect.Slice: "an array",
	}
	return cmp.Or(names[err.Type.Kind()], "an object")
}

func invalid(path, format string, args ...any) error {
	return definition.Errors{{Path: path, Errors: []string{fmt.Sprintf(format, args...)}}}
}

// prefixPaths adds a prefix to the field paths in a definition.Errors. It returns other errors unchanged.
func prefixPaths(prefix string, err error) error {
	errs, _ := errors.AsType[definition.Errors](err)
	for i := range errs {
		errs[i].Path = strings.TrimSuffix(prefix+errs[i].Path, "/")
	}
	return err
}

const (
	runIDLayout  = "20060102150405"
	runIDLetters = 5
	// maxIDLength keeps task IDs, which have the form JOB_RUN.UUID, within the 255 bytes that Mesos allows.
	maxIDLength = 255 - len("_") - len(runIDLayout) - runIDLetters - len(".") - 32
	maxCount    = 10_000
)

var idPattern = regexp.MustCompile(`^[a-z0-9]+(-+[a-z0-9]+)*(\.[a-z0-9]+(-+[a-z0-9]+)*)*$`)

func checkID(id string) error {
	if len(id) > maxIDLength {
		return invalid("/id", "%.40q... has %d characters; the limit is %d", id, len(id), maxIDLength)
	}
	if !idPattern.MatchString(id) {
		return invalid("/id", "%q must consist of lower case letters, digits and hyphens, with dots between", id)
	}
	return nil
}

// check validates the fields that are specific to jobs. The other fields are validated as part of the service
// definition.
func (r Spec) check() error {
	var errs []error
	if r.CPUs < 0.01 {
		errs = append(errs, invalid("/run/cpus", "got %g, expected 0.01 or more", r.CPUs))
	}
	if r.Mem < 32 {
		errs = append(errs, invalid("/run/mem", "got %g, expected 32 or more", r.Mem))
	}
	if r.Docker != nil && r.UCR != nil {
		errs = append(errs, invalid("/run/docker", "cannot be used together with ucr"))
	}
	if r.Cmd == "" && len(r.Args) == 0 && r.Docker == nil && r.UCR == nil {
		errs = append(errs, invalid("/run", "needs cmd, args, docker or ucr"))
	}
	if r.Restart.Policy != Never && r.Restart.Policy != OnFailure {
		errs = append(errs, invalid("/run/restart/policy", "%.80q is neither NEVER nor ON_FAILURE", r.Restart.Policy))
	}
	if r.Count < 0 || r.Count > maxCount {
		errs = append(errs, invalid("/run/count", "got %d, expected 1 to %d", r.Count, maxCount))
	}
	if r.MaxLaunchDelay < 1 {
		errs = append(errs, invalid("/run/maxLaunchDelay", "got %g, expected 1 or more", r.MaxLaunchDelay))
	}
	if r.MaxRunTime < 0 {
		errs = append(errs, invalid("/run/maxRunTimeSeconds", "got %g, expected 0 or more", r.MaxRunTime))
	}
	for i, v := range r.Volumes {
		if v.Persistent != nil {
			errs = append(errs,
				invalid(fmt.Sprintf("/run/volumes(%d)/persistent", i), "jobs cannot have persistent volumes"))
		}
	}
	return definition.Join(append(errs, r.checkItems(), r.checkParameters())...)
}

func (r Spec) checkItems() error {
	switch {
	case r.Parallelism < 0:
		return invalid("/run/parallelism", "got %d, expected 1 or more", r.Parallelism)
	case r.maxFailed() < 0:
		return invalid("/run/maxFailed", "got %d, expected 0 or more", *r.MaxFailed)
	case r.Restart.Attempts < 0:
		return invalid("/run/restart/attempts", "got %d, expected 1 or more", r.Restart.Attempts)
	case r.Restart.Attempts > 1 && r.Restart.Policy != OnFailure:
		return invalid("/run/restart/attempts", "got %d, which needs the policy ON_FAILURE", r.Restart.Attempts)
	case r.MaxFailed != nil && r.Restart == Restart{Policy: OnFailure}:
		return invalid("/run/maxFailed", "has no effect, because items restart forever: set restart.attempts")
	case r.StartTogether && (r.Parallelism > 0 || r.maxFailed() > 0):
		return invalid("/run/startTogether", "cannot be used together with parallelism or maxFailed")
	}
	return nil
}

// checkNew applies the rules that hold only for new definitions. A stored job that violates them continues to run.
func (r Spec) checkNew() error {
	switch {
	case r.Restart.ActiveDeadline < 0:
		return invalid("/run/restart/activeDeadlineSeconds", "got %g, expected 0 or more", r.Restart.ActiveDeadline)
	case r.UCR != nil && r.UCR.Image.ID == "":
		return invalid("/run/ucr/image/id", "must not be empty")
	case r.UCR != nil && r.UCR.Image.Kind != "" && !strings.EqualFold(r.UCR.Image.Kind, "docker"):
		return invalid("/run/ucr/image/kind", "%.80q is not supported: only docker", r.UCR.Image.Kind)
	}
	return nil
}
