package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"muster/node/api"
	"muster/node/api/files"
	"muster/node/api/masterapi"
	"muster/node/gateway"
	"muster/node/link"
	"muster/offers"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/telemetry/metrics"
)

// Read is an in-process HTTP request for a cluster's full state.
type Read struct {
	Name, Method, Path, Type, Body string
}

// Reads lists the most common state requests: the operator API in both formats, and the legacy endpoint.
var Reads = []Read{
	{"GET_STATE as protobuf", "POST", "/api/v1", "application/x-protobuf", "\x08\x09"},
	{"GET_STATE as JSON", "POST", "/api/v1", "application/json", `{"type":"GET_STATE"}`},
	{"/state", "GET", "/state", "", ""},
}

// Do sends the request and returns the size of the response.
func (r Read) Do(h http.Handler) (int, error) {
	req := httptest.NewRequest(r.Method, r.Path, strings.NewReader(r.Body))
	if r.Type != "" {
		req.Header.Set("Content-Type", r.Type)
		req.Header.Set("Accept", r.Type)
	}
	w := &sink{header: http.Header{}, code: http.StatusOK}
	h.ServeHTTP(w, req)
	if w.code != http.StatusOK {
		return 0, fmt.Errorf("%s: %d %s", r.Name, w.code, w.text.String())
	}
	return w.size, nil
}

// sink is a ResponseWriter that counts the bytes of the response.
type sink struct {
	header http.Header
	code   int
	size   int
	text   bytes.Buffer // body of an error response
}

func (s *sink) Header() http.Header  { return s.header }
func (s *sink) WriteHeader(code int) { s.code = code }

func (s *sink) Write(b []byte) (int, error) {
	s.size += len(b)
	if s.code != http.StatusOK {
		s.text.Write(b)
	}
	return len(b), nil
}

// views serves the API's read requests from one fixed view of the cluster state.
type views struct{ *link.Replica }

func (v views) Watch(ctx context.Context) (*link.Watch, func(), error) {
	w, err := v.Replica.Watch(ctx)
	if err != nil {
		return nil, nil, err
	}
	return w, w.Close, nil
}

// nobody is a stub connection to the leader, for a gateway that only serves reads.
type nobody struct{}

func (nobody) Send(*protocol.GatewayToMaster) error { return errors.New("there is no leader") }

// reader returns an API handler that serves read requests from the given view of the cluster state.
func reader(v masterapi.Views) http.Handler {
	cfg := api.Config{Version: &mesos.VersionInfo{Version: new("sim")}}
	return masterapi.New(cfg, gateway.New(nobody{}, func(link.Position) {}, nil), v, files.New(nil, "", nil), metrics.New(), nil)
}

// State is a workload that reads a cluster's state while it changes.
type State struct {
	Failover
	Interval time.Duration // minimum interval between reads [0]
}

// StateRun is a running State workload with all agents registered.
type StateRun struct {
	run     *failoverRun
	replica *link.Replica
	handler http.Handler
	every   time.Duration
	links   int // number of links opened since Start
}

// Start registers all agents and builds the complete view.
func (w State) Start() (*StateRun, error) {
	s := &StateRun{replica: link.NewReplica(), every: w.Interval}
	r, err := w.start(func(e *protocol.ViewEvent) { s.replica.Apply(e) })
	if err != nil {
		return nil, err
	}
	s.run = r
	s.replica.Apply(&protocol.ViewEvent{Event: &protocol.ViewEvent_Synced{Synced: &protocol.Synced{}}})
	for i := range w.Agents {
		r.reregister(offers.Link(i+1), r.registration(i))
	}
	r.step(offers.Tick{})
	if r.registered != w.Agents {
		return nil, fmt.Errorf("only %d of %d agents are registered", r.registered, w.Agents)
	}
	s.handler = reader(views{s.replica})
	return s, nil
}

// Read changes the state by re-registering one agent, and then reads the state. It returns the duration of the read and
// the size of the response.
func (s *StateRun) Read(r Read) (took time.Duration, size int, err error) {
	time.Sleep(s.every)
	last := s.run.workload.Agents
	s.links++
	s.run.reregister(offers.Link(last+s.links), s.run.registration(last-1))
	s.run.step(offers.Tick{})
	took = elapsed(func() { size, err = r.Do(s.handler) })
	return took, size, err
}
