package client_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"

	"muster/node/client"
	"muster/node/recordio"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// cluster is a fake scheduler endpoint with responses that the test controls.
type cluster struct {
	t        *testing.T
	mu       sync.Mutex
	sessions int
	calls    []*scheduler.Call

	subscribe func(session int, call *scheduler.Call, send func(...*scheduler.Event), gone <-chan struct{})
	answer    func(call *scheduler.Call) int // returns the HTTP status for a call; the default is 202
	send      func(...*scheduler.Event)      // sends to the open session
}

func (c *cluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet { // like Mesos, it has no list of addresses
		if r.URL.Path != "/health" {
			http.NotFound(w, r)
		}
		return
	}
	var call scheduler.Call
	if err := read(r, &call); err != nil {
		c.t.Error(err)
	}
	if call.GetType() == scheduler.Call_SUBSCRIBE {
		c.stream(w, r, &call)
		return
	}
	c.mu.Lock()
	c.calls = append(c.calls, &call)
	c.mu.Unlock()
	code := http.StatusAccepted
	if c.answer != nil {
		code = c.answer(&call)
	}
	w.WriteHeader(code)
}

func (c *cluster) stream(w http.ResponseWriter, r *http.Request, call *scheduler.Call) {
	w.Header().Set("Content-Type", r.Header.Get("Accept"))
	records := recordio.NewWriter(w)
	var mu sync.Mutex
	send := func(events ...*scheduler.Event) {
		mu.Lock()
		defer mu.Unlock()
		for _, e := range events {
			if err := write(record(records.Write), r, e); err != nil {
				return // the framework has disconnected
			}
		}
		_ = http.NewResponseController(w).Flush()
	}
	c.mu.Lock()
	c.sessions++
	n := c.sessions
	c.send = send
	c.mu.Unlock()
	w.Header().Set(client.StreamHeader, fmt.Sprint("session-", n))
	c.subscribe(n, call, send, r.Context().Done())
}

func (c *cluster) made() (types []scheduler.Call_Type) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, call := range c.calls {
		types = append(types, call.GetType())
	}
	return types
}

func offer() *scheduler.Event {
	return &scheduler.Event{Type: scheduler.Event_OFFERS.Enum(), Offers: &scheduler.Event_Offers{Offers: []*mesos.Offer{{
		Id: &mesos.OfferID{Value: new("o")}, FrameworkId: &mesos.FrameworkID{Value: new("f-0")},
		AgentId: &mesos.AgentID{Value: new("a")}, Hostname: new("h"),
	}}}}
}

func update(state mesos.TaskState) *scheduler.Event {
	return &scheduler.Event{Type: scheduler.Event_UPDATE.Enum(), Update: &scheduler.Event_Update{Status: &mesos.TaskStatus{
		TaskId: &mesos.TaskID{Value: new("t")}, AgentId: &mesos.AgentID{Value: new("a")},
		State: state.Enum(), Uuid: []byte("0123456789abcdef"),
	}}}
}

func heartbeat() *scheduler.Event {
	return &scheduler.Event{Type: scheduler.Event_HEARTBEAT.Enum()}
}

// launcher returns a test framework that launches a task on every offer and stops when the task has finished.
func launcher(ctx context.Context, s *client.Session, e *scheduler.Event) error {
	switch e.GetType() {
	case scheduler.Event_OFFERS:
		o := e.GetOffers().GetOffers()[0]
		return s.Accept(ctx, 5, []*mesos.OfferID{o.GetId()}, client.Launch(&mesos.TaskInfo{
			Name: new("t"), TaskId: &mesos.TaskID{Value: new("t")}, AgentId: o.GetAgentId(),
		}))
	case scheduler.Event_UPDATE:
		if e.GetUpdate().GetStatus().GetState() == mesos.TaskState_TASK_FINISHED {
			return client.ErrDone
		}
	}
	return nil
}

func TestRunLaunchesAcknowledgesAndTearsDown(t *testing.T) {
	c := &cluster{t: t}
	c.subscribe = func(_ int, _ *scheduler.Call, send func(...*scheduler.Event), gone <-chan struct{}) {
		send(subscribed(), heartbeat(), offer())
		<-gone
	}
	c.answer = func(call *scheduler.Call) int {
		if call.GetType() == scheduler.Call_ACCEPT {
			c.send(update(mesos.TaskState_TASK_RUNNING), update(mesos.TaskState_TASK_FINISHED))
		}
		return http.StatusAccepted
	}
	node := serve(t, client.Config{}, c)
	if err := client.Run(t.Context(), client.Framework{Info: info(), Handle: launcher, Teardown: true}, node); err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprint([]scheduler.Call_Type{scheduler.Call_ACCEPT, scheduler.Call_ACKNOWLEDGE, scheduler.Call_ACKNOWLEDGE, scheduler.Call_TEARDOWN})
	if got := fmt.Sprint(c.made()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestRunResubscribesAndReconciles(t *testing.T) {
	lost := &cluster{t: t} // a node that accepts the task and then fails
	lost.subscribe = func(_ int, _ *scheduler.Call, send func(...*scheduler.Event), _ <-chan struct{}) {
		send(subscribed(), heartbeat(), offer(), update(mesos.TaskState_TASK_RUNNING))
	}
	next := &cluster{t: t}
	next.subscribe = func(_ int, call *scheduler.Call, send func(...*scheduler.Event), gone <-chan struct{}) {
		if id := call.GetFrameworkId().GetValue(); id != "f-0" || call.GetSubscribe().GetFrameworkInfo().GetId().GetValue() != id {
			t.Errorf("the framework resubscribed with ID %q, want \"f-0\"", id)
		}
		send(subscribed(), heartbeat())
		<-gone
	}
	next.answer = func(call *scheduler.Call) int {
		if call.GetType() == scheduler.Call_RECONCILE {
			if tasks := call.GetReconcile().GetTasks(); len(tasks) != 1 || tasks[0].GetTaskId().GetValue() != "t" || tasks[0].GetAgentId().GetValue() != "a" {
				t.Errorf("the framework reconciled tasks %v, want only task \"t\" on agent \"a\"", tasks)
			}
			if len(next.made()) == 1 {
				next.send(heartbeat()) // no reconciliation response yet
			} else {
				next.send(update(mesos.TaskState_TASK_FINISHED))
			}
		}
		return http.StatusAccepted
	}
	f := client.Framework{Info: info(), Handle: launcher}
	if err := client.Run(t.Context(), f, serve(t, client.Config{}, lost), serve(t, client.Config{}, next)); err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprint([]scheduler.Call_Type{scheduler.Call_RECONCILE, scheduler.Call_RECONCILE, scheduler.Call_ACKNOWLEDGE})
	if got := fmt.Sprint(next.made()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if f.Info.GetId() != nil {
		t.Error("the caller's FrameworkInfo was modified")
	}
}

func TestRunStopsOnErrorEventAndCancel(t *testing.T) {
	c := &cluster{t: t}
	c.subscribe = func(_ int, _ *scheduler.Call, send func(...*scheduler.Event), gone <-chan struct{}) {
		send(&scheduler.Event{Type: scheduler.Event_ERROR.Enum(), Error: &scheduler.Event_Error{Message: new("Framework has been removed")}})
		<-gone
	}
	f := client.Framework{Info: info(), Handle: launcher, Teardown: true}
	err := client.Run(t.Context(), f, serve(t, client.Config{}, c))
	if !errors.Is(err, client.ErrRefused) || err.Error() != "run framework: framework refused: Framework has been removed" {
		t.Errorf("Run() returned %v, want ErrRefused because the framework was removed", err)
	}

	enough := errors.New("enough")
	ctx, cancel := context.WithCancelCause(t.Context())
	c = &cluster{t: t}
	c.subscribe = func(_ int, _ *scheduler.Call, send func(...*scheduler.Event), gone <-chan struct{}) {
		send(subscribed())
		<-gone
	}
	f.Handle = func(context.Context, *client.Session, *scheduler.Event) error {
		cancel(enough)
		return nil
	}
	if err := client.Run(ctx, f, serve(t, client.Config{}, c)); !errors.Is(err, enough) || errors.Is(err, client.ErrLeft) {
		t.Errorf("Run() returned %v, want the context's cause and not ErrLeft", err)
	}
	if got := fmt.Sprint(c.made()); got != "[TEARDOWN]" {
		t.Errorf("the framework made calls %s, want [TEARDOWN]", got)
	}
}

// TestRunReportsFailedTeardown checks that Run returns ErrLeft if no node is available for the teardown.
func TestRunReportsFailedTeardown(t *testing.T) {
	c := &cluster{t: t}
	c.subscribe = func(_ int, _ *scheduler.Call, send func(...*scheduler.Event), _ <-chan struct{}) { send(subscribed()) }
	ctx, cancel := context.WithCancel(t.Context())
	f := client.Framework{Info: info(), Handle: launcher, Teardown: true, Lost: func(error) { cancel() }}
	if err := client.Run(ctx, f, serve(t, client.Config{}, c)); !errors.Is(err, client.ErrLeft) || !errors.Is(err, context.Canceled) {
		t.Errorf("Run() returned %v, want both ErrLeft and context.Canceled", err)
	}
}

func TestRunTimesOutWithoutAvailableNode(t *testing.T) {
	node := serve(t, client.Config{}, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "no leader elected", http.StatusServiceUnavailable)
	}))
	err := client.Run(t.Context(), client.Framework{Info: info(), Handle: launcher, Patience: 1}, node)
	var status *client.StatusError
	if !errors.As(err, &status) || status.Code != http.StatusServiceUnavailable {
		t.Errorf("Run() returned %v, want status 503", err)
	}
	denied := serve(t, client.Config{}, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "who are you", http.StatusUnauthorized)
	}))
	if err := client.Run(t.Context(), client.Framework{Info: info(), Handle: launcher}, denied); !errors.As(err, &status) || status.Code != http.StatusUnauthorized {
		t.Errorf("Run() returned %v, want status 401", err)
	}
}

// TestRunSurvivesLeaderFailover checks that 503 responses during a failover end neither the stream nor the framework.
// Acknowledgements are retried, and failed launches are reconciled immediately.
func TestRunSurvivesLeaderFailover(t *testing.T) {
	c := &cluster{t: t}
	c.subscribe = func(_ int, _ *scheduler.Call, send func(...*scheduler.Event), gone <-chan struct{}) {
		send(subscribed(), update(mesos.TaskState_TASK_RUNNING), offer())
		<-gone
	}
	seen := map[scheduler.Call_Type]int{}
	var mu sync.Mutex
	c.answer = func(call *scheduler.Call) int {
		mu.Lock()
		defer mu.Unlock()
		seen[call.GetType()]++
		switch {
		case call.GetType() == scheduler.Call_RECONCILE:
			c.send(update(mesos.TaskState_TASK_FINISHED))
		case seen[call.GetType()] == 1:
			return http.StatusServiceUnavailable
		}
		return http.StatusAccepted
	}
	f := client.Framework{Info: info(), Handle: func(ctx context.Context, s *client.Session, e *scheduler.Event) error {
		if err := launcher(ctx, s, e); errors.Is(err, client.ErrDone) || !client.Temporary(err) {
			return err
		}
		return nil
	}}
	if err := client.Run(t.Context(), f, serve(t, client.Config{}, c)); err != nil {
		t.Fatal(err)
	}
	if want := map[scheduler.Call_Type]int{scheduler.Call_ACCEPT: 1, scheduler.Call_RECONCILE: 1, scheduler.Call_ACKNOWLEDGE: 3}; !maps.Equal(seen, want) || c.sessions != 1 {
		t.Errorf("the framework opened %d sessions and made calls %v, want 1 session and calls %v",
			c.sessions, seen, want)
	}
}

// TestRunSupportsManualAcknowledgement checks that Run does not acknowledge a status if Handle returns
// ErrUnacknowledged. The framework can then acknowledge the status itself.
func TestRunSupportsManualAcknowledgement(t *testing.T) {
	c := &cluster{t: t}
	c.subscribe = func(_ int, _ *scheduler.Call, send func(...*scheduler.Event), gone <-chan struct{}) {
		send(subscribed(), update(mesos.TaskState_TASK_RUNNING), update(mesos.TaskState_TASK_FINISHED), offer())
		<-gone
	}
	f := client.Framework{Info: info(), Handle: func(ctx context.Context, s *client.Session, e *scheduler.Event) error {
		switch e.GetType() {
		case scheduler.Event_UPDATE:
			return client.ErrUnacknowledged
		case scheduler.Event_OFFERS:
			if made := c.made(); len(made) != 0 {
				t.Errorf("the framework made calls %v before it handled its first offers, want none", made)
			}
			return errors.Join(client.ErrDone, s.Acknowledge(ctx, update(mesos.TaskState_TASK_FINISHED).GetUpdate().GetStatus()))
		}
		return nil
	}}
	if err := client.Run(t.Context(), f, serve(t, client.Config{}, c)); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(c.made()); got != "[ACKNOWLEDGE]" {
		t.Errorf("the framework made calls %s, want [ACKNOWLEDGE]", got)
	}
}

// TestRunResubscribesWithUpdatedSettings checks that a framework's updates to its own settings carry over to the next
// session.
func TestRunResubscribesWithUpdatedSettings(t *testing.T) {
	c := &cluster{t: t}
	c.subscribe = func(n int, call *scheduler.Call, send func(...*scheduler.Event), _ <-chan struct{}) {
		want := map[int]string{1: "f [a b] [a]", 2: "g [b c] [b c]", 3: "g [b c] [c]"}[n]
		if s := call.GetSubscribe(); fmt.Sprint(s.GetFrameworkInfo().GetName(), s.GetFrameworkInfo().GetRoles(), s.GetSuppressedRoles()) != strings.Replace(want, " ", "", 1) {
			t.Errorf("subscription %d is %v, want %s", n, s, want)
		}
		send(subscribed())
	}
	as := func(name string, roles ...string) *mesos.FrameworkInfo {
		return &mesos.FrameworkInfo{User: new("u"), Name: &name, Roles: roles}
	}
	times := 0
	f := client.Framework{Info: as("f", "a", "b"), Suppressed: []string{"a"}, Handle: func(ctx context.Context, s *client.Session, _ *scheduler.Event) error {
		switch times++; times {
		case 1:
			return errors.Join(s.Call(ctx, &scheduler.Call{Type: scheduler.Call_UPDATE_FRAMEWORK.Enum(), UpdateFramework: &scheduler.Call_UpdateFramework{
				FrameworkInfo: as("g", "b", "c"), SuppressedRoles: []string{"c"},
			}}), s.Suppress(ctx))
		case 2:
			return s.Revive(ctx, "b")
		}
		return client.ErrDone
	}}
	if err := client.Run(t.Context(), f, serve(t, client.Config{}, c)); err != nil {
		t.Fatal(err)
	}
}

// TestRunDiscoversOtherNodes checks that Run fails over to a node that was discovered rather than configured. It also
// checks that Run returns an error when the subscription is denied.
func TestRunDiscoversOtherNodes(t *testing.T) {
	last := &cluster{t: t}
	last.subscribe = func(_ int, _ *scheduler.Call, send func(...*scheduler.Event), gone <-chan struct{}) {
		send(subscribed(), update(mesos.TaskState_TASK_FINISHED))
		<-gone
	}
	next := serve(t, client.Config{}, last)
	first := &cluster{t: t}
	first.subscribe = func(_ int, _ *scheduler.Call, send func(...*scheduler.Event), _ <-chan struct{}) {
		send(subscribed())
	}
	mux := http.NewServeMux()
	mux.Handle("/", first)
	mux.HandleFunc("/muster/v1/endpoints", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"api": ["127.0.0.1:2", %q]}`, strings.TrimPrefix(next.Address(), "http://"))
	})
	f := client.Framework{Info: info(), Handle: launcher, Learn: true}
	if err := client.Run(t.Context(), f, serve(t, client.Config{}, mux)); err != nil {
		t.Fatal(err)
	}
	denied := serve(t, client.Config{}, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "tasks need credentials", http.StatusForbidden)
	}))
	if err := client.Run(t.Context(), f, denied); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "tasks need credentials") {
		t.Errorf("Run() returned %v, want ErrRefused with \"tasks need credentials\"", err)
	}
}
