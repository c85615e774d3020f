package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/consensus"
	"muster/consensus/elect"
	"muster/node/api"
	"muster/node/api/masterapi"
	"muster/node/client"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/node/gateway"
	"muster/node/link"
	"muster/node/master"
	"muster/offers"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// Services is a leader that runs services on many agents: the master with its view, a gateway, the services'
// scheduler and its API, and a quorum of one voter with its log on disk. Agents do at once what they are told.
type Services struct {
	Services, Instances int // instances of each
	Agents              int // which are just large enough
	Dir                 string
}

// Start has all agents come to a first leader.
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

// ServicesRun is the cluster.
type ServicesRun struct {
	workload Services
	ctx      context.Context // of the quorum
	end      context.CancelFunc
	voting   sync.WaitGroup
	quorum   *consensus.Quorum
	term     uint64
	agents   fleet
	leader   *serviceLeader
}

// vote starts the quorum, and returns when it takes operations.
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
	if err := r.quorum.Bootstrap(&registry.Op{Op: &registry.Op_InitCluster{InitCluster: &registry.InitCluster{ClusterId: proto.String("c"), Name: proto.String("c")}}}); err != nil {
		return err
	}
	ended := make(chan error, 1)
	r.voting.Go(func() { ended <- r.quorum.Run(r.ctx) })
	select {
	case <-leads:
		return nil
	case err := <-ended:
		return fmt.Errorf("the quorum ended: %w", err)
	}
}

// Own is how many bytes the agents take, which are in this process and no part of a leader.
func (r *ServicesRun) Own() int64 { return r.agents.kept.Load() }

// Close ends all of it.
func (r *ServicesRun) Close() {
	r.depose()
	r.end()
	r.voting.Wait()
}

// serviceLeader is what is lost with a leader.
type serviceLeader struct {
	running sync.WaitGroup
	end     context.CancelFunc
	run     *marathon.Runner
	api     http.Handler
}

func (r *ServicesRun) depose() {
	if r.leader != nil {
		r.leader.end()
		r.leader.running.Wait()
		r.leader = nil
	}
}

// Lead puts a new leader in the place of the one that there is, and has all agents come to it. It returns when
// it knows them and each instance, and has heard of it.
func (r *ServicesRun) Lead() error {
	r.depose()
	r.term++
	ctx, end := context.WithCancel(r.ctx)
	l := &serviceLeader{end: end}
	r.leader = l
	m := master.New(master.Config{Core: offers.Config{AgentTimeout: time.Hour, AgentHeartbeat: time.Hour}, Info: func(id string) *mesos.MasterInfo {
		return &mesos.MasterInfo{Id: &id, Ip: proto.Uint32(0), Port: proto.Uint32(5050)}
	}}, r.quorum, nil)
	up := link.NewUplink("n", "gateway/1", fixed{link.Leadership{Peer: "n", Term: r.term}}, nil, m.Gateways(), nil)
	gateway := gateway.New(up, func(link.Heard) {}, nil)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	node, err := client.New(client.Config{Address: listener.Addr().String()})
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	var events *marathon.API
	l.run = runner.New(runner.Config[*services.Scheduler, services.Event]{
		Store: services.Store, Node: node, Propose: r.quorum.Propose, Publish: func(list []services.Event) { events.Publish(list) },
		Entries: func() (out map[string][]byte) {
			r.quorum.Read(func(s *registry.State) { out = s.Entries(services.Store) })
			return out
		},
		New: func(entries map[string][]byte) (*services.Scheduler, error) {
			return services.New([32]byte{byte(r.term)}, entries, placement.Policy{})
		},
	})
	events = marathon.New(l.run, marathon.Info{Leader: "n:5050", Port: 5050})
	l.api = events
	l.running.Go(func() { m.Lead(ctx, r.term, r.quorum.State()) })
	for {
		if _, term := m.Leading(); term != 0 {
			break
		}
		time.Sleep(time.Millisecond)
	}
	l.running.Go(func() { _ = up.Run(ctx, gateway) }) // until it is deposed
	l.running.Go(func() {
		_ = api.Serve(ctx, listener, masterapi.Local(gateway, acl.Services), 100, nil, nil) // likewise
	})
	l.running.Go(func() { l.run.Lead(ctx) })
	if err := r.agents.come(ctx, &l.running, r.workload, m.Agents()); err != nil {
		return err
	}
	return r.await(func(s *services.Scheduler) bool {
		return s.Unheard() == 0 && int(r.agents.registered.Load()) == r.workload.Agents
	})
}

// await looks at the scheduler until it says yes.
func (r *ServicesRun) await(ok func(s *services.Scheduler) bool) error {
	for done := false; !done; {
		if err := r.leader.run.Do(r.ctx, func(s *services.Scheduler, _ time.Time) error { done = ok(s); return nil }); err != nil && !errors.Is(err, runner.ErrAway) {
			return err
		}
		select {
		case <-r.ctx.Done():
			return context.Cause(r.ctx)
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

// Deploy gives the leader all services, each by a call of its API, and returns when all instances are healthy.
func (r *ServicesRun) Deploy() error {
	const callers = 16
	errs := make([]error, callers)
	var calls sync.WaitGroup
	for c := range callers {
		calls.Go(func() {
			for i := c; i < r.workload.Services && errs[c] == nil; i += callers {
				errs[c] = r.post(fmt.Sprintf(`{"id": "/team%d/web%d", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32, "instances": %d, "labels": {"owner": "team%[1]d"},
					"portDefinitions": [{"port": 0, "name": "http"}], "healthChecks": [{"protocol": "MESOS_HTTP", "portIndex": 0, "path": "/health"}]}`, i%100, i, r.workload.Instances))
			}
		})
	}
	calls.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return r.await(func(s *services.Scheduler) bool { return len(s.Deployments()) == 0 })
}

func (r *ServicesRun) post(definition string) error {
	w := &sink{header: http.Header{}, code: http.StatusOK}
	r.leader.api.ServeHTTP(w, httptest.NewRequest("POST", "/v2/apps", bytes.NewReader([]byte(definition))))
	if w.code != http.StatusCreated {
		return fmt.Errorf("POST /v2/apps: %d %s", w.code, w.text.String())
	}
	return nil
}

// Read answers a GET of the scheduler's API, and returns the size of the answer.
func (r *ServicesRun) Read(path string) (int, error) {
	return Read{Name: path, Method: "GET", Path: path}.Do(r.leader.api)
}
