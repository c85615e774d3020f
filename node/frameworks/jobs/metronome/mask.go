package metronome

import (
	"maps"

	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/offers/acl/mask"
)

// masks reports whether the caller gets masked definitions and runs.
func (r *request) masks() bool { return mask.Applies(r.cfg.ACLs, feature.Principal(r.Request)) }

// shownJob returns a definition as the caller may see it.
func (r *request) shownJob(job *jobs.Job) *jobs.Job {
	if !r.masks() {
		return job
	}
	out := *job
	out.Labels = definition.MaskedLabels(job.Labels)
	out.Run.Cmd = mask.Value(job.Run.Cmd)
	out.Run.Args = mask.Arguments(job.Run.Args)
	out.Run.Env = definition.MaskedEnv(job.Run.Env)
	out.Run.Artifacts = definition.MaskedFetch(job.Run.Artifacts)
	out.Run.Docker = job.Run.Docker.Masked()
	out.Run.Parameters = maps.Clone(job.Run.Parameters)
	for name, p := range out.Run.Parameters {
		if p.Default != nil {
			p.Default = new(mask.Value(*p.Default))
			out.Run.Parameters[name] = p
		}
	}
	return &out
}

// shownParameters returns the parameters of a run, which are environment variables, as the caller may see them.
func (r *request) shownParameters(values map[string]string) map[string]string {
	if !r.masks() {
		return values
	}
	out := maps.Clone(values)
	for name, value := range out {
		out[name] = mask.Value(value)
	}
	return out
}
