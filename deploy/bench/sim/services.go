package sim

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/consensus"
	"muster/consensus/elect"
	"muster/node/feature"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/jobs/metronome"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/node/gateway"
	"muster/node/link"
	"muster/node/master"
	"muster/offers"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// Services is a workload in which a leader runs services on many simulated agents. The agents respond immediately. The
// leader runs the real master, state view, gateway, service scheduler and service API. Its Raft quorum is a single
// voter with a log on disk.
type Services struct {
	Services, Instances int // number of services, and instances per service
	Agents              int // number of agents, sized to just fit the tasks
	SpareTasks          int // extra task capacity per agent, for updates and jobs
	Dir                 string
}

// Start starts the first leader and registers all agents.
func (w Services) Start(ctx context.Context) (*ServicesRun, error) {
	r := &ServicesRun{workload: w}
	r.ctx, r.end = context.WithCancel(ctx)
	err := r.vote()
	if err == nil {
		err = r.Lead()
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// ServicesRun is a running Services workload.
type ServicesRun struct {
	workload Services
	ctx      context.Context // the Raft quorum runs until this context is done
	end      context.CancelFunc
	voting   sync.WaitGroup
	quorum   *consensus.Quorum
	term     uint64
	agents   fleet
	leader   *serviceLeader
}

// vote starts the Raft quorum and waits until it accepts operations.
func (r *ServicesRun) vote() (err error) {
	leads := make(chan struct{}, 1)
	none, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	r.quorum, err = consensus.New(consensus.Config{
		Node: "n", Dir: filepath.Join(r.workload.Dir, "n"), Nodes: func() []elect.Node { return []elect.Node{{ID: "n", Alive: true, Eligible: true}} },
		OnLead: func(ctx context.Context, _ uint64, _ *registry.State) { leads <- struct{}{}; <-ctx.Done() },
	}, consensus.Transport{Listener: none, Dial: func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }})
	if err != nil {
		return err
	}
	if err := r.quorum.Bootstrap(&registry.Op{Op: &registry.Op_InitCluster{InitCluster: &registry.InitCluster{ClusterId: new("c"), Name: new("c")}}}); err != nil {
		return err
	}
	ended := make(chan error, 1)
	r.voting.Go(func() { ended <- r.quorum.Run(r.ctx) })
	select {
	case <-leads:
		return nil
	case err := <-ended:
		return fmt.Errorf("the quorum stopped: %w", err)
	}
}

// AgentMemory returns the memory that the simulated agents use, in bytes. Callers subtract it to get the leader's
// memory usage.
func (r *ServicesRun) AgentMemory() int64 { return r.agents.kept.Load() }

// Close stops the leader and the quorum.
func (r *ServicesRun) Close() {
	r.depose()
	r.end()
	r.voting.Wait()
}

// serviceLeader holds the components of one leader. A simulated failover replaces all of them.
type serviceLeader struct {
	running sync.WaitGroup
	end     context.CancelFunc
	run     *marathon.Runner
	api     http.Handler
	jobs    *metronome.Runner
	jobAPI  http.Handler
}

func (r *ServicesRun) depose() {
	if r.leader != nil {
		r.leader.end()
		r.leader.running.Wait()
		r.leader = nil
	}
}

// Lead replaces the current leader and re-registers all agents. It returns when the new leader knows all agents and has
// a status for every instance.
func (r *ServicesRun) Lead() error {
	r.depose()
	r.term++
	ctx, end := context.WithCancel(r.ctx)
	l := &serviceLeader{end: end}
	r.leader = l
	m := master.New(master.Config{Core: offers.Config{AgentTimeout: time.Hour, AgentHeartbeat: time.Hour}, Info: func(id string) *mesos.MasterInfo {
		return &mesos.MasterInfo{Id: &id, Ip: proto.Uint32(0), Port: proto.Uint32(5050)}
	}}, r.quorum, nil)
	up := link.NewUplink("n", "gateway/1", fixed{link.Leadership{Peer: "n", Term: r.term}}, nil, m.GatewayAcceptor(), nil)
	gateway := gateway.New(up, func(link.Position) {}, nil)
	subscribe := func(ctx context.Context, info *mesos.FrameworkInfo) (runner.Session, error) {
		return gateway.SubscribeLocal(ctx, info)
	}
	var events *marathon.API
	l.run = newRunner(r, subscribe, services.Store, services.New, func(list []services.Event) { events.Publish(list) })
	l.jobs = newRunner(r, subscribe, jobs.Store, jobs.New, nil)
	l.jobAPI = feature.NewMux(metronome.Routes(l.jobs, metronome.Config{})...)
	events = marathon.New(l.run, marathon.Config{Leader: "n:5050", Port: 5050})
	l.api = feature.NewMux(events.Routes()...)
	l.running.Go(func() { m.Lead(ctx, r.term, r.quorum.State()) })
	for {
		if _, term := m.Leading(); term != 0 {
			break
		}
		time.Sleep(time.Millisecond)
	}
	l.running.Go(func() { _ = up.Run(ctx, gateway) }) // runs until the leader is replaced
	term, end := feature.NewTerms(r.quorum, func(time.Duration, error) {}).Begin(ctx, r.term)
	l.running.Go(func() { <-ctx.Done(); end() })
	l.run.Lead(term)
	l.jobs.Lead(term)
	if err := r.agents.registerAll(ctx, &l.running, r.workload, m.AgentAcceptor()); err != nil {
		return err
	}
	if err := await(r.ctx, l.jobs, func(*jobs.Scheduler) bool { return true }); err != nil {
		return err
	}
	return await(r.ctx, l.run, func(s *services.Scheduler) bool {
		return s.UnconfirmedCount() == 0 && int(r.agents.registered.Load()) == r.workload.Agents
	})
}

// newRunner returns a runner that stores a scheduler's state in the quorum. publish may be nil.
func newRunner[C runner.Core[E], E any](
	r *ServicesRun, subscribe runner.SubscribeFunc, store string,
	load func([32]byte, map[string][]byte, placement.Policy) (C, error), publish func([]E),
) *runner.Runner[C, E] {
	if publish == nil {
		publish = func([]E) {}
	}
	seed := [32]byte{byte(r.term)}
	return runner.New(runner.Config[C, E]{
		Store: store, Subscribe: subscribe, Publish: publish,
		New: func(entries map[string][]byte) (C, error) {
			return load(seed, entries, placement.Policy{Cluster: placement.EmptyCluster{}})
		},
	})
}

// await polls a scheduler until ok returns true.
func await[C runner.Core[E], E any](ctx context.Context, run *runner.Runner[C, E], ok func(C) bool) error {
	for done := false; ; {
		err := run.Do(ctx, func(s C, _ time.Time) error { done = ok(s); return nil })
		if done || err != nil && !errors.Is(err, runner.ErrNotLeader) {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// concurrently calls do for each index from 0 to n-1, from several goroutines, to simulate concurrent clients.
func concurrently(n int, do func(i int) error) error {
	const clients = 16
	errs := make([]error, clients)
	var calls sync.WaitGroup
	for c := range clients {
		calls.Go(func() {
			for i := c; i < n && errs[c] == nil; i += clients {
				errs[c] = do(i)
			}
		})
	}
	calls.Wait()
	return errors.Join(errs...)
}

func (r *ServicesRun) definition(i int) string {
	return fmt.Sprintf(`{"id": "/team%d/web%d", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32, "instances": %d,
		"labels": {"owner": "team%[1]d"}, "portDefinitions": [{"port": 0, "name": "http"}],
		"healthChecks": [{"protocol": "MESOS_HTTP", "portIndex": 0, "path": "/health"}]}`, i%100, i, r.workload.Instances)
}

// Deploy creates each service with a request of its own, and returns when all instances are healthy.
func (r *ServicesRun) Deploy() error {
	if err := concurrently(r.workload.Services, func(i int) error {
		return request(r.leader.api, http.MethodPost, "/v2/apps", r.definition(i))
	}); err != nil {
		return err
	}
	return r.awaitDeployments()
}

// Update changes the command of all services in one deployment, and returns when all instances are replaced.
func (r *ServicesRun) Update() error {
	list := make([]string, r.workload.Services)
	for i := range list {
		list[i] = strings.Replace(r.definition(i), "sleep 1000", "sleep 2000", 1)
	}
	if err := request(r.leader.api, http.MethodPut, "/v2/apps", "["+strings.Join(list, ",")+"]"); err != nil {
		return err
	}
	return r.awaitDeployments()
}

func (r *ServicesRun) awaitDeployments() error {
	return await(r.ctx, r.leader.run, func(s *services.Scheduler) bool { return len(s.Deployments()) == 0 })
}

// RunJobs creates jobs whose schedules never become due, and starts one run of each job. It returns when all runs have
// succeeded.
func (r *ServicesRun) RunJobs(count int) error {
	if err := concurrently(count, func(i int) error {
		return request(r.leader.jobAPI, http.MethodPost, "/v0/scheduled-jobs", fmt.Sprintf(`{"id": "job%d",
			"run": {"cmd": "true", "cpus": 0.1, "mem": 32},
			"schedules": [{"id": "leap", "cron": "%d 3 29 2 *", "startingDeadlineSeconds": 60}]}`, i, i%60))
	}); err != nil {
		return err
	}
	if err := concurrently(count, func(i int) error {
		return request(r.leader.jobAPI, http.MethodPost, fmt.Sprintf("/v1/jobs/job%d/runs", i), "")
	}); err != nil {
		return err
	}
	succeeded := 0
	return await(r.ctx, r.leader.jobs, func(s *jobs.Scheduler) bool {
		for ; succeeded < count; succeeded++ {
			if v, err := s.Job(fmt.Sprint("job", succeeded)); err != nil || v.History.Successes == 0 {
				return false
			}
		}
		return true
	})
}

func request(api http.Handler, method, path, body string) error {
	w := &sink{header: http.Header{}, code: http.StatusOK}
	api.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
	if w.code >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s: %d %s", method, path, w.code, w.text.String())
	}
	return nil
}

// Read requests a path of the Marathon or Metronome API, and returns the size of the response.
func (r *ServicesRun) Read(path string) (int, error) {
	api := r.leader.api
	if strings.HasPrefix(path, "/v1/") {
		api = r.leader.jobAPI
	}
	return Read{Name: path, Method: "GET", Path: path}.Do(api)
}
