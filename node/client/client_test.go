package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/node/recordio"
	"muster/offers/mesos"
	"muster/offers/mesos/agent"
	"muster/offers/mesos/master"
	"muster/offers/mesos/scheduler"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// serve starts an HTTP server with handler h and returns a Client for it.
func serve(t *testing.T, cfg client.Config, h http.Handler) *client.Client {
	t.Helper()
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	cfg.Address = s.URL
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// read decodes a request according to its Content-Type.
func read(r *http.Request, m proto.Message) error {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	if r.Header.Get("Content-Type") == string(client.JSON) {
		return mesos.UnmarshalJSON(body, m)
	}
	return mesos.Unmarshal(body, m)
}

// write encodes a response according to the request's Accept header.
func write(w io.Writer, r *http.Request, m proto.Message) error {
	body, err := proto.Marshal(m)
	if r.Header.Get("Accept") == string(client.JSON) {
		body, err = mesos.MarshalJSON(m)
	}
	if err != nil {
		return err
	}
	_, err = w.Write(body)
	return err
}

func formats(t *testing.T, test func(t *testing.T, format client.Format)) {
	for _, format := range []client.Format{client.Protobuf, client.JSON} {
		t.Run(string(format), func(t *testing.T) { test(t, format) })
	}
}

func TestOperatorCallReturnsResponse(t *testing.T) {
	formats(t, func(t *testing.T, format client.Format) {
		c := serve(t, client.Config{Format: format, Principal: "p", Secret: "s"}, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var call master.Call
			who, secret, _ := r.BasicAuth()
			if err := read(r, &call); err != nil || call.GetType() != master.Call_GET_HEALTH || who != "p" || secret != "s" || r.URL.Path != "/api/v1" {
				t.Errorf("the server received call %v (error %v) with credentials %s:%s at %s, want GET_HEALTH with "+
					"p:s at /api/v1", &call, err, who, secret, r.URL)
			}
			w.Header().Set("Content-Type", string(format))
			if err := write(w, r, &master.Response{Type: master.Response_GET_HEALTH.Enum(), GetHealth: &master.Response_GetHealth{Healthy: new(true)}}); err != nil {
				t.Error(err)
			}
		}))
		reply, err := c.Get(t.Context(), master.Call_GET_HEALTH)
		if err != nil || !reply.GetGetHealth().GetHealthy() {
			t.Errorf("GET_HEALTH returned %v, %v; want a healthy response", reply, err)
		}
	})
}

func TestStatusErrorHasCodeAndText(t *testing.T) {
	c := serve(t, client.Config{}, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "no leader elected", http.StatusServiceUnavailable)
	}))
	_, err := c.Get(t.Context(), master.Call_GET_STATE)
	var status *client.StatusError
	if !errors.As(err, &status) || status.Code != 503 || status.Text != "no leader elected" || !client.Temporary(err) {
		t.Errorf("got error %v, want a temporary error with status 503 and the server's text", err)
	}
	if !strings.HasSuffix(err.Error(), ": 503 Service Unavailable: no leader elected") || !strings.HasPrefix(err.Error(), "GET_STATE: POST http://") {
		t.Errorf("got error %q, want it to name the call, the URL, the status and the server's text", err)
	}
}

func TestConnectionErrorsWrapErrDisconnected(t *testing.T) {
	s := httptest.NewServer(http.NotFoundHandler())
	s.Close()
	c, err := client.New(client.Config{Address: s.URL})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Get(t.Context(), master.Call_GET_STATE); !errors.Is(err, client.ErrDisconnected) || !client.Temporary(err) {
		t.Errorf("Get() returned %v, want a temporary ErrDisconnected", err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	enough := errors.New("enough")
	cancel(enough)
	if _, err := c.Get(ctx, master.Call_GET_STATE); !errors.Is(err, enough) {
		t.Errorf("Get() returned %v, want the context's cause", err)
	}
}

func TestACallWithoutRequiredFieldsIsNotSent(t *testing.T) {
	c := serve(t, client.Config{}, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("a call " +
			"without required fields reached the server, want the client to reject it")
	}))
	_, err := c.Master(t.Context(), &master.Call{Type: master.Call_TEARDOWN.Enum(), Teardown: &master.Call_Teardown{}})
	if !errors.Is(err, mesos.ErrMissingRequired) {
		t.Errorf("the call returned %v, want ErrMissingRequired", err)
	}
}

func TestAddressesAreCheckedAndCompleted(t *testing.T) {
	for address, want := range map[string]string{
		"10.0.0.1": "http://10.0.0.1:5050", "node:80": "http://node:80", "https://node": "https://node",
		"http://[::1]": "http://[::1]:5050", "": "", "ftp://node": "", "http://": "", "a b": "",
	} {
		c, err := client.New(client.Config{Address: address})
		if (err == nil) != (want != "") || err == nil && c.Address() != want {
			t.Errorf("a client for address %q is %v (error %v), want address %q, or an error if that is empty",
				address, c, err, want)
		}
	}
}

func TestJSONAndFilesAreRead(t *testing.T) {
	content := []byte("out\x00\xff put")
	mux := http.NewServeMux()
	mux.HandleFunc("GET /muster/v1/nodes", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"nodes":3}`)) })
	mux.HandleFunc("GET /files/browse", func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write([]byte(`[{"path":"` + r.URL.Query().Get("path") + `/a","size":5,"mode":"drwxr-xr-x","mtime":1.5}]`))
	})
	mux.HandleFunc("GET /files/download", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(content) })
	mux.HandleFunc("POST /api/v1", func(w http.ResponseWriter, r *http.Request) {
		var call agent.Call
		if err := read(r, &call); err != nil {
			t.Error(err)
		}
		from := min(call.GetReadFile().GetOffset(), uint64(len(content)))
		to := min(from+3, uint64(len(content))) // return fewer bytes than requested
		w.Header().Set("Content-Type", string(client.Protobuf))
		if err := write(w, r, &agent.Response{ReadFile: &agent.Response_ReadFile{Size: new(uint64(len(content))), Data: content[from:to:to]}}); err != nil {
			t.Error(err)
		}
	})
	c := serve(t, client.Config{}, mux)
	var nodes struct{ Nodes int }
	if err := c.GetJSON(t.Context(), "/muster/v1/nodes", &nodes); err != nil || nodes.Nodes != 3 {
		t.Errorf("GetJSON() decoded %v (error %v), want 3 nodes", nodes, err)
	}
	infos, err := c.Browse(t.Context(), "/x y")
	if err != nil || len(infos) != 1 || infos[0].Path != "/x y/a" || !infos[0].IsDir() {
		t.Errorf("the file listing is %v (error %v), want only the directory \"/x y/a\"", infos, err)
	}
	body, err := c.DownloadFile(t.Context(), "/f")
	if err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(body)
	if err != nil || string(got) != string(content) || body.Close() != nil {
		t.Errorf("read file content %q (error %v), want %q", got, err, content)
	}
	var out strings.Builder
	done := make(chan struct{})
	close(done)
	if at, err := c.Follow(t.Context(), "/f", 1, &out, time.Hour, done); err != nil || out.String() != string(content[1:]) || at != uint64(len(content)) {
		t.Errorf("Follow() wrote %q and returned offset %d, %v; want the file from offset 1 to its end",
			out.String(), at, err)
	}
}

// streaming returns a handler that sends the session header and the given events, and then calls the function rest.
func streaming(t *testing.T, rest func(r *http.Request), events ...*scheduler.Event) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var call scheduler.Call
		if err := read(r, &call); err != nil {
			t.Error(err)
		}
		format := r.Header.Get("Accept")
		w.Header().Set("Content-Type", format)
		w.Header().Set(client.StreamHeader, "5f0f3c1e-0000-4000-8000-000000000000")
		w.WriteHeader(http.StatusOK)
		records := recordio.NewWriter(w)
		for _, e := range events {
			if err := write(record(records.Write), r, e); err != nil {
				t.Error(err)
			}
		}
		if err := http.NewResponseController(w).Flush(); err != nil {
			t.Error(err)
		}
		rest(r)
	}
}

type record func([]byte) error

func (w record) Write(p []byte) (int, error) { return len(p), w(p) }

func subscribed() *scheduler.Event {
	return &scheduler.Event{
		Type:       scheduler.Event_SUBSCRIBED.Enum(),
		Subscribed: &scheduler.Event_Subscribed{FrameworkId: &mesos.FrameworkID{Value: new("f-0")}},
	}
}

func info() *mesos.FrameworkInfo {
	return &mesos.FrameworkInfo{User: new("root"), Name: new("test")}
}

func TestSessionReceivesEventsAndSendsCalls(t *testing.T) {
	formats(t, func(t *testing.T, format client.Format) {
		calls := make(chan *scheduler.Call, 1)
		end := make(chan struct{})
		subscribe := streaming(t, func(*http.Request) { <-end }, subscribed(), &scheduler.Event{Type: scheduler.Event_HEARTBEAT.Enum()})
		c := serve(t, client.Config{Format: format}, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get(client.StreamHeader) == "" {
				subscribe(w, r)
				return
			}
			var call scheduler.Call
			if err := read(r, &call); err != nil {
				t.Error(err)
			}
			calls <- &call
			w.WriteHeader(http.StatusAccepted)
		}))
		s, err := c.Subscribe(t.Context(), &scheduler.Call_Subscribe{FrameworkInfo: info()})
		if err != nil {
			t.Fatal(err)
		}
		if s.FrameworkID() != nil || s.ID() == "" {
			t.Errorf("before SUBSCRIBED, framework ID = %v and stream ID = %q; want no framework ID and a non-empty "+
				"stream ID", s.FrameworkID(), s.ID())
		}
		for _, want := range []scheduler.Event_Type{scheduler.Event_SUBSCRIBED, scheduler.Event_HEARTBEAT} {
			if e, err := s.Next(); err != nil || e.GetType() != want {
				t.Fatalf("Next() = %v, %v; want an event of type %v", e, err, want)
			}
		}
		if err := s.Accept(t.Context(), 60, []*mesos.OfferID{{Value: new("o")}}, client.Launch()); err != nil {
			t.Fatal(err)
		}
		call := <-calls
		if call.GetFrameworkId().GetValue() != "f-0" || call.GetAccept().GetFilters().GetRefuseSeconds() != 60 {
			t.Errorf("the server received %v, want an ACCEPT from f-0 with refuse_seconds 60", call)
		}
		close(end)
		if _, err := s.Next(); !errors.Is(err, client.ErrDisconnected) {
			t.Errorf("Next after the stream closed: got %v, want ErrDisconnected", err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
}

func TestStreamEndsOnTimeoutCloseAndCancel(t *testing.T) {
	hold := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", r.Header.Get("Accept"))
		w.Header().Set(client.StreamHeader, "stream")
		// The client may time out before it has the response, and then closes the connection.
		if _, err := io.Copy(io.Discard, r.Body); err == nil && http.NewResponseController(w).Flush() == nil {
			<-r.Context().Done()
		}
	})
	enough := errors.New("enough")
	for name, c := range map[string]struct {
		silence time.Duration
		end     func(s *client.Session, cancel context.CancelCauseFunc)
		want    error
	}{
		"silence": {time.Millisecond, func(*client.Session, context.CancelCauseFunc) {}, client.ErrSilent},
		"close":   {0, func(s *client.Session, _ context.CancelCauseFunc) { _ = s.Close() }, client.ErrClosed},
		"context": {0, func(_ *client.Session, cancel context.CancelCauseFunc) { cancel(enough) }, enough},
	} {
		t.Run(name, func(t *testing.T) {
			node := serve(t, client.Config{Silence: c.silence}, hold)
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			s, err := node.Subscribe(ctx, &scheduler.Call_Subscribe{FrameworkInfo: info()})
			if err == nil {
				c.end(s, cancel)
				_, err = s.Next()
				_ = s.Close()
			}
			if !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}

// TestFollowSurvivesRotationAndAgentRestart follows output across a rotation and an agent restart. Deleted output is
// skipped, and nothing else is lost or duplicated.
func TestFollowSurvivesRotationAndAgentRestart(t *testing.T) {
	const all, kept = "0123456789", 4 // the first four bytes have been deleted
	mux := http.NewServeMux()
	var calls atomic.Int32
	mux.HandleFunc("GET /muster/v1/output", func(w http.ResponseWriter, r *http.Request) {
		if n := calls.Add(1); 2 <= n && n < 9 { // simulates an agent restart
			panic(http.ErrAbortHandler)
		}
		at, err := strconv.Atoi(r.URL.Query().Get("position"))
		if err != nil {
			t.Error(err)
		}
		at = max(at, kept)
		w.Header().Set("Muster-Position", strconv.Itoa(at))
		w.Header().Set("Muster-End", strconv.Itoa(len(all)))
		_, _ = w.Write([]byte(all[at:min(at+3, len(all))]))
	})
	c := serve(t, client.Config{}, mux)
	done := make(chan struct{})
	close(done)
	var out strings.Builder
	if at, err := c.Follow(t.Context(), "/f", 1, &out, time.Millisecond, done); err != nil || out.String() != all[kept:] || at != uint64(len(all)) {
		t.Errorf("Follow() wrote %q and returned offset %d, %v; want %q and offset %d",
			out.String(), at, err, all[kept:], len(all))
	}
}
