package node

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/node/access"
	"muster/node/admin"
	"muster/node/api"
	"muster/node/api/browse"
	"muster/node/api/masterapi"
	"muster/node/client"
	"muster/node/config"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/jobs/metronome"
	"muster/node/frameworks/kubernetes/clusters"
	"muster/node/frameworks/kubernetes/spec"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/node/leader"
	"muster/node/peers"
	"muster/node/secrets"
	"muster/node/volumes/worker"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// schedulers holds the built-in service and job schedulers and their APIs. The schedulers run only on the leader. Other
// nodes forward API requests to the leader.
type schedulers struct {
	run     *marathon.Runner
	api     *marathon.API
	volumes *worker.Worker
	jobs    *metronome.Runner
	cron    http.Handler // the jobs API
	secrets *secrets.Store
	local   *pipe          // connects the schedulers to this node's gateway
	client  *client.Client // uses local
	away    *http.Transport

	kubernetes http.HandlerFunc
	clusters   atomic.Pointer[clusters.Supervisor] // nil unless this node is the leader

	recovery      http.Handler
	registrations registrations

	// inTerm starts a goroutine that ends with the leadership. Only a running scheduler may call it.
	inTerm func(run func(context.Context))
}

const (
	servicesProtocol          = "services/1"
	maxConcurrentServiceCalls = 1024        // limit on concurrent requests
	maxServiceCall            = 4 << 20     // limit on a request body, in bytes
	serviceCallTimeout        = time.Minute // how long to wait for the leader's response headers
	leaderWait                = 10 * time.Second
)

// principalHeader is the HTTP header in which a forwarding node tells the leader the client's authenticated principal.
const principalHeader = "Muster-Principal"

func (n *Node) newServices() (*schedulers, error) {
	s := &schedulers{local: newPipe(), secrets: n.secrets.Store, kubernetes: n.serveKubernetes}
	nodes, err := client.New(client.Config{Address: "127.0.0.1", Transport: &http.Transport{DialContext: s.local.dial, MaxIdleConnsPerHost: 4}})
	if err != nil {
		return nil, err
	}
	s.client, s.recovery = nodes, n.recoveryAPI()
	s.run = newRunner(n, nodes, services.Store, newServiceScheduler, n.publishServiceEvents)
	s.jobs = newRunner(n, nodes, jobs.Store, n.newJobScheduler, n.jobEventReporter())
	may := func(r *http.Request, change, user string) error {
		return n.acls.AuthorizeChange(r.Header.Get(principalHeader), change, user)
	}
	grant := func(r *http.Request) acl.Grant {
		g, _ := n.acls.Grant(r.Header.Get(principalHeader))
		return g
	}
	address := n.cfg.AdvertisedAPI()
	s.cron = metronome.New(s.jobs, metronome.Config{Leader: address, Authorize: may, Grant: grant})
	_, port := config.HostPort(address)
	s.volumes = n.newVolumeWorker(s)
	s.api = marathon.New(s.run, marathon.Info{
		Leader: address, Port: port, TLSOnly: n.cfg.TLSOnly, May: may, Grant: grant, Machines: n.machines,
		Unresponsive: n.unresponsiveAgents, Addresses: n.serviceAddresses, Usage: n.measureTasks, Volumes: s.volumes,
		MayManage: func(r *http.Request) error {
			return n.acls.Authorize(r.Header.Get(principalHeader), acl.ManageCluster)
		},
		Format:             n.quorumFormat,
		TransferLeadership: func(ctx context.Context) error { return n.quorum.TransferLeadership(ctx) },
	})
	transport := n.peers.Transport(servicesProtocol)
	dial := transport.DialContext
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err != nil {
			// Wrap the error as a dial error, so that client.Untaken reports that the call had no effect.
			return nil, &net.OpError{Op: "dial", Net: network, Err: err}
		}
		return c, nil
	}
	s.away = transport
	return s, nil
}

// machines returns the nodes that run tasks, according to this node's view.
func (n *Node) machines(ctx context.Context) (out []placement.Machine) {
	v, err := n.views.Snapshot(ctx)
	if err != nil {
		return nil // without a view, the scheduler learns about the machines from offers
	}
	for _, a := range v.Agents() {
		m := n.withHistories(placement.MachineOf(a.GetAgentInfo(), a.GetTotalResources()...))
		out = append(out, m.InUse(a.GetAllocatedResources(), !a.GetActive() || a.GetDeactivated()))
	}
	return out
}

// unofferedMachines implements placement.Policy.Unoffered.
func (n *Node) unofferedMachines() (out []placement.Machine) {
	v := n.views.Latest()
	if v == nil {
		return nil
	}
	for _, a := range v.Agents() {
		m := n.withHistories(placement.MachineOf(a.GetAgentInfo(), a.GetTotalResources()...))
		taken := slices.Concat(a.GetAllocatedResources(), a.GetOfferedResources())
		out = append(out, m.InUse(taken, !a.GetActive() || a.GetDeactivated()))
	}
	return out
}

// newRunner returns the runner for a built-in scheduler. While this node is the leader, the runner runs the scheduler
// with the state persisted in store.
func newRunner[C runner.Core[E], E any](n *Node, nodes *client.Client, store string, begin func([32]byte, map[string][]byte, placement.Policy) (C, error), publish func([]E)) *runner.Runner[C, E] {
	return runner.New(runner.Config[C, E]{
		Store: store, Node: nodes, Log: n.log, Propose: n.registrar.Propose, Publish: publish,
		Entries: n.storeReader(store),
		New: func(entries map[string][]byte) (C, error) {
			var seed [32]byte
			_, _ = rand.Read(seed[:]) // never fails
			policy := n.taskPolicy
			policy.Inventories = n.services.registrations.listInventories
			policy.Agents, policy.Unoffered = n.storedAgents, n.unofferedMachines
			policy.QuorumFormat, policy.AgentFormat = n.quorumFormat, n.agentFormat
			policy.IsPushed = n.images.Has
			n.quorum.Read(func(s *registry.State) {
				policy.HomeRegion = cmp.Or(policy.HomeRegion, s.Cluster().GetHomeRegion())
			})
			return begin(seed, entries, policy)
		},
	})
}

// lead runs the schedulers until ctx is canceled.
func (s *schedulers) lead(ctx context.Context) {
	var both sync.WaitGroup
	s.inTerm = func(run func(context.Context)) { both.Go(func() { run(ctx) }) }
	both.Go(func() { s.run.Lead(ctx) })
	both.Go(func() { s.jobs.Lead(ctx) })
	both.Wait()
	s.volumes.Reset()
}

// ServeHTTP routes a request to the service or job scheduler. It is called on the leader.
func (s *schedulers) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == SchedulersPath {
		health := s.health()
		health.SecretsLocked = s.secrets.Locked()
		peers.WriteJSON(w, health)
		return
	}
	if strings.HasPrefix(r.URL.Path, spec.Path) {
		s.kubernetes(w, r)
		return
	}
	if strings.HasPrefix(r.URL.Path, services.RecoveryPath) {
		s.recovery.ServeHTTP(w, r)
		return
	}
	if isJobsPath(r.URL.Path) {
		s.cron.ServeHTTP(w, r)
		return
	}
	s.api.ServeHTTP(w, r)
}

// serveServices serves the scheduler API to the built-in frameworks, and serves requests forwarded by other members.
func (n *Node) serveServices(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		return api.Serve(ctx, n.services.local, masterapi.Local(n.gateway, acl.Services), maxConcurrentServiceCalls, nil, n.log)
	})
	g.Go(func() error {
		return api.Serve(ctx, n.mesh.Listener(servicesProtocol), n.orUndeclared(leader.Services, http.HandlerFunc(n.serviceCallOfMember)), maxConcurrentServiceCalls, nil, n.log)
	})
	return g.Wait()
}

// serviceHandlers returns the client-facing endpoints of the service and job APIs.
func (n *Node) serviceHandlers() map[string]http.Handler {
	h := http.HandlerFunc(n.serviceCall)
	out := map[string]http.Handler{"/v2/": h, "/ping": h, "/v1/jobs": h, "/v1/jobs/": h, "/v1/queue": h, "/v0/scheduled-jobs": h, "/v0/scheduled-jobs/": h}
	out["GET /info"], out["GET /leader"], out["GET /v1/metrics"] = h, h, h
	out["GET "+SchedulersPath] = h
	out[recoveryRoute], out[confirmRoute], out[discardRoute] = h, h, h
	out[marathon.UploadRoute] = http.HandlerFunc(n.serviceUpload)
	out["POST "+marathon.GroupRestorePath] = http.HandlerFunc(n.serviceUpload)
	for _, route := range clusters.Routes {
		out[route] = h
	}
	for _, list := range []string{ // only the leader serves these lists
		"services", "service", "instances", "service-definition", "service-usage", "jobs", "job", "job-definition",
	} {
		out["GET "+browse.Path+list] = h
	}
	return out
}

func (n *Node) serviceCallOfMember(w http.ResponseWriter, r *http.Request) {
	if !n.services.run.Leading() {
		http.Error(w, admin.ErrNotLeading.Error(), http.StatusMisdirectedRequest)
		return
	}
	// Only the leader can check membership. A node that has just restarted has not replayed its Raft log yet.
	if err := n.leader.IsMember(admin.Forwarder(r.Context())); err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	n.serveSchedulers(w, r)
}

// serveSchedulers serves a request on the leader. It checks the user's role again, because the node that received the
// request may have outdated users.
func (n *Node) serveSchedulers(w http.ResponseWriter, r *http.Request) {
	if n.auth.Users.Stale() { // the leader's own copy is updated shortly after each change
		if err := n.users.Refresh(r.Context()); err != nil && n.auth.Users.Stale() {
			writeUnavailable(w, err.Error())
			return
		}
	}
	principal := r.Header.Get(principalHeader)
	if g, isUser := n.acls.Grant(principal); isUser && !access.Allows(g, r) {
		http.Error(w, fmt.Sprintf("User '%s' is not authorized (role: %s)", principal, g), http.StatusForbidden)
		return
	}
	access.GuardDryRun(n.services).ServeHTTP(w, r) // a forwarding node of an earlier release does not check
}

// serviceCall serves a request on the leader or forwards it there. During an election it waits for the new leader.
func (n *Node) serviceCall(w http.ResponseWriter, r *http.Request) {
	r.Header.Set(principalHeader, api.Principal(r))
	body, err := readBodyUTF8(w, r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), leaderWait)
	defer cancel()
	for {
		r.Body = io.NopCloser(bytes.NewReader(body))
		n.leader.AwaitLeader(ctx)
		if n.services.run.Leading() {
			n.serveSchedulers(w, r)
			return
		}
		response, err := n.forwardToLeader(r, body)
		switch {
		case err == nil && response.StatusCode != http.StatusMisdirectedRequest:
			peers.PassOn(w, response)
			return
		case err == nil:
			response.Body.Close()
		case r.Method != http.MethodGet && !client.Untaken(err) && !errors.Is(err, peers.ErrNoLeader):
			writeUnavailable(w, "the leader was lost: the request may or may not have been applied: "+err.Error())
			return
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			writeUnavailable(w, cmp.Or(err, peers.ErrNoLeader).Error())
			return
		}
	}
}

// readBodyUTF8 reads the request body and converts it to UTF-8. The body may come from a file that was saved in another
// encoding.
func readBodyUTF8(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	limit := int64(maxServiceCall)
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	return mesos.Text(body), err
}

// forwardToLeader sends a service or job API request to the leader.
func (n *Node) forwardToLeader(r *http.Request, body []byte) (*http.Response, error) {
	l, ok := n.mesh.Directory().Leadership()
	if !ok || l.Leader == n.mesh.ID() || n.peers.Unresponsive(l.Leader) {
		return nil, peers.ErrNoLeader
	}
	u := url.URL{Scheme: "http", Host: net.JoinHostPort(string(l.Leader), "0"), Path: r.URL.Path, RawQuery: r.URL.RawQuery}
	request, err := http.NewRequestWithContext(r.Context(), r.Method, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = r.Header.Clone()
	return peers.Exchange(n.services.away, request, serviceCallTimeout)
}

// writeUnavailable responds with 503 in Marathon's error format.
func writeUnavailable(w http.ResponseWriter, why string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusServiceUnavailable)
	peers.WriteJSON(w, map[string]string{"message": why})
}
