package projectapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services"
	"muster/node/secrets/catalog"
	"muster/offers/acl"
	"muster/offers/registry/gate"
)

// call is a request to a handler of this node.
type call struct {
	method, path string
	query        url.Values
	body         any
	handler      feature.Handler // nil selects it by method and path
	mayBeMissing bool            // the status 404 is a success
}

// execute sends the requests of some work, and returns their warnings.
func (f *Feature) execute(ctx context.Context, w projects.Work) (warnings []string, _ error) {
	for _, action := range w.Actions {
		c, err := f.callFor(action)
		if err != nil {
			return nil, err
		}
		response, err := f.send(ctx, w.Caller, c)
		if err != nil {
			return nil, err
		}
		for _, header := range response.header.Values("Warning") {
			text, _ := strconv.Unquote(strings.TrimPrefix(header, "299 muster ")) // the handlers quote printable ASCII
			warnings = append(warnings, text)
		}
	}
	return warnings, nil
}

func (f *Feature) callFor(action projects.Action) (call, error) {
	force := url.Values{"force": {"true"}}
	switch a := action.(type) {
	case projects.UseItem:
		body := catalog.SetRequest{Version: a.Item.Version, NoRestart: !a.Restart}
		return call{method: http.MethodPut, path: a.Item.Kind.Path() + a.Item.Name, body: body}, nil

	case projects.PutServices:
		return f.putCall(a)
	case projects.DeleteService:
		force.Set("id", a.ID)
		return call{method: http.MethodDelete, path: "/v2/apps", query: force, mayBeMissing: true}, nil
	case projects.RollService:
		return call{method: http.MethodPost, path: "/v2/apps" + a.ID + "/restart", query: force}, nil
	case projects.KillTasks:
		return call{method: http.MethodDelete, path: "/v2/apps" + a.ID + "/tasks"}, nil
	case projects.StartMissing:
		query := url.Values{"exited": {strconv.FormatBool(a.Exited)}}
		return call{method: http.MethodDelete, path: "/v2/queue" + a.ID + "/delay", query: query, mayBeMissing: true}, nil

	case projects.CreateJob:
		return call{method: http.MethodPost, path: "/v0/scheduled-jobs", body: a.Definition}, nil
	case projects.ReplaceJob:
		return call{method: http.MethodPut, path: "/v0/scheduled-jobs/" + a.ID, body: a.Definition}, nil
	case projects.DeleteJob:
		query := url.Values{"stopCurrentJobRuns": {"true"}}
		return call{method: http.MethodDelete, path: "/v1/jobs/" + a.ID, query: query, mayBeMissing: true}, nil
	case projects.StartRun:
		return call{method: http.MethodPost, path: "/v1/jobs/" + a.ID + "/runs"}, nil
	case projects.StopRun:
		path := "/v1/jobs/" + a.ID + "/runs/" + a.Run + "/actions/stop"
		return call{method: http.MethodPost, path: path, mayBeMissing: true}, nil
	}
	return call{}, fmt.Errorf("unknown action %T", action)
}

func (f *Feature) putCall(put projects.PutServices) (call, error) {
	c := call{method: http.MethodPut, path: "/v2/apps", query: url.Values{"force": {"true"}, "partialUpdate": {"false"}}}
	if !put.Stored {
		c.query.Set("pull", strconv.FormatBool(put.Pull))
		c.body = put.Definitions
		return c, nil
	}

	u, err := StoredUpdate(put)
	c.handler = f.cfg.Marathon.UpdateHandler(u)
	return c, err
}

// StoredUpdate returns the update for definitions in their stored form.
func StoredUpdate(put projects.PutServices) (services.Update, error) {
	u := services.Update{Services: services.Change{}, Images: put.Images, Force: true}
	for _, text := range put.Definitions {
		a := &definition.App{}
		if err := json.Unmarshal(text, a); err != nil {
			return u, feature.Errorf(http.StatusUnprocessableEntity, "decode a stored definition: %w", err)
		}
		u.Services[a.ID] = a
	}
	return u, nil
}

// response is a ResponseWriter in memory.
type response struct {
	bytes.Buffer
	header http.Header
	err    error // that of the handler
}

func (r *response) Header() http.Header { return r.header }
func (r *response) WriteHeader(int)     {} // a handler reports a failure through its error

type responseKey struct{}

// newMux returns a Mux whose handlers pass their errors to send, with all causes.
func newMux(routes []feature.Route) *feature.Mux {
	for i := range routes {
		handle := routes[i].Handle
		routes[i].Handle = func(w http.ResponseWriter, r *http.Request) error {
			r.Context().Value(responseKey{}).(*response).err = handle(w, r)
			return nil
		}
	}
	return feature.NewMux(routes...)
}

// send serves a call with the permissions that the caller has now.
func (f *Feature) send(ctx context.Context, caller projects.Caller, c call) (*response, error) {
	if err := f.checkRole(caller); err != nil {
		return nil, err
	}
	var body []byte
	if c.body != nil {
		var err error
		if body, err = json.Marshal(c.body); err != nil {
			return nil, err
		}
	}

	w := &response{header: http.Header{}, err: feature.Errorf(http.StatusBadRequest, "invalid path %.300q", c.path)}
	target := url.URL{Path: c.path, RawQuery: c.query.Encode()}
	ctx = context.WithValue(ctx, responseKey{}, w)
	r, err := http.NewRequestWithContext(ctx, c.method, target.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r = feature.WithPrincipal(r, caller.Principal)
	if c.handler != nil {
		w.err = c.handler(w, r)
	} else {
		f.mux().ServeHTTP(w, r)
	}

	if c.mayBeMissing && feature.Status(w.err) == http.StatusNotFound {
		return w, nil
	}
	return w, w.err
}

// checkRole applies the audience of all routes that a project calls, which is feature.Deployers. A user that has been
// deleted must not count as a principal that only the ACLs limit.
func (f *Feature) checkRole(caller projects.Caller) error {
	g, isUser := f.cfg.ACLs.Grant(caller.Principal)
	if (isUser || caller.IsUser) && g.Role != acl.Admin && g.Role != acl.Deployer {
		return feature.Errorf(http.StatusForbidden, "the user %s may no longer deploy", caller.Principal)
	}
	return nil
}

// isRejection reports whether repeating a request would not help. Other errors pass with the leader or its scheduler.
func isRejection(err error) bool {
	if err == nil || errors.Is(err, context.Canceled) {
		return false
	}
	return feature.Status(err) != http.StatusServiceUnavailable || errors.Is(err, gate.ErrUnfinished)
}

// describe returns an error's text on one line.
func describe(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }
