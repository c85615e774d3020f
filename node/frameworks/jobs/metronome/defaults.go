package metronome

import (
	"cmp"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement"
	"muster/offers/tenant"
)

// applyGroupDefaults completes a new job as a service would be: with its group's network, and placement.GroupDefaults.
func (r *request) applyGroupDefaults(job *jobs.Job) error {
	defaults := placement.GroupDefaults{
		Policy: r.scheduler.Policy(), Home: definition.Home(r.grant().Group), Path: tenant.PathOfJob(job.ID),
		Job: true,
	}
	old := r.scheduler.Definition(job.ID)
	if old != nil {
		defaults.Previous, _ = old.AsService() // nil for an invalid stored job, which must remain replaceable
	}

	run := &job.Run
	onHost := old != nil && (len(old.Run.Networks) == 0 || old.Run.Networks[0].Mode == definition.HostNetwork)
	if len(run.Networks) == 0 && defaults.Policy.Directory().DefaultsToBridge(defaults.Path, old != nil, onHost) {
		run.Networks = []definition.Network{{Mode: definition.BridgeNetwork}}
	}

	a, err := job.AsUncheckedService()
	if err != nil {
		return err
	}
	a, warnings := defaults.Apply(a)
	r.warnings = append(r.warnings, warnings...)

	run.User = a.User
	run.Secrets, run.Configs = a.Secrets, a.Configs
	if run.Backup != nil && a.Backup != nil {
		run.Backup.Secret, run.Backup.KeySecret = a.Backup.Secret, a.Backup.KeySecret
	}
	if run.Docker != nil {
		run.Docker.Image = a.Image()
	}
	if run.UCR != nil {
		run.UCR.Image.ID = a.Image()
	}
	return nil
}

// furtherErrors returns the violations of the group's policy and the missing secrets of an invalid job, which the next
// attempt would meet. It returns nil if the job is too incomplete for that.
func (r *request) furtherErrors(job *jobs.Job) error {
	if job == nil || r.checkGroup(job.ID) != nil || r.applyGroupDefaults(job) != nil {
		return nil
	}
	a, err := job.AsUncheckedService()
	if err != nil {
		return err
	}
	a.CPUs, a.Mem = cmp.Or(a.CPUs, 1), cmp.Or(a.Mem, 1) // a missing request must not also count as a missing limit

	previousRole := ""
	if old := r.scheduler.Definition(job.ID); old != nil {
		previousRole = old.Run.Role
	}

	var all []error
	policy, group := r.scheduler.Policy(), r.grant().Group
	if err := policy.CheckConfined(group, tenant.PathOfJob(job.ID), a, previousRole); err != nil {
		all = append(all, invalid("/run", err.Error()))
	}
	for _, err := range policy.MissingSources(group, a) {
		all = append(all, invalid("/run", err.Error()))
	}
	return definition.Join(all...)
}
