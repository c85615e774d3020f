package jobs

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/tenant"
)

// template is a job definition that has been converted to the form from which tasks are launched.
type template struct {
	def      *Job
	app      *definition.App // the job as a service definition; nil if the conversion failed
	problem  string          // why no task can be launched, or ""
	shape    string          // key that is equal for templates that fit the same offers
	cost     tenant.Amounts  // what one task counts towards its group's quota
	quotaKey string          // key that is equal for templates that a quota treats alike
	spreads  bool            // a constraint depends on the locations of the run's other tasks

	mounts     []definition.GroupMount
	volumeUser *definition.App // app with the job's path as its ID; nil without mounts
	stored     bool            // an earlier leader has accepted the definition

	obstacleCache placement.ObstacleCache
}

// newTemplate converts a job definition to a template. It returns an error if no task can be built from the definition,
// or if the leader would reject the task.
func (s *Scheduler) newTemplate(def *Job) (*template, error) {
	a, err := def.app(definition.Fields.DecodeStored) // only ParseJob applies the rules for new definitions
	if err != nil {
		return nil, err
	}
	if a, err = a.Resolve(definition.ResolveContext{DefaultNetwork: s.policy.DefaultNetwork}); err != nil {
		return nil, jobPaths(err, def.Run)
	}
	sample := newInstance(def.ID, runIDLayout+strings.Repeat("x", runIDLetters), 0, strings.Repeat("0", 32))
	if err := s.policy.ValidateInstance(a, sample); err != nil {
		return nil, jobPaths(err, def.Run)
	}
	t := &template{
		def: def, app: a, mounts: a.GroupMounts(), cost: placement.QuotaCost(a), quotaKey: quotaKey(def),
		shape: fmt.Sprintf("%s %t %g %g %g %g %q %q",
			a.Role, a.Revocable, a.CPUs, a.Mem, a.Disk, a.GPUs, a.Constraints, a.Pools),
		spreads: slices.ContainsFunc(a.Constraints, func(c definition.Constraint) bool { return !comparesValue(c[1]) }),
	}
	if len(t.mounts) > 0 { // a run that waits for its volumes must not block other jobs
		t.volumeUser, t.shape = new(*a), fmt.Sprint(t.shape, t.mounts, a.VolumeNode())
		t.volumeUser.ID = tenant.PathOfJob(def.ID)
	}
	return t, nil
}

// loadTemplate converts a stored job definition to a template. If the conversion fails, the template's problem field
// holds the reason.
func (s *Scheduler) loadTemplate(def *Job) *template {
	t, err := s.newTemplate(def)
	if err != nil {
		return &template{def: def, problem: "the definition is invalid: " + err.Error()}
	}
	t.stored = true
	return t
}

// newInstance returns the ID and environment of one of a run's tasks.
func newInstance(job, run string, number int, uuid string) *placement.Instance {
	return &placement.Instance{
		Task:   job + "_" + run + "." + strings.ReplaceAll(uuid, "-", ""),
		Labels: map[string]string{},
		Env: map[string]string{
			"METRONOME_JOB_ID": job, "METRONOME_RUN_ID": run, "MUSTER_TASK_NUMBER": strconv.Itoa(number),
		},
	}
}

// Templates returns the service definitions from which the jobs' tasks are built, by job ID. It omits invalid jobs.
// With running, it adds those, and the earlier definitions of active runs, in no particular order.
func (s *Scheduler) Templates(running bool) map[string][]*definition.App {
	all := map[string][]*definition.App{}
	add := func(id string, a *definition.App) {
		if a != nil && !slices.Contains(all[id], a) {
			all[id] = append(all[id], a)
		}
	}
	for id, j := range s.jobs {
		if running {
			add(id, j.template.potentialApp())
		} else {
			add(id, j.template.app)
		}
	}
	if running {
		for _, r := range s.runs {
			add(r.Job, r.template.app)
		}
	}
	return all
}

// potentialApp is like app, but also converts a quarantined definition, which a change of the cluster's settings can
// release. Its inputs must stay protected until then. The result is nil if the definition cannot be converted.
func (t *template) potentialApp() *definition.App {
	if t.app != nil {
		return t.app
	}
	a, _ := t.def.AsService() // only a new definition can release such a job
	return a
}

// Workloads returns the templates of the jobs and of their active runs.
func (s *Scheduler) Workloads() placement.Workloads {
	all := placement.Workloads{}
	for id, templates := range s.Templates(true) {
		all[tenant.PathOfJob(id)] = templates
	}
	return all
}

// AsService returns the service definition from which the job's tasks are built.
func (j *Job) AsService() (*definition.App, error) { return j.app(definition.Fields.DecodeStored) }

// app converts a job to a service definition, because tasks are placed and built in the same way for both.
func (j *Job) app(build func(definition.Fields) (*definition.App, error)) (*definition.App, error) {
	if err := definition.Join(checkID(j.ID), j.Run.check()); err != nil {
		return nil, err
	}
	return j.convert(build)
}

// AsUncheckedService is like AsService, but also converts an invalid job, so that its other errors can be found.
func (j *Job) AsUncheckedService() (*definition.App, error) {
	return j.convert(definition.Fields.DecodeStored)
}

func (j *Job) convert(build func(definition.Fields) (*definition.App, error)) (*definition.App, error) {
	r := j.Run
	// The job's ID is set afterwards, because the rules for service IDs, such as reserved words, do not apply to job
	// IDs.
	fields := definition.Fields{
		"id": "/job", "instances": 1, "cpus": r.CPUs, "mem": r.Mem, "disk": r.Disk, "gpus": r.GPUs, "user": r.User,
		"labels": j.Labels, "env": r.Env, "secrets": r.Secrets, "fetch": r.Artifacts, "networks": r.Networks,
		"portDefinitions": []any{}, "container": r.container(), "constraints": r.Placement.constraints(),
		"configs": r.Configs, "role": r.role(), "revocable": r.Revocable,
	}
	if r.Cmd != "" {
		fields["cmd"] = r.Cmd
	} else {
		fields["args"] = r.Args
	}
	if r.Placement != nil {
		fields["pools"] = r.Placement.Pools
	}
	if r.ResourceLimits != nil {
		fields["resourceLimits"] = r.ResourceLimits
	}
	fields["omitHostVariables"] = r.OmitHostVariables
	if r.CPUClass != "" {
		fields["cpuClass"] = r.CPUClass
	}
	if r.Standby != nil {
		fields["standby"] = r.Standby
	}
	if r.Backup != nil {
		fields["backup"] = r.Backup
	}
	if r.KillGrace != nil {
		fields["taskKillGracePeriodSeconds"] = *r.KillGrace
	}
	a, err := build(fields)
	if err != nil {
		return nil, jobPaths(err, r)
	}
	a.ID, a.Args = "/"+j.ID, r.Args // unlike a service, a job may have both cmd and args
	return a, nil
}

// jobPaths rewrites the field paths in a service validation error to the corresponding paths of a job.
func jobPaths(err error, r Spec) error {
	image := "/run/docker"
	if r.UCR != nil {
		image = "/run/ucr"
	}
	renames := [][2]string{
		{"/container/volumes", "/run/volumes"}, {"/container/docker", image}, {"/container", "/run"},
		{"/fetch", "/run/artifacts"}, {"/constraints", "/run/placement/constraints"}, {"/labels", "/labels"},
		{"/pools", "/run/placement/pools"},
		{"", "/run"},
	}
	errs, _ := errors.AsType[definition.Errors](err)
	for i := range errs {
		for _, rename := range renames {
			if rest, ok := strings.CutPrefix(errs[i].Path, rename[0]); ok {
				errs[i].Path = strings.TrimSuffix(rename[1]+rest, "/")
				break
			}
		}
	}
	return err
}

// comparesValue reports whether a constraint's operator only compares an agent's attribute with a value.
func comparesValue(operator string) bool {
	return operator == "IS" || operator == "LIKE" || operator == "UNLIKE"
}

func (p *Placement) constraints() (all [][]string) {
	if p == nil {
		return nil
	}
	for _, c := range p.Constraints {
		operator := strings.ToUpper(c.Operator)
		if operator == "EQ" {
			operator = "IS"
		}
		switch {
		case c.Value != "":
			all = append(all, []string{c.Attribute, operator, c.Value})
		case !comparesValue(operator): // as in Metronome, a comparison without a value has no effect
			all = append(all, []string{c.Attribute, operator})
		}
	}
	return all
}

// container returns the container of a run's tasks, or nil if they need none.
func (r Spec) container() *definition.Container {
	// A job has no ports. The list is empty rather than nil, because nil selects Marathon's default port.
	c := &definition.Container{Type: definition.MesosContainer, Volumes: r.Volumes, PortMappings: []definition.PortMapping{}}
	ownNetwork := slices.ContainsFunc(r.Networks, func(n definition.Network) bool { return n.Mode != definition.HostNetwork })
	switch {
	case r.Docker != nil:
		c.Type, c.Docker = definition.DockerContainer, r.Docker
	case r.UCR != nil:
		c.Docker = &definition.Docker{
			Image: r.UCR.Image.ID, ForcePull: r.UCR.Image.ForcePull, Privileged: r.UCR.Privileged,
			PullConfig: r.UCR.Image.PullConfig,
		}
	case len(r.Volumes) == 0 && !ownNetwork:
		return nil
	}
	return c
}
