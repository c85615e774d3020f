package jobs

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/jobs/cron"
)

// Job is what has an end, as Metronome defines it. It is never modified, only replaced.
type Job struct {
	ID           string            `json:"id"`
	Description  string            `json:"description,omitempty"`
	Labels       map[string]string `json:"labels"`
	Dependencies []Dependency      `json:"dependencies,omitempty"`
	Run          Spec              `json:"run"`
}

// Dependency is a job that must have succeeded.
type Dependency struct {
	ID string `json:"id"`
}

// Spec says what a run does. Memory and disk are in MiB, times in seconds.
type Spec struct {
	CPUs           float64                 `json:"cpus"`
	Mem            float64                 `json:"mem"`
	Disk           float64                 `json:"disk"`
	GPUs           float64                 `json:"gpus"`
	Cmd            string                  `json:"cmd,omitempty"`
	Args           []string                `json:"args,omitempty"`
	User           string                  `json:"user,omitempty"`
	Env            map[string]app.Variable `json:"env,omitempty"`
	Secrets        map[string]app.Secret   `json:"secrets,omitempty"`
	Artifacts      []app.Fetch             `json:"artifacts,omitempty"`
	Docker         *app.Docker             `json:"docker,omitempty"`
	UCR            *UCR                    `json:"ucr,omitempty"`
	Volumes        []app.Volume            `json:"volumes,omitempty"`
	Networks       []app.Network           `json:"networks,omitempty"`
	Placement      *Placement              `json:"placement,omitempty"`
	MaxLaunchDelay float64                 `json:"maxLaunchDelay"`
	Restart        Restart                 `json:"restart"`
	KillGrace      *float64                `json:"taskKillGracePeriodSeconds,omitempty"`
	Count          int                     `json:"count,omitempty"` // tasks of a run, side by side; each knows its number [1]
}

// UCR is an image that Mesos's own containerizer runs.
type UCR struct {
	Image struct {
		ID        string `json:"id"`
		Kind      string `json:"kind,omitempty"`
		ForcePull bool   `json:"forcePull,omitempty"`
	} `json:"image"`
	Privileged bool `json:"privileged,omitempty"`
}

// Placement says on which agents.
type Placement struct {
	Constraints []Constraint `json:"constraints"`
}

// Constraint is about an attribute of an agent.
type Constraint struct {
	Attribute string `json:"attribute"`
	Operator  string `json:"operator"`
	Value     string `json:"value,omitempty"`
}

// Restart says what follows a failure.
type Restart struct {
	Policy         string  `json:"policy"`
	ActiveDeadline float64 `json:"activeDeadlineSeconds,omitempty"` // from the run's creation; 0: none
}

// Restart policies.
const (
	Never     = "NEVER"
	OnFailure = "ON_FAILURE"
)

// Schedule says when a job is due.
type Schedule struct {
	ID               string  `json:"id"`
	Cron             string  `json:"cron"`
	Timezone         string  `json:"timezone"`
	StartingDeadline float64 `json:"startingDeadlineSeconds"`
	Concurrency      string  `json:"concurrencyPolicy"`
	Enabled          bool    `json:"enabled"`
}

// Concurrency policies: Forbid skips what is due while the job runs.
const (
	Allow  = "ALLOW"
	Forbid = "FORBID"
)

// ParseJob reads a definition. Unknown fields are errors, as in Metronome.
func ParseJob(body []byte) (*Job, error) {
	j := &Job{Labels: map[string]string{}, Run: Spec{MaxLaunchDelay: 3600, Restart: Restart{Policy: Never}}}
	if err := decode(body, j); err != nil {
		return nil, err
	}
	if j.Labels == nil {
		j.Labels = map[string]string{}
	}
	_, err := j.app()
	return j, err
}

// ParseSchedule reads when a job is due.
func ParseSchedule(body []byte) (Schedule, error) {
	s := Schedule{Timezone: "UTC", StartingDeadline: 900, Concurrency: Allow, Enabled: true}
	var sent struct {
		Schedule
		NextRunAt json.RawMessage `json:"nextRunAt"` // people send back what they were answered
	}
	sent.Schedule = s
	if err := decode(body, &sent); err != nil {
		return s, err
	}
	s = sent.Schedule
	return s, s.check()
}

func decode(body []byte, into any) error {
	d := json.NewDecoder(strings.NewReader(string(body)))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return invalid("/", "%s", strings.TrimPrefix(err.Error(), "json: "))
	}
	return nil
}

func invalid(path, format string, args ...any) error {
	return app.Errors{{Path: path, Errors: []string{fmt.Sprintf(format, args...)}}}
}

func (s Schedule) check() error {
	if s.ID == "" || app.CheckID("/"+s.ID) != "" {
		return invalid("/id", "%q must consist of lower case letters, digits and hyphens", s.ID)
	}
	if _, err := cron.Parse(s.Cron); err != nil {
		return invalid("/cron", "%v", err)
	}
	if _, err := time.LoadLocation(s.Timezone); err != nil || s.Timezone == "" || s.Timezone == "Local" {
		return invalid("/timezone", "%q is no time zone such as Europe/Berlin", s.Timezone)
	}
	if s.Concurrency != Allow && s.Concurrency != Forbid {
		return invalid("/concurrencyPolicy", "%q is neither ALLOW nor FORBID", s.Concurrency)
	}
	if s.StartingDeadline < 1 {
		return invalid("/startingDeadlineSeconds", "%g is not 1 or more", s.StartingDeadline)
	}
	return nil
}

const maxCount = 1000

// app is a service with what a run does: placing and describing tasks is the same for both.
func (j *Job) app() (*app.App, error) {
	r := j.Run
	switch {
	case j.ID == "" || strings.Contains(j.ID, "/") || app.CheckID("/"+j.ID) != "":
		return nil, invalid("/id", "%q must consist of lower case letters, digits and hyphens, with dots between", j.ID)
	case r.CPUs < 0.01:
		return nil, invalid("/run/cpus", "%g is not 0.01 or more", r.CPUs)
	case r.Mem < 32:
		return nil, invalid("/run/mem", "%g is not 32 or more", r.Mem)
	case r.Docker != nil && r.UCR != nil:
		return nil, invalid("/run/docker", "cannot be used together with ucr")
	case r.Restart.Policy != Never && r.Restart.Policy != OnFailure:
		return nil, invalid("/run/restart/policy", "%q is neither NEVER nor ON_FAILURE", r.Restart.Policy)
	case r.Count < 0 || r.Count > maxCount:
		return nil, invalid("/run/count", "%d is not 1 to %d", r.Count, maxCount)
	case r.MaxLaunchDelay < 1:
		return nil, invalid("/run/maxLaunchDelay", "%g is not 1 or more", r.MaxLaunchDelay)
	}
	fields := app.Fields{
		"id": "/" + j.ID, "instances": 1, "cpus": r.CPUs, "mem": r.Mem, "disk": r.Disk, "gpus": r.GPUs, "labels": j.Labels,
		"portDefinitions": []any{}, "maxLaunchDelaySeconds": r.MaxLaunchDelay,
	}
	for name, v := range map[string]any{"cmd": r.Cmd, "user": r.User} {
		if v != "" {
			fields[name] = v
		}
	}
	if len(r.Args) > 0 {
		fields["args"] = r.Args
	}
	if r.KillGrace != nil {
		fields["taskKillGracePeriodSeconds"] = *r.KillGrace
	}
	fields["env"], fields["secrets"], fields["fetch"] = r.Env, r.Secrets, r.Artifacts
	if len(r.Networks) > 0 {
		fields["networks"] = r.Networks
	}
	if c := r.container(); c != nil {
		fields["container"] = c
	}
	if r.Placement != nil {
		var all []any
		for _, c := range r.Placement.Constraints {
			if c.Operator == "EQ" {
				c.Operator = "IS"
			}
			all = append(all, []string{c.Attribute, c.Operator, c.Value})
		}
		fields["constraints"] = all
	}
	a, err := fields.New()
	if wrong, ok := err.(app.Errors); ok { //nolint:errorlint // it returns no other
		for i := range wrong {
			wrong[i].Path = "/run" + wrong[i].Path
		}
	}
	return a, err
}

// container returns the container of a run's tasks, or nil if they need none.
func (r Spec) container() *app.Container {
	// A job has no ports. The list is empty rather than nil, because nil selects Marathon's default port.
	c := &app.Container{Type: app.MesosContainer, Volumes: r.Volumes, PortMappings: []app.PortMapping{}}
	ownNetwork := slices.ContainsFunc(r.Networks, func(n app.Network) bool { return n.Mode != app.HostNetwork })
	switch {
	case r.Docker != nil:
		c.Type, c.Docker = app.DockerContainer, r.Docker
	case r.UCR != nil:
		c.Docker = &app.Docker{Image: r.UCR.Image.ID, ForcePull: r.UCR.Image.ForcePull, Privileged: r.UCR.Privileged}
	case len(r.Volumes) == 0 && !ownNetwork:
		return nil
	}
	return c
}

// count is how many tasks a run has.
func (r Spec) count() int { return max(r.Count, 1) }
