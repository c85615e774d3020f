package marathon

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/services"
)

// tasks is GET /v2/tasks.
func (a *API) tasks(w http.ResponseWriter, r *http.Request) error {
	states := append(r.URL.Query()["status"], r.URL.Query()["status[]"]...)
	var list []services.Status
	if err := a.do(r, func(s *services.Scheduler, now time.Time) error {
		list = s.Services(now, func(id string) bool { return shown(r, s.App(id)) })
		return nil
	}); err != nil {
		return err
	}
	if accept := r.Header.Get("Accept"); strings.HasPrefix(accept, "text/plain") {
		return taskTable(w, list)
	}
	out := []Task{}
	for _, st := range list {
		for _, t := range tasksOf(st) {
			if len(states) == 0 || wantedState(t.State, states) {
				out = append(out, t)
			}
		}
	}
	return write(w, http.StatusOK, map[string]any{"tasks": out})
}

func wantedState(state string, wanted []string) bool {
	for _, s := range wanted {
		if s == "running" && state == "TASK_RUNNING" || s == "staging" && (state == "TASK_STAGING" || state == "TASK_STARTING") {
			return true
		}
	}
	return false
}

// taskTable is what scripts for HAProxy read: app, service port, and where its tasks are.
func taskTable(w http.ResponseWriter, list []services.Status) error {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	for _, st := range list {
		name := strings.ReplaceAll(strings.TrimPrefix(st.App.ID, "/"), "/", "_")
		ports := services.ServicePorts(st.App)
		if len(ports) == 0 {
			ports = []int{0}
		}
		for n, p := range ports {
			line := fmt.Sprintf("%s\t%d\t", name, p)
			for _, i := range st.Instances {
				if i.State == "TASK_RUNNING" && n < len(i.Ports) {
					line += fmt.Sprintf("%s:%d\t", i.Host, i.Ports[n])
				}
			}
			if _, err := fmt.Fprintln(w, line); err != nil {
				return err
			}
		}
	}
	return nil
}

// appTasks is /v2/apps/{id}/tasks[/{task}].
func (a *API) appTasks(w http.ResponseWriter, r *http.Request, id, task string) error {
	if r.Method != http.MethodGet && r.Method != http.MethodDelete {
		return only(w, http.MethodGet, http.MethodDelete)
	}
	if _, ok := strings.CutSuffix(id, "/*"); task != "" && !ok { // go-marathon makes the app's ID of the task's, and errs
		if err := a.do(r, func(s *services.Scheduler, _ time.Time) error {
			if owner := s.ServiceOf(task); owner != "" {
				id = owner
			}
			return nil
		}); err != nil {
			return err
		}
	}
	list, err := a.status(r, id)
	if err != nil {
		return err
	}
	host := r.URL.Query().Get("host")
	ids, out := []string{}, []Task{}
	for _, st := range list {
		for _, t := range tasksOf(st) {
			if (task == "" || t.ID == task || strings.HasPrefix(t.ID, task+".")) && (r.Method == http.MethodGet || host == "" || host == t.Host) {
				ids, out = append(ids, t.ID), append(out, t)
			}
		}
	}
	if task != "" && len(out) == 0 {
		return refuse(http.StatusNotFound, "Task '%s' does not exist", task)
	}
	if r.Method == http.MethodGet {
		return write(w, http.StatusOK, map[string]any{"tasks": out})
	}
	return a.kill(w, r, ids, func(killed []Task) any {
		if task != "" && len(killed) == 1 {
			return map[string]any{"task": killed[0]}
		}
		return map[string]any{"tasks": killed}
	})
}

// killTasks is POST /v2/tasks/delete.
func (a *API) killTasks(w http.ResponseWriter, r *http.Request) error {
	body, err := readBody(r)
	if err != nil {
		return err
	}
	var named struct{ IDs []string }
	if err := json.Unmarshal(body, &named); err != nil {
		return fmt.Errorf("%w: %w", app.ErrSyntax, err)
	}
	for _, id := range named.IDs {
		if !strings.Contains(id, ".") {
			return refuse(http.StatusBadRequest, "'%s' is no task's ID", id)
		}
	}
	return a.kill(w, r, named.IDs, func(killed []Task) any { return map[string]any{"tasks": killed} })
}

func (a *API) kill(w http.ResponseWriter, r *http.Request, ids []string, answer func([]Task) any) error {
	shrink := flag(r, "scale", false)
	if shrink && flag(r, "wipe", false) {
		return refuse(http.StatusBadRequest, "You cannot use scale and wipe at the same time.")
	}
	var killed []Task
	var d *services.Deployment
	err := a.do(r, func(s *services.Scheduler, now time.Time) error {
		for _, id := range ids {
			if err := a.may(r, s.App(s.ServiceOf(id))); err != nil {
				return err
			}
		}
		gone, deployment, err := s.Kill(now, ids, shrink, flag(r, "wipe", false), flag(r, "force", false))
		d, killed = deployment, []Task{}
		for _, i := range gone {
			killed = append(killed, tasksOf(services.Status{App: s.App(i.Service), Instances: []services.Instance{i}})...)
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case d != nil:
		return deployed(w, http.StatusOK, d)
	}
	return write(w, http.StatusOK, answer(killed))
}
