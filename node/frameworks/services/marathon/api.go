package marathon

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner"
	"muster/node/frameworks/services"
)

// Runner runs the services' scheduler where it leads.
type Runner = runner.Runner[*services.Scheduler, services.Event]

// Info is what the API tells of the node that leads.
type Info struct {
	Leader string // host:port of its API
	Port   int
	// May says why who asks may not run tasks as a user; it is not asked for reading.
	May func(r *http.Request, user string) error
	// Machines are the nodes that run tasks; nil: they are not known.
	Machines func(ctx context.Context) []placement.Machine
}

// API serves /v2 and /ping where the scheduler runs.
type API struct {
	run    *Runner
	info   Info
	mux    *http.ServeMux
	events *stream
	nodes  machines
}

// New returns the API of what run runs.
func New(run *Runner, info Info) *API {
	a := &API{run: run, info: info, mux: http.NewServeMux(), events: newStream()}
	a.handle("GET /ping", func(w http.ResponseWriter, _ *http.Request) error {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, err := io.WriteString(w, "pong")
		return err
	})
	a.handle("/v2/apps", a.apps)
	a.handle("/v2/apps/{rest...}", a.app)
	a.handle("/v2/pods", a.pods)
	a.handle("/v2/pods/{rest...}", a.pods)
	a.handle("GET /v2/tasks", a.tasks)
	a.handle("POST /v2/tasks/delete", a.killTasks)
	a.handle("GET /v2/deployments", a.deployments)
	a.handle("DELETE /v2/deployments/{id}", a.cancel)
	a.handle("/v2/groups", a.groups)
	a.handle("/v2/groups/{rest...}", a.groups)
	a.handle("GET /v2/events", a.serveEvents)
	a.handle("GET /v2/queue", a.queue)
	a.handle("DELETE /v2/queue/{rest...}", a.undelay)
	a.handle("GET /v2/info", a.tellInfo)
	a.handle("GET /v2/leader", func(w http.ResponseWriter, _ *http.Request) error {
		return write(w, http.StatusOK, map[string]string{"leader": a.info.Leader})
	})
	a.handle("GET /muster/v1/browse/services", a.summaries)
	a.handle("GET /muster/v1/browse/service", a.overview)
	a.handle("GET /muster/v1/browse/instances", a.instances)
	a.handle("GET /v2/plugins", func(w http.ResponseWriter, _ *http.Request) error {
		return write(w, http.StatusOK, map[string]any{"plugins": []any{}})
	})
	a.handle("/v2/", func(w http.ResponseWriter, r *http.Request) error {
		if strings.HasPrefix(r.URL.Path, "/v2/pods::") {
			return a.pods(w, r)
		}
		return refuse(http.StatusNotFound, "there is no such endpoint")
	})
	return a
}

func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) { a.mux.ServeHTTP(w, r) }

// refusal is an answer that is no success.
type refusal struct {
	code int
	body map[string]any
}

func (e *refusal) Error() string { return fmt.Sprint(e.body["message"]) }

func refuse(code int, format string, args ...any) error {
	return &refusal{code, map[string]any{"message": fmt.Sprintf(format, args...)}}
}

func (a *API) handle(pattern string, h func(http.ResponseWriter, *http.Request) error) {
	a.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		if err := h(w, r); err != nil {
			no := refusalOf(err)
			_ = write(w, no.code, no.body) // the client may have gone
		}
	})
}

// refusalOf chooses status and body for an error, in the words that clients look for.
func refusalOf(err error) *refusal {
	if no, ok := errors.AsType[*refusal](err); ok {
		return no
	}
	body := map[string]any{"message": err.Error()}
	code := http.StatusInternalServerError
	fields, invalid := errors.AsType[app.Errors](err)
	locked, held := errors.AsType[*services.LockedError](err)
	switch {
	case errors.Is(err, app.ErrSyntax):
		code, body["message"], body["details"] = http.StatusBadRequest, "Invalid JSON", err.Error()
	case invalid:
		code, body["message"], body["details"] = http.StatusUnprocessableEntity, "Object is not valid", fields
	case held:
		ids := []map[string]string{}
		for _, id := range locked.Deployments {
			ids = append(ids, map[string]string{"id": id})
		}
		code, body["deployments"] = http.StatusConflict, ids
	case errors.Is(err, services.ErrUnknown):
		code = http.StatusNotFound
	case errors.Is(err, services.ErrExists):
		code = http.StatusConflict
	case errors.Is(err, runner.ErrAway), errors.Is(err, runner.ErrNotStored), errors.Is(err, context.DeadlineExceeded):
		code = http.StatusServiceUnavailable
	}
	return &refusal{code, body}
}

func write(w http.ResponseWriter, code int, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_, err = w.Write(body)
	return err
}

// patience is how long a change may take to be stored.
const patience = 30 * time.Second

// do has f work with the scheduler.
func (a *API) do(r *http.Request, f func(s *services.Scheduler, now time.Time) error) error {
	ctx, cancel := context.WithTimeout(r.Context(), patience)
	defer cancel()
	return a.run.Do(ctx, f)
}

// carryOut applies a change, if who asks may run and end such tasks.
func (a *API) carryOut(r *http.Request, s *services.Scheduler, now time.Time, c services.Change, force bool) (*services.Deployment, error) {
	for id, next := range c {
		for _, d := range []*app.App{s.App(id), next} {
			if err := a.may(r, d); err != nil {
				return nil, err
			}
		}
	}
	d, err := s.Apply(now, c, force)
	if err != nil {
		return nil, err
	}
	if limit, err := strconv.ParseFloat(r.URL.Query().Get("undoAfterSeconds"), 64); err == nil && limit > 0 { // not Marathon's
		s.UndoAfter(now, d, time.Duration(limit*float64(time.Second)))
	}
	for _, id := range d.Apps() {
		a.posted(r, d.Previous[id], s.App(id))
	}
	return d, nil
}

func (a *API) may(r *http.Request, d *app.App) error {
	if d == nil || a.info.May == nil {
		return nil
	}
	if err := a.info.May(r, cmp.Or(d.User, "root")); err != nil {
		return refuse(http.StatusForbidden, "%s: %v", d.ID, err)
	}
	return nil
}

const maxBody = 4 << 20

func readBody(r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBody+1))
	if err == nil && len(body) > maxBody {
		err = fmt.Errorf("more than %d bytes", maxBody)
	}
	if err != nil {
		return nil, refuse(http.StatusBadRequest, "body: %v", err)
	}
	return body, nil
}

// flag reads a boolean of the query as clients write them: true, True, 1, or the name alone.
func flag(r *http.Request, name string, unset bool) bool {
	if !r.URL.Query().Has(name) {
		return unset
	}
	switch strings.ToLower(r.URL.Query().Get(name)) {
	case "", "true", "1", "yes":
		return true
	}
	return false
}

func only(w http.ResponseWriter, methods ...string) error {
	w.Header().Set("Allow", strings.Join(methods, ", "))
	return refuse(http.StatusMethodNotAllowed, "only %s", strings.Join(methods, ", "))
}
