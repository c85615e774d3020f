package definition

import (
	"maps"
	"slices"

	"muster/offers/acl/mask"
)

// Masked returns a copy of the definition for a caller to whom mask.Applies.
func (a *App) Masked() *App {
	out := *a
	out.Env = MaskedEnv(a.Env)
	out.Fetch = MaskedFetch(a.Fetch)
	out.Labels = MaskedLabels(a.Labels)
	if a.Container != nil {
		out.Container = new(*a.Container)
		out.Container.Docker = a.Container.Docker.Masked()
	}
	if a.Pod != nil {
		out.Pod = new(*a.Pod)
		out.Pod.Containers = slices.Clone(a.Pod.Containers)
		for i := range out.Pod.Containers {
			c := &out.Pod.Containers[i]
			c.Environment = MaskedEnv(c.Environment)
			c.Artifacts = MaskedFetch(c.Artifacts)
		}
	}
	return &out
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

// MaskedLabels returns a copy of labels in which those that store environment variables are masked.
func MaskedLabels(labels map[string]string) map[string]string {
	out := maps.Clone(labels)
	for key, value := range out {
		out[key] = mask.Label(key, value)
	}
	return out
}
