package marathon

import (
	"net/http"
	"time"

	"muster/node/frameworks/services"
)

// promoteApp serves POST /v2/apps/{id}/promote.
func (a *API) promoteApp(w http.ResponseWriter, r *http.Request, id string) error {
	promote := func(s *services.Scheduler, now time.Time, id string) (*services.Deployment, error) {
		return s.Promote(now, id, flag(r, "force", false))
	}
	return a.changeUpdate(w, r, "promote", id, promote)
}

type updateAction func(s *services.Scheduler, now time.Time, id string) (*services.Deployment, error)

// changeUpdate applies an action to a service's running update, and responds with its deployment.
func (a *API) changeUpdate(w http.ResponseWriter, r *http.Request, verb, id string, action updateAction) error {
	var d *services.Deployment
	if err := a.act(r, verb, id, func(s *services.Scheduler, now time.Time) (err error) {
		d, err = action(s, now, id)
		return err
	}); err != nil {
		return err
	}
	return writeDeployment(w, http.StatusOK, d)
}

// rebalanceApp serves POST /v2/apps/{id}/rebalance.
func (a *API) rebalanceApp(w http.ResponseWriter, r *http.Request, id string) error {
	if err := a.act(r, "rebalance", id, func(s *services.Scheduler, now time.Time) error {
		return s.Rebalance(now, id)
	}); err != nil {
		return err
	}
	return write(w, http.StatusAccepted, map[string]string{"id": id})
}

// act authorizes and runs an action that replaces a service's instances without changing its definition.
func (a *API) act(r *http.Request, verb, id string, action func(*services.Scheduler, time.Time) error) error {
	if err := rejectDryRun(r); err != nil {
		return err
	}
	return a.do(r, func(s *services.Scheduler, now time.Time) error {
		if !a.visibleAsApp(r)(s.App(id)) {
			return unknown(id)
		}
		if err := a.may(r, verb+" service "+id, s.App(id)); err != nil {
			return err
		}
		return action(s, now)
	})
}
