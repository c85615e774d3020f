package marathon

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/mover"
	"muster/offers/acl"
	"muster/offers/acl/mask"
	"muster/telemetry/workload"
)

// Runner runs the services' scheduler while its node is the leader.
type Runner = runner.Runner[*services.Scheduler, services.Event]

// Config provides the API with information and callbacks from the node that serves it. All callbacks are optional.
type Config struct {
	Leader  string // host:port of the node's API
	Port    int
	TLSOnly func() bool // reports whether other machines must use HTTPS; may be nil
	ACLs    ACLs        // if nil, everything is allowed
	// TransferLeadership makes another node the leader.
	TransferLeadership func(ctx context.Context) error
	// Machines returns the nodes that run tasks, or nil if they are not known.
	Machines func(ctx context.Context) []placement.Machine
	// Holders returns the holders of resources that the sender of a request may know.
	Holders func(*http.Request) placement.Holders
	// Addresses returns the names and addresses of a service.
	Addresses func(id string) Addresses
	// LacksIngress reports whether the cluster is known to have no ingress node. It may be nil.
	LacksIngress func() bool
	// OfflineMachines returns the nodes that are missing from a result of Machines, but may return. It may be nil.
	OfflineMachines func(online []placement.Machine) []placement.Machine
	// Unresponsive returns the IDs of the agents whose nodes do not respond.
	Unresponsive func() map[string]bool
	// Usage measures the tasks of the services that are listed for each agent ID. It omits agents that do not respond.
	Usage func(ctx context.Context, servicesByAgent map[string][]string, history bool) []TaskUsage
	// UsageHistory returns the history of a service. It may be nil.
	UsageHistory func(ctx context.Context, id string) (workload.History, error)
	// Jobs returns the jobs, which share group volumes with the services. It may be nil.
	Jobs func(context.Context) (placement.Workloads, error)
	// HasTenants reports whether any group is a tenant. It may be nil.
	HasTenants func() bool
	// CheckLimits returns an error if a deployer's update exceeds a cluster-wide limit.
	CheckLimits func(*services.Scheduler, services.Update) error
	// OnChange receives the services of each accepted request, before they are stored. It may be nil, and must not block.
	OnChange func(services.Change)
	// Volumes measures, backs up and restores volumes.
	Volumes *mover.Worker
	// UpgradeFinished is registry.State.UpgradeFinished. If it is nil, the upgrade is finished.
	UpgradeFinished func() bool
}

// ACLs authorizes callers. *acl.Rules implements it.
type ACLs interface {
	mask.Rules
	AuthorizeChange(principal, change, user string) error
	Grant(principal string) (g acl.Grant, isUser bool)
}

// API serves the Marathon endpoints /v2 and /ping on the node that runs the scheduler.
type API struct {
	run    *Runner
	info   Config
	events *stream
	nodes  machines
	claims claimIndex
}

// New returns the Marathon API for the scheduler of the given runner.
func New(run *Runner, info Config) *API {
	return &API{run: run, info: info, events: &stream{}}
}

func refuse(code int, format string, args ...any) error {
	return feature.Errorf(code, format, args...)
}

// invalid returns a validation error for one field.
func invalid(path, format string, args ...any) definition.Errors {
	return definition.Errors{{Path: path, Errors: []string{fmt.Sprintf(format, args...)}}}
}

func write(w http.ResponseWriter, code int, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_, _ = w.Write(body) // the client may have disconnected
	return nil
}

// storeTimeout is how long a request waits for the scheduler and for its change to be stored.
const storeTimeout = 30 * time.Second

// do runs f on the scheduler's goroutine and waits until the changes made by f are stored. The function f must not use
// the ResponseWriter, because f may still run after do has timed out.
func (a *API) do(r *http.Request, f func(s *services.Scheduler, now time.Time) error) error {
	ctx, cancel := context.WithTimeout(r.Context(), storeTimeout)
	defer cancel()
	return a.run.Do(ctx, func(s *services.Scheduler, now time.Time) error { return s.Storage().WithPlainNames(f(s, now)) })
}

func only(w http.ResponseWriter, methods ...string) error {
	w.Header().Set("Allow", strings.Join(methods, ", "))
	return refuse(http.StatusMethodNotAllowed, "only %s", strings.Join(methods, ", "))
}
