package metronome

import (
	"net/http"

	"muster/node/frameworks/app"
	"muster/node/frameworks/jobs"
	"muster/node/leader"
	"muster/offers/tenant"
)

// checkImageOwners applies placement.Policy.CheckImageOwners to a new definition.
func (r *request) checkImageOwners(job *jobs.Job) error {
	policy := r.scheduler.Policy()
	if len(policy.Directory().Tenants) == 0 {
		return nil
	}
	next, err := job.AsService()
	if err != nil {
		return err
	}
	var previous *app.App
	if existing := r.scheduler.Definition(job.ID); existing != nil {
		previous, _ = existing.AsService() // an invalid definition runs no image
	}
	warnings, err := policy.CheckImageOwners(tenant.PathOfJob(job.ID), previous, next)
	if err != nil {
		return leader.Errorf(http.StatusUnprocessableEntity, "job %s: %w", job.ID, err)
	}
	r.warnings = append(r.warnings, warnings...)
	return nil
}
