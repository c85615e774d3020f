package marathon

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/services"
)

// pods is /v2/pods and what is below it: {id}::status, {id}::versions and {id}::instances are of a pod.
func (a *API) pods(w http.ResponseWriter, r *http.Request) error {
	id, part, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/v2/pods"), "::")
	id = app.Path(strings.Trim(id, "/"), "/")
	part, below, _ := strings.Cut(part, "/")
	switch {
	case part == "status" && r.Method == http.MethodGet:
		return a.podStatus(w, r, id)
	case part == "versions" && r.Method == http.MethodGet:
		return a.podVersions(w, r, id, below)
	case part == "instances" && r.Method == http.MethodDelete:
		return a.killPods(w, r, id, below)
	case part != "":
		return refuse(http.StatusNotFound, "there is no such endpoint")
	}
	switch r.Method {
	case http.MethodHead:
		w.WriteHeader(http.StatusOK)
		return nil
	case http.MethodGet:
		return a.listPods(w, r, id)
	case http.MethodPost, http.MethodPut:
		return a.changePod(w, r, id)
	case http.MethodDelete:
		return a.deletePod(w, r, id)
	}
	return only(w, http.MethodHead, http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete)
}

// podsOf reads one pod, or all for "/".
func (a *API) podsOf(r *http.Request, id string) (list []services.Status, err error) {
	err = a.do(r, func(s *services.Scheduler, now time.Time) error {
		list = s.Services(now, func(other string) bool { return s.App(other).Pod != nil && (id == "/" || other == id) })
		if len(list) == 0 && id != "/" {
			return unknownPod(id)
		}
		return nil
	})
	return list, err
}

func unknownPod(id string) error {
	return refuse(http.StatusNotFound, "Pod '%s' does not exist", id)
}

func (a *API) listPods(w http.ResponseWriter, r *http.Request, id string) error {
	list, err := a.podsOf(r, id)
	if err != nil {
		return err
	}
	if id != "/" {
		return write(w, http.StatusOK, list[0].App.PodForm())
	}
	out := []app.PodForm{}
	for _, st := range list {
		out = append(out, st.App.PodForm())
	}
	return write(w, http.StatusOK, out)
}

// podDefinition is what a body makes of a pod: a whole definition, or one field that `muster service scale` sends.
func podDefinition(old *app.App, id string, raw map[string]any) (*app.App, error) {
	if n, ok := raw["instances"].(float64); ok && old != nil && len(raw) == 1 {
		if n < 0 || n > math.MaxInt32 || n != math.Trunc(n) {
			return nil, app.Errors{{Path: "/instances", Errors: []string{fmt.Sprintf("got %v, expected a whole number from 0 on", n)}}}
		}
		next := *old
		next.Instances = int(n)
		return &next, nil
	}
	if !app.IsPod(raw) {
		return nil, refuse(http.StatusConflict, "'%s' is a pod: its definition has containers", id)
	}
	if other, ok := raw["id"].(string); ok && app.Path(other, "/") != id {
		return nil, refuse(http.StatusBadRequest, "the id %s is not %s", other, id)
	}
	raw["id"] = id
	return app.PodOf(raw)
}

// changePod is POST /v2/pods, and PUT of one.
func (a *API) changePod(w http.ResponseWriter, r *http.Request, id string) error {
	body, err := readBody(r)
	if err != nil {
		return err
	}
	next, err := app.ParsePod(body)
	if err != nil {
		return err
	}
	code := http.StatusOK
	if r.Method == http.MethodPost {
		id, code = next.ID, http.StatusCreated
	} else if next.ID != id {
		return refuse(http.StatusBadRequest, "the id %s is not %s", next.ID, id)
	}
	var d *services.Deployment
	if err := a.do(r, func(s *services.Scheduler, now time.Time) (err error) {
		if old := s.App(id); old != nil && (r.Method == http.MethodPost || old.Pod == nil) {
			return refuse(http.StatusConflict, "A pod or app with id [%s] already exists.", id)
		}
		d, err = a.carryOut(r, s, now, services.Change{id: next}, flag(r, "force", false))
		next = s.App(id)
		return err
	}); err != nil {
		return err
	}
	w.Header().Set("Marathon-Deployment-Id", d.ID)
	w.Header().Set("Location", "/v2/pods"+id)
	return write(w, code, next.PodForm())
}

func (a *API) deletePod(w http.ResponseWriter, r *http.Request, id string) error {
	if err := a.do(r, func(s *services.Scheduler, now time.Time) error {
		if old := s.App(id); old == nil || old.Pod == nil {
			return unknownPod(id)
		}
		d, err := a.carryOut(r, s, now, services.Change{id: nil}, flag(r, "force", false))
		if err == nil {
			w.Header().Set("Marathon-Deployment-Id", d.ID)
		}
		return err
	}); err != nil {
		return err
	}
	w.WriteHeader(http.StatusAccepted)
	return nil
}

// podVersions are the times at which a pod was changed, or what it was then.
func (a *API) podVersions(w http.ResponseWriter, r *http.Request, id, version string) error {
	stamps := []string{}
	var one *app.App
	if err := a.do(r, func(s *services.Scheduler, _ time.Time) (err error) {
		if now := s.App(id); now == nil || now.Pod == nil {
			return unknownPod(id)
		}
		for _, old := range s.Versions(id) {
			stamps = append(stamps, old.Version)
		}
		if version != "" {
			one, err = earlier(s, id, version)
		}
		return err
	}); err != nil {
		return err
	}
	if one != nil {
		return write(w, http.StatusOK, one.PodForm())
	}
	return write(w, http.StatusOK, stamps)
}

// killPods ends an instance, or those that the body names.
func (a *API) killPods(w http.ResponseWriter, r *http.Request, id, instance string) error {
	ids := []string{instance}
	if instance == "" {
		body, err := readBody(r)
		if err != nil {
			return err
		}
		if err := json.Unmarshal(body, &ids); err != nil {
			return fmt.Errorf("%w: %w", app.ErrSyntax, err)
		}
	}
	killed := []PodInstance{}
	if err := a.do(r, func(s *services.Scheduler, now time.Time) error {
		pod := s.App(id)
		if pod == nil || pod.Pod == nil {
			return unknownPod(id)
		}
		if err := a.may(r, pod); err != nil {
			return err
		}
		for _, one := range ids {
			if s.ServiceOf(one) != id {
				return refuse(http.StatusNotFound, "Instance '%s' of pod '%s' does not exist", one, id)
			}
		}
		gone, _, err := s.Kill(now, ids, false, flag(r, "wipe", false), false)
		for _, i := range gone {
			killed = append(killed, podInstanceOf(pod, i))
		}
		return err
	}); err != nil {
		return err
	}
	if instance != "" {
		return write(w, http.StatusOK, killed[0])
	}
	return write(w, http.StatusOK, killed)
}

func (a *API) podStatus(w http.ResponseWriter, r *http.Request, id string) error {
	list, err := a.podsOf(r, id)
	if err != nil {
		return err
	}
	out := []PodStatus{}
	for _, st := range list {
		out = append(out, podStatusOf(st))
	}
	if id != "/" {
		return write(w, http.StatusOK, out[0])
	}
	return write(w, http.StatusOK, out)
}
