package marathon

import (
	"net/http"
	"time"

	"muster/node/frameworks/services"
)

// deployments is GET /v2/deployments.
func (a *API) deployments(w http.ResponseWriter, r *http.Request) error {
	out := []Deployment{}
	if err := a.do(r, func(s *services.Scheduler, now time.Time) error {
		for _, d := range s.Deployments() {
			v := deploymentOf(d)
			for n, action := range v.CurrentActions {
				if app := s.App(action.App); app != nil && len(app.ReadinessChecks) > 0 {
					v.CurrentActions[n].Readiness = readinessOf(s.Services(now, func(id string) bool { return id == action.App })[0])
				}
			}
			out = append(out, v)
		}
		return nil
	}); err != nil {
		return err
	}
	return write(w, http.StatusOK, out)
}

// cancel is DELETE /v2/deployments/{id}: it goes back to what was, or stops where it is with force.
func (a *API) cancel(w http.ResponseWriter, r *http.Request) error {
	id, force := r.PathValue("id"), flag(r, "force", false)
	var d *services.Deployment
	if err := a.do(r, func(s *services.Scheduler, now time.Time) error {
		c, err := s.Cancel(id, !force)
		if err != nil {
			return refuse(http.StatusNotFound, "DeploymentPlan %s does not exist", id)
		}
		if !force {
			d, err = a.carryOut(r, s, now, c, true)
		}
		return err
	}); err != nil {
		return err
	}
	if force {
		w.WriteHeader(http.StatusAccepted)
		return nil
	}
	return deployed(w, http.StatusOK, d)
}
