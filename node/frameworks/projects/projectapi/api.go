package projectapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/apierror"
	"muster/node/frameworks/projects"
	"muster/node/lib/elements"
	"muster/offers/acl"
	"muster/offers/acl/mask"
)

// Path is the collection of projects. A project's path adds a slash and its name, and an action adds a colon and its
// own name, because a project's name can contain slashes.
const Path = "/muster/v1/projects"

const (
	maxBody     = 4 << 20
	maxWarnings = 16 // headers of a response
)

// Started is the response to a request that starts an operation.
type Started struct {
	Operation int              `json:"operation"` // its ID
	Project   *projects.Status `json:"project"`
}

// Routes declares the API.
func (f *Feature) Routes() []feature.Route {
	one := Path + "/{name...}"
	routes := []feature.Route{
		{Pattern: "GET " + Path, Handle: feature.JSON(f.serveList), Audience: feature.Everyone},
		{Pattern: "GET " + one, Handle: f.handler(serveRead), Audience: feature.Everyone},
		{Pattern: "PUT " + one, Handle: f.handler(serveSubmission), Audience: feature.Deployers, DryRun: true},
		{Pattern: "POST " + one, Handle: f.handler(serveAction), Audience: feature.Deployers, DryRun: true},
	}
	for i := range routes {
		rt := &routes[i]
		rt.Protocol = feature.Services
		rt.Forwarders = feature.AnyMember
		rt.Errors = feature.JSONErrors
		rt.MaxBody = maxBody
	}
	return routes
}

// request is a request for one project, whose group the caller may use.
type request struct {
	*http.Request
	w      http.ResponseWriter
	leader *leader
	caller projects.Caller
	grant  acl.Grant

	name, action string
	bodySize     int
}

func (f *Feature) handler(serve func(*request) error) feature.Handler {
	return func(w http.ResponseWriter, r *http.Request) (err error) {
		req := &request{Request: r, w: w, caller: projects.Caller{Principal: feature.Principal(r)}}
		req.grant, req.caller.IsUser = f.cfg.ACLs.Grant(req.caller.Principal)
		req.name, req.action, _ = strings.Cut(r.PathValue("name"), ":")
		if err := projects.CheckName(req.name); err != nil {
			return apierror.Translate(err)
		}
		if !req.grant.CoversGroup(projects.Group(req.name)) {
			return feature.Errorf(http.StatusForbidden,
				"you are limited to group %s, which does not contain the project %s", req.grant.Group, req.name)
		}
		if r.Method != http.MethodGet && req.isReadOnly(f.cfg.ACLs) {
			return feature.Errorf(http.StatusForbidden, "Principal '%s' is not authorized to change the project %s",
				req.caller.Principal, req.name)
		}

		if req.leader, err = f.currentLeader(); err != nil {
			return err
		}
		return apierror.Translate(serve(req))
	}
}

// isReadOnly reports whether the caller may run no tasks, and therefore sees no unmasked definitions.
func (r *request) isReadOnly(rules *acl.Rules) bool { return mask.Applies(rules, r.caller.Principal) }

func (r *request) errUnknownAction() error {
	return feature.Errorf(http.StatusNotFound, "a project has no action %.60q for the method %s", r.action, r.Method)
}

func (r *request) errUnknownProject() error {
	return feature.Errorf(http.StatusNotFound, "the project %s is not deployed", r.name)
}

// decode reads the body, which may be empty.
func (r *request) decode(into any) error {
	body, err := io.ReadAll(http.MaxBytesReader(r.w, r.Body, maxBody))
	if err == nil {
		err = elements.Services.CheckJSON(body)
	}
	if err == nil {
		r.bodySize = len(body)
		decoder := json.NewDecoder(bytes.NewReader(body))
		decoder.DisallowUnknownFields()
		err = decoder.Decode(into)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return feature.Errorf(http.StatusBadRequest, "body: %w", err)
	}
	return nil
}

// number parses a query parameter. It returns nil if that is missing.
func (r *request) number(name string) (*int, error) {
	text := r.URL.Query().Get(name)
	if text == "" {
		return nil, nil
	}
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return nil, feature.Errorf(http.StatusBadRequest, "%s: got %.40q, expected a number", name, text)
	}
	return new(int(n)), nil
}

// begin calls start, which starts an operation and returns its ID, and responds with it. Whoever starts an operation can
// end the ones in progress, and must therefore be allowed to change their services.
func (r *request) begin(start func(*projects.Project, projects.Cluster) (int, error)) error {
	var started Started
	err := r.leader.access(r.Context(), r.name, func(p *projects.Project, c projects.Cluster) (err error) {
		if err := r.leader.authorize(r.caller, c, p.Affected()); err != nil {
			return err
		}
		started.Operation, err = start(p, c)
		started.Project = p.Status(time.Now())
		return err
	})
	if err != nil {
		return err
	}
	return feature.WriteJSON(r.w, started)
}

func serveSubmission(r *request) error {
	if r.action != "" {
		return r.errUnknownAction()
	}
	var sub projects.Submission
	if err := r.decode(&sub); err != nil {
		return err
	}
	return r.deploy(func(p *projects.Project, c projects.Cluster) (*projects.Proposal, error) { return p.Prepare(c, sub) })
}

// deploy starts a release, or plans it.
func (r *request) deploy(propose func(*projects.Project, projects.Cluster) (*projects.Proposal, error)) error {
	revision, err := r.number("ifRevision")
	if err != nil {
		return err
	}
	assumed := r.URL.Query()["assume"]
	if len(assumed) > 0 && !feature.IsDryRun(r.Request) {
		return feature.Errorf(http.StatusBadRequest, "assume: got %.300q, but only a dry run accepts it", assumed[0])
	}
	identity := projects.Request{Caller: r.caller, IfRevision: revision}
	check := func(p *projects.Project, c projects.Cluster) (*projects.Proposal, *review, error) {
		proposal, err := propose(p, c)
		if err != nil {
			return nil, nil, err
		}
		result, err := r.leader.check(r.Context(), r.caller, c, proposal, assumed)
		if err != nil {
			return nil, nil, err
		}
		warnings := slices.Compact(slices.Sorted(slices.Values(result.warnings)))
		r.w.Header()["Warning"] = warnings[:min(len(warnings), maxWarnings)]
		return proposal, result, r.checkLimits(p, result)
	}

	if !feature.IsDryRun(r.Request) {
		return r.begin(func(p *projects.Project, c projects.Cluster) (int, error) {
			proposal, result, err := check(p, c)
			if err != nil {
				return 0, err
			}
			return p.Deploy(time.Now(), c, identity, proposal, result.redefined)
		})
	}

	var plan Plan
	err = r.leader.access(r.Context(), r.name, func(p *projects.Project, c projects.Cluster) error {
		proposal, result, err := check(p, c)
		if err == nil {
			plan = Plan{p.Plan(time.Now(), c, identity, proposal, result.redefined), result.changes}
		}
		return err
	})
	if err != nil {
		return err
	}
	return feature.WriteJSON(r.w, plan)
}

// checkLimits counts a submission twice, as the steps of its operation and as its release.
func (r *request) checkLimits(p *projects.Project, result *review) error {
	if r.grant.Role != acl.Deployer || (len(result.changes) == 0 && p.IsStored()) {
		return nil
	}
	return r.leader.cfg.CheckLimits(projects.Group(r.name), 2*r.bodySize, p.IsStored())
}

func serveAction(r *request) error {
	if r.action == string(projects.Rollback) {
		var body projects.RollbackRequest
		if err := r.decode(&body); err != nil {
			return err
		}
		return r.deploy(func(p *projects.Project, c projects.Cluster) (*projects.Proposal, error) {
			return p.PrepareRollback(c, body)
		})
	}

	kind := projects.OperationKind(r.action)
	commands := []projects.OperationKind{projects.Stop, projects.Start, projects.Restart, projects.Down}
	isCommand := slices.Contains(commands, kind)
	switch {
	case !isCommand && r.action != "cancel":
		return r.errUnknownAction()
	case feature.IsDryRun(r.Request):
		return feature.Errorf(http.StatusBadRequest, "this request does not support dryRun")
	case isCommand:
		return serveCommand(r, kind)
	}
	return r.begin(func(p *projects.Project, c projects.Cluster) (int, error) { return p.Cancel(c, r.caller) })
}

func serveCommand(r *request, kind projects.OperationKind) error {
	var cmd projects.Command
	if err := r.decode(&cmd); err != nil {
		return err
	}
	return r.begin(func(p *projects.Project, c projects.Cluster) (int, error) {
		ids, err := p.Select(c, kind, cmd)
		if err != nil {
			return 0, err
		}
		if len(ids) == 0 && !p.IsStored() {
			return 0, r.errUnknownProject()
		}

		feature.ReportChanged(r.Context(), ids...)
		if err := r.leader.authorize(r.caller, c, ids); err != nil {
			return 0, err
		}
		return p.Execute(time.Now(), c, r.caller, kind, cmd, ids)
	})
}
