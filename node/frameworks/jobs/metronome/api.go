package metronome

import (
	"cmp"
	"context"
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
	"muster/node/frameworks/claims"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/document"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner"
	"muster/node/lib/elements"
	"muster/offers/acl"
	"muster/offers/acl/mask"
	"muster/offers/tenant"
)

// Runner runs the job scheduler on the leader.
type Runner = runner.Runner[*jobs.Scheduler, jobs.Event]

// Scheduler provides exclusive access to the job scheduler. A call returns after its changes have been stored. Runner
// implements this interface.
type Scheduler interface {
	Do(ctx context.Context, f func(s *jobs.Scheduler, now time.Time) error) error
}

// Config configures the API.
type Config struct {
	Leader string // this node's API address; only the leader serves requests
	ACLs   ACLs   // if nil, everything is allowed
	// Services returns the services, which share group volumes with the jobs. It may be nil.
	Services func(context.Context) (placement.Workloads, error)
	// Holders returns the holders of resources that the sender of a request may know. It may be nil.
	Holders func(*http.Request) placement.Holders
	// HasTenants reports whether any group is a tenant. It may be nil.
	HasTenants func() bool
	// CheckLimits returns an error if a deployer may not add a number of bytes to a job. It may be nil.
	CheckLimits func(id string, growth int, exists bool) error
}

// ACLs authorizes callers. *acl.Rules implements it.
type ACLs interface {
	mask.Rules
	AuthorizeChange(principal, change, user string) error
	Grant(principal string) (g acl.Grant, isUser bool)
}

const (
	storeTimeout = 30 * time.Second
	maxBody      = 1 << 20
	maxForwarded = 4 << 20 // above maxBody, so that a large job is rejected in Metronome's format
	maxWarnings  = 8
)

// request holds an API request together with the scheduler that it may access.
type request struct {
	*http.Request
	cfg       *Config
	body      []byte
	scheduler *jobs.Scheduler
	now       time.Time
	warnings  []string
	services  placement.Workloads // see loadServices
}

// A handler returns the status code and the body of a successful response.
type handler func(r *request) (code int, response any, err error)

// planRoute changes nothing.
const planRoute = "POST /v0/scheduled-jobs/plan"

const metricsRoute = "GET /v1/metrics"

var handlers = map[string]handler{
	"GET /info":     showInfo,
	"GET /leader":   showLeader,
	metricsRoute:    showMetrics,
	"GET /v1/queue": listQueue,

	"GET /v1/jobs":                listJobs,
	"POST /v1/jobs":               createJob,
	"GET /v1/jobs/{id}":           showJob,
	"PUT /v1/jobs/{id}":           updateJob,
	"DELETE /v1/jobs/{id}":        deleteJob,
	"POST /v0/scheduled-jobs":     createJob,
	"PUT /v0/scheduled-jobs/{id}": updateScheduledJob,
	planRoute:                     planJob,

	"GET /v1/jobs/{id}/versions":           listVersions,
	"GET /muster/v1/browse/jobs":           listSummaries,
	"GET /muster/v1/browse/job":            showSummary,
	"GET /muster/v1/browse/job-definition": showDefinitionText,

	"GET /v1/jobs/{id}/runs":                      listRuns,
	"POST /v1/jobs/{id}/runs":                     startRun,
	"GET /v1/jobs/{id}/runs/{run}":                showRun,
	"POST /v1/jobs/{id}/runs/{run}/actions/stop":  stopRun,
	"POST /v1/jobs/{id}/runs/{run}/actions/retry": retryRun,

	"GET /v1/jobs/{id}/schedules":               listSchedules,
	"POST /v1/jobs/{id}/schedules":              createSchedule,
	"GET /v1/jobs/{id}/schedules/{schedule}":    showSchedule,
	"PUT /v1/jobs/{id}/schedules/{schedule}":    updateSchedule,
	"DELETE /v1/jobs/{id}/schedules/{schedule}": deleteSchedule,
}

// Routes declares the API of a job scheduler.
func Routes(scheduler Scheduler, cfg Config) (routes []feature.Route) {
	for pattern, handle := range handlers {
		rt := feature.Route{
			Pattern: pattern, Audience: feature.Deployers, MaxBody: maxForwarded,
			Protocol: feature.Services, Forwarders: feature.AnyMember, Errors: feature.JSONErrors,
		}
		switch {
		case pattern == planRoute:
			rt.DryRun, rt.Audit = true, feature.AuditNever
		case pattern == metricsRoute:
			rt.Audience = feature.ClusterReaders
		case strings.HasPrefix(pattern, "GET "):
			rt.Audience = feature.Everyone
		}
		rt.Handle = func(w http.ResponseWriter, r *http.Request) error {
			req := &request{Request: r, cfg: &cfg}
			if err := req.loadServices(); err != nil {
				return err
			}
			code, response, err := serve(scheduler, handle, w, req)
			if err != nil {
				return feature.WithDefaultStatus(apierror.Translate(err), http.StatusBadRequest)
			}
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(code)
			return feature.WriteJSON(w, response)
		}
		routes = append(routes, rt)
	}
	return append(routes, fallbackRoutes(routes)...)
}

// fallbackRoutes responds with 404 or 405 to the other requests below the API's paths. Without them, users who are not
// admins would get 403.
func fallbackRoutes(declared []feature.Route) (routes []feature.Route) {
	reject := func(w http.ResponseWriter, r *http.Request) error {
		feature.NewMux(declared...).ServeHTTP(w, r)
		return nil
	}
	for pattern, audience := range map[string]feature.Audience{
		"GET /v1/jobs/": feature.Everyone, "/v1/jobs": feature.Deployers, "/v1/jobs/": feature.Deployers,
		"/v0/scheduled-jobs": feature.Deployers, "/v0/scheduled-jobs/": feature.Deployers,
	} {
		routes = append(routes, feature.Route{
			Pattern: pattern, Handle: reject, Audience: audience, MaxBody: maxForwarded,
			Protocol: feature.Services, Forwarders: feature.AnyMember, Errors: feature.JSONErrors,
		})
	}
	return routes
}

func serve(scheduler Scheduler, handle handler, w http.ResponseWriter, r *request) (int, any, error) {
	var err error
	if r.body, err = io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody)); err != nil {
		return 0, nil, err
	}
	if err := elements.Default.CheckJSON(r.body); err != nil {
		return 0, nil, definition.Errors{{Path: "/", Errors: []string{err.Error()}}}
	}
	var source *document.Request
	if document.IsYAML(r.Request) && strings.Contains(r.Pattern, "/scheduled-jobs") {
		if source, err = r.convertYAML(); err != nil {
			return 0, nil, err
		}
	}
	var named struct{ ID string } // a job or a schedule
	if json.Unmarshal(r.body, &named) == nil {
		feature.ReportChanged(r.Context(), named.ID)
	}
	ctx, cancel := context.WithTimeout(r.Context(), storeTimeout)
	defer cancel()
	// If Do times out, the callback may still be running. Read the callback's results only if Do succeeds.
	var code int
	var response any
	err = scheduler.Do(ctx, func(s *jobs.Scheduler, now time.Time) (err error) {
		r.scheduler, r.now = s, now
		if r.cfg.Holders != nil {
			s.SetHolders(r.cfg.Holders(r.Request))
			defer s.SetHolders(nil)
		}
		// In the list of jobs, the parameter id is only a filter.
		if id := cmp.Or(r.jobID(), r.URL.Query().Get("id")); id != "" && r.URL.Path != "/muster/v1/browse/jobs" {
			if err := r.checkGroup(id); err != nil {
				return err
			}
		}
		if existing := s.Definition(r.jobID()); existing != nil && r.Method != http.MethodGet {
			if err := r.authorize(existing); err != nil {
				return err
			}
		}
		code, response, err = handle(r)
		return err
	})
	if err != nil {
		return 0, nil, source.Locate(err)
	}
	for _, text := range r.warnings[:min(len(r.warnings), maxWarnings)] {
		w.Header().Add("Warning", "299 muster "+strconv.Quote(text)) // RFC 7234, 5.5; the texts are printable ASCII
	}
	return code, response, nil
}

func (r *request) jobID() string { return r.PathValue("id") }

// authorize checks that the caller may run tasks as a job's user.
func (r *request) authorize(job *jobs.Job) error {
	if r.cfg.ACLs == nil {
		return nil
	}
	change, user := r.verb()+" job "+job.ID, cmp.Or(job.Run.User, "root")
	return feature.WithDefaultStatus(r.cfg.ACLs.AuthorizeChange(feature.Principal(r.Request), change, user),
		http.StatusForbidden)
}

func (r *request) grant() (g acl.Grant) {
	if r.cfg.ACLs != nil {
		g, _ = r.cfg.ACLs.Grant(feature.Principal(r.Request)) // other principals have no group
	}
	return g
}

// checkGroup returns an error if a job is outside the caller's group.
func (r *request) checkGroup(id string) error {
	if g := r.grant(); !g.CoversJob(id) {
		return feature.Errorf(http.StatusForbidden,
			"you are limited to group %s, so the job ID %.200q must begin with %q",
			g.Group, id, strings.ReplaceAll(g.Group[1:], "/", ".")+".")
	}
	return nil
}

// confine checks that a new definition stays within the caller's group.
func (r *request) confine(job *jobs.Job) error {
	if err := r.checkGroup(job.ID); err != nil || r.grant().Group == "" {
		return err
	}
	a, err := job.AsService()
	if err != nil {
		return err
	}
	previousRole := ""
	var previousDependencies []jobs.Dependency
	if existing := r.scheduler.Definition(job.ID); existing != nil {
		previousRole, previousDependencies = existing.Run.Role, existing.Dependencies
	}
	for _, d := range job.Dependencies { // a job cannot be deleted while another depends on it
		if err := r.checkGroup(d.ID); err != nil && !slices.Contains(previousDependencies, d) {
			return feature.Errorf(http.StatusForbidden, "job %s: dependencies: %w", job.ID, err)
		}
	}
	err = r.scheduler.Policy().CheckConfined(r.grant().Group, tenant.PathOfJob(job.ID), a, previousRole)
	if err := cmp.Or(err, r.checkClaims(job.ID)); err != nil {
		missing := errors.Join(r.scheduler.Policy().MissingSources(r.grant().Group, a)...)
		return feature.Errorf(http.StatusForbidden, "job %s: %w", job.ID, errors.Join(err, missing))
	}
	return r.confineMounts(job.ID, a)
}

// confineParameters keeps a user in a restricted group from choosing the input of a job that has more rights.
func (r *request) confineParameters(values map[string]string) error {
	job, group, path := r.scheduler.Definition(r.jobID()), r.grant().Group, tenant.PathOfJob(r.jobID())
	policy := r.scheduler.Policy()
	if job == nil || group == "" || !policy.Directory().Rules(group, path).Restricted {
		return nil
	}
	chosen := false
	for name, value := range values {
		p := job.Run.Parameters[name]
		chosen = chosen || p.Default == nil || *p.Default != value
	}
	if !chosen {
		return nil
	}
	a, err := job.AsService()
	if err != nil {
		return err
	}
	if err := policy.CheckTasksConfined(group, path, a); err != nil {
		return feature.Errorf(http.StatusForbidden, "parameters: you may start job %s only with its defaults: %w", job.ID, err)
	}
	return nil
}

// checkClaims rejects a new job that would share a DNS name with a job outside the caller's group.
func (r *request) checkClaims(id string) error {
	if r.scheduler.Definition(id) != nil {
		return nil
	}
	index := claims.Index{}
	for other := range r.scheduler.Templates(false) {
		index.Add(tenant.PathOfJob(other), claims.OfJob(other))
	}
	return index.Check(tenant.Rules{Group: r.grant().Group}, claims.OfJob(id))
}

// visibleJobs returns the jobs in the caller's group.
func (r *request) visibleJobs() []jobs.View {
	g := r.grant()
	return slices.DeleteFunc(r.scheduler.Jobs(), func(v jobs.View) bool { return !g.CoversJob(v.ID) })
}

// verb returns the verb that describes a request's change to a job, for use in error messages.
func (r *request) verb() string {
	switch {
	case strings.Contains(r.Pattern, "/schedules"):
		return "change the schedules of"
	case strings.HasSuffix(r.Pattern, "/stop"):
		return "stop a run of"
	case strings.HasSuffix(r.Pattern, "/runs"), strings.HasSuffix(r.Pattern, "/retry"):
		return "start"
	case r.Method == http.MethodDelete:
		return "delete"
	case r.Method == http.MethodPost:
		return "create"
	}
	return "update"
}

func invalid(path, text string) error { return definition.Errors{{Path: path, Errors: []string{text}}} }
