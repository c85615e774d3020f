package marathon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner"
	"muster/node/frameworks/services"
	"muster/node/volumes/worker"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

// Runner runs the services' scheduler while its node is the leader.
type Runner = runner.Runner[*services.Scheduler, services.Event]

// Info provides the API with information and callbacks from the node that serves it. All callbacks are optional.
type Info struct {
	Leader  string // host:port of the node's API
	Port    int
	TLSOnly bool // other machines must use HTTPS
	// May returns an error unless the caller may run tasks as the given user. The argument change describes the request
	// in the error message, as in "scale service /web". May is not called for read-only requests.
	May func(r *http.Request, change, user string) error
	// Grant returns the caller's role and group. Without a group, the caller is not limited to one.
	Grant func(r *http.Request) acl.Grant
	// MayManage returns an error if the caller is not allowed to manage the cluster.
	MayManage func(r *http.Request) error
	// TransferLeadership makes another node the leader.
	TransferLeadership func(ctx context.Context) error
	// Machines returns the nodes that run tasks, or nil if they are not known.
	Machines func(ctx context.Context) []placement.Machine
	// Addresses returns the names and addresses of a service.
	Addresses func(id string) Addresses
	// Unresponsive returns the IDs of the agents whose nodes do not respond.
	Unresponsive func() map[string]bool
	// Usage measures the tasks of the services that are listed for each agent ID. It omits agents that do not respond.
	Usage func(ctx context.Context, servicesByAgent map[string][]string, history bool) []TaskUsage
	// Volumes measures, backs up and restores volumes.
	Volumes *worker.Worker
	// Format returns the newest format that the quorum accepts. If it is nil, that is gate.Current.
	Format func() gate.Format
}

// API serves the Marathon endpoints /v2 and /ping on the node that runs the scheduler.
type API struct {
	run    *Runner
	info   Info
	mux    *http.ServeMux
	events *stream
	nodes  machines
}

// New returns the Marathon API for the scheduler of the given runner.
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
	a.handle("GET /v2/volumes", a.listVolumes)
	a.handle("POST /v2/volumes/{instance}/attach", a.attachVolumes)
	a.handle("POST /v2/volumes/{instance}/undelete", a.cancelWipe)
	a.handle("DELETE /v2/volumes/{instance}", a.wipeVolumes)
	a.handleVolumeTransfers()
	a.handle("GET /v2/deployments", a.deployments)
	a.handle("DELETE /v2/deployments/{id}", a.deleteDeployment)
	a.handle("/v2/groups", a.groups)
	a.handle("/v2/groups/{rest...}", a.groups)
	a.handle("GET /v2/events", a.serveEvents)
	a.handle("GET /v2/queue", a.queue)
	a.handle("DELETE /v2/queue/{rest...}", a.undelay)
	a.handle("GET /v2/info", a.serveInfo)
	a.handle("DELETE /v2/leader", a.abdicate)
	a.handle("GET /v2/leader", func(w http.ResponseWriter, _ *http.Request) error {
		return write(w, http.StatusOK, map[string]string{"leader": a.info.Leader})
	})
	a.handle("GET /muster/v1/browse/services", a.summaries)
	a.handle("GET /muster/v1/browse/service", a.overview)
	a.handle("GET /muster/v1/browse/instances", a.instances)
	a.handle("GET /muster/v1/browse/service-definition", a.definitionText)
	a.handle("GET "+UsagePath, a.usage)
	a.handle("GET /v2/schemas", serveSchemas)
	a.handle("GET /v2/schemas/{kind...}", serveSchemas)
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

func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	scheme := "http://"
	if a.info.TLSOnly {
		scheme = "https://"
	}
	w.Header().Set("X-Marathon-Leader", scheme+a.info.Leader)
	a.mux.ServeHTTP(w, r)
}

// refusal is an error that carries the HTTP status and body to respond with.
type refusal struct {
	code int
	body map[string]any
}

func (e *refusal) Error() string { return fmt.Sprint(e.body["message"]) }

func refuse(code int, format string, args ...any) error {
	return &refusal{code, map[string]any{"message": fmt.Sprintf(format, args...)}}
}

// invalid returns a validation error for one field.
func invalid(path, format string, args ...any) app.Errors {
	return app.Errors{{Path: path, Errors: []string{fmt.Sprintf(format, args...)}}}
}

func (a *API) handle(pattern string, h func(http.ResponseWriter, *http.Request) error) {
	a.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		err := a.checkURL(r)
		if err == nil {
			err = h(w, r)
		}
		if err != nil {
			no := refusalOf(err)
			_ = write(w, no.code, no.body) // the client may have disconnected
		}
	})
}

// refusalOf converts an error to an HTTP response. The response uses Marathon's messages, because clients match on
// their text.
func refusalOf(err error) *refusal {
	if no, ok := errors.AsType[*refusal](err); ok {
		return no
	}
	body := map[string]any{"message": err.Error()}
	code := http.StatusInternalServerError
	fields, isInvalid := errors.AsType[app.Errors](err)
	locked, isLocked := errors.AsType[*services.LockedError](err)
	switch {
	case errors.Is(err, app.ErrSyntax):
		code, body["message"], body["details"] = http.StatusBadRequest, "Invalid JSON", err.Error()
	case isInvalid:
		code, body["message"], body["details"] = http.StatusUnprocessableEntity, "Object is not valid", fields
	case isLocked:
		ids := []map[string]string{}
		for _, id := range locked.Deployments {
			ids = append(ids, map[string]string{"id": id})
		}
		code, body["deployments"] = http.StatusConflict, ids
	case errors.Is(err, services.ErrUnknown):
		code = http.StatusNotFound
	case errors.Is(err, services.ErrExists), errors.As(err, new(*services.StateError)):
		code = http.StatusConflict
	case errors.Is(err, runner.ErrNotLeader), errors.Is(err, runner.ErrNotStored), errors.Is(err, registry.ErrTooNew),
		errors.Is(err, context.DeadlineExceeded):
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

// storeTimeout is how long a request waits for the scheduler and for its change to be stored.
const storeTimeout = 30 * time.Second

// do runs f on the scheduler's goroutine and waits until the changes made by f are stored. The function f must not use
// the ResponseWriter, because f may still run after do has timed out.
func (a *API) do(r *http.Request, f func(s *services.Scheduler, now time.Time) error) error {
	ctx, cancel := context.WithTimeout(r.Context(), storeTimeout)
	defer cancel()
	return a.run.Do(ctx, f)
}

func only(w http.ResponseWriter, methods ...string) error {
	w.Header().Set("Allow", strings.Join(methods, ", "))
	return refuse(http.StatusMethodNotAllowed, "only %s", strings.Join(methods, ", "))
}
