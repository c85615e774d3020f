package definition

import (
	"encoding/json"
	"maps"
	"slices"

	"muster/offers/acl/mask"
	"muster/offers/extension/composelabel"
)

// Masked returns a copy of the definition for a caller to whom mask.Applies.
func (a *App) Masked() *App {
	out := *a
	out.Cmd = mask.Value(a.Cmd)
	out.Args = mask.Arguments(a.Args)
	out.Env = MaskedEnv(a.Env)
	out.Fetch = MaskedFetch(a.Fetch)
	out.Labels = MaskedLabels(a.Labels)
	if a.Container != nil {
		out.Container = new(*a.Container)
		out.Container.Docker = a.Container.Docker.Masked()
	}

	out.InitSteps = slices.Clone(a.InitSteps)
	for i, step := range out.InitSteps {
		out.InitSteps[i].Cmd = mask.Value(step.Cmd)
		out.InitSteps[i].Args = mask.Arguments(step.Args)
	}
	out.HealthChecks = slices.Clone(a.HealthChecks)
	for i, check := range out.HealthChecks {
		out.HealthChecks[i].Command = check.Command.masked()
		out.HealthChecks[i].Path = mask.FileName(check.Path)
	}
	out.ReadinessChecks = slices.Clone(a.ReadinessChecks)
	for i, check := range out.ReadinessChecks {
		out.ReadinessChecks[i].Command = check.Command.masked()
		out.ReadinessChecks[i].Path = mask.FileName(check.Path)
	}
	out.Check = a.maskedCheck()

	if a.Pod != nil {
		out.Pod = new(*a.Pod)
		out.Pod.Containers = slices.Clone(a.Pod.Containers)
		for i, c := range out.Pod.Containers {
			out.Pod.Containers[i] = c.masked()
		}
	}
	return &out
}

// maskedCheck returns the masked form of the field Check. It omits a check that is invalid.
func (a *App) maskedCheck() json.RawMessage {
	check, err := a.TaskCheck()
	if err != nil || check == nil {
		return nil
	}

	check.Exec = check.Exec.masked()
	if check.HTTP != nil {
		check.HTTP.Path = mask.FileName(check.HTTP.Path)
	}
	text, _ := json.Marshal(check) // cannot fail for values that were decoded from JSON
	return text
}

func (c PodContainer) masked() PodContainer {
	c.Exec = c.Exec.masked()
	c.Environment = MaskedEnv(c.Environment)
	c.Artifacts = MaskedFetch(c.Artifacts)
	c.Labels = MaskedLabels(c.Labels)
	if c.HealthCheck != nil {
		c.HealthCheck = new(*c.HealthCheck)
		c.HealthCheck.Probe = c.HealthCheck.Probe.masked()
	}
	if c.Check != nil {
		c.Check = new(*c.Check)
		c.Check.Probe = c.Check.Probe.masked()
	}
	return c
}

func (p Probe) masked() Probe {
	p.Exec = p.Exec.masked()
	if p.HTTP != nil {
		p.HTTP = new(*p.HTTP)
		p.HTTP.Path = mask.FileName(p.HTTP.Path)
	}
	return p
}

func (e *Exec) masked() *Exec {
	if e == nil {
		return nil
	}
	out := *e
	out.Command = PodCommand{Shell: mask.Value(e.Command.Shell), Argv: mask.Arguments(e.Command.Argv)}
	return &out
}

func (c *Command) masked() *Command {
	if c == nil {
		return nil
	}
	return &Command{Value: mask.Value(c.Value), Argv: mask.Arguments(c.Argv)}
}

// Masked returns a copy of d with masked parameters, or nil if d is nil.
func (d *Docker) Masked() *Docker {
	if d == nil {
		return nil
	}
	out := *d
	out.Parameters = slices.Clone(d.Parameters)
	for i, p := range out.Parameters {
		out.Parameters[i].Value = mask.DockerParameter(p.Key, p.Value)
	}
	return &out
}

// MaskedEnv returns a copy of env with masked values. It keeps the names of secrets and configs.
func MaskedEnv(env map[string]Variable) map[string]Variable {
	out := maps.Clone(env)
	for name, v := range out {
		v.Value = mask.Value(v.Value)
		out[name] = v
	}
	return out
}

// MaskedFetch returns a copy of files with masked URIs.
func MaskedFetch(files []Fetch) []Fetch {
	out := slices.Clone(files)
	for i, f := range out {
		out[i].URI = mask.URI(f.URI)
	}
	return out
}

// MaskedLabels returns a copy of labels with masked values.
func MaskedLabels(labels map[string]string) map[string]string {
	out := maps.Clone(labels)
	for key, value := range out {
		out[key] = mask.Label(key, value, labels[composelabel.Project] != "")
	}
	return out
}
