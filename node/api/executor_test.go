package api_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"muster/node/agent"
	"muster/node/agent/executorstream"
	"muster/node/agent/state"
	"muster/node/api"
	"muster/node/api/agentapi"
	"muster/node/api/files"
	"muster/node/users/auth"
	"muster/offers/mesos"
	executorv1 "muster/offers/mesos/executor"
	"muster/telemetry/metrics"
)

// calledExecutors records the calls that reach the agent.
type calledExecutors struct {
	calls []*executorv1.Call
	token string
	err   error
}

func (c *calledExecutors) Subscribe(_ context.Context, token string, call *executorv1.Call) (*executorstream.Stream, error) {
	c.calls, c.token = append(c.calls, call), token
	return nil, c.err
}

func (c *calledExecutors) Unsubscribe(*executorv1.Call, *executorstream.Stream) {}

func (c *calledExecutors) Call(_ context.Context, token string, call *executorv1.Call) error {
	c.calls, c.token = append(c.calls, call), token
	return c.err
}

func (c *calledExecutors) TokenOwner(token string) (string, bool) { return "root", token == "key" }

func (c *calledExecutors) ExecutorIn(container string) (string, string, bool) {
	return "f", "e", container == "root"
}

func executorHandler(e *calledExecutors, auth api.Authenticator) http.Handler {
	return agentapi.New(api.Config{Auth: auth}, fixedAgent{s: &state.Agent{}, Executors: e}, fixedMeter{}, files.New(nil, "", nil), metrics.New(), nil)
}

const (
	ids    = `"executor_id":{"value":"e"},"framework_id":{"value":"f"}`
	uuid16 = `"uuid":"AAECAwQFBgcICQoLDA0ODw=="`
)

func update(status string) string {
	return `{"type":"UPDATE",` + ids + `,"update":{"status":{"task_id":{"value":"t"},` + status + `}}}`
}

func TestExecutorCallsAreChecked(t *testing.T) {
	good := `"state":"TASK_RUNNING","source":"SOURCE_EXECUTOR",`
	for _, c := range []struct {
		line, body string
		headers    []string
		err        error
		code       int
		text       string
	}{
		{"GET /api/v1/executor", "", nil, nil, 405, "Expecting one of { 'POST' }"},
		{"POST /api/v1/executor", "{}", nil, nil, 400, "Expecting 'Content-Type' to be present"},
		{"POST /api/v1/executor", "{}", []string{"Content-Type: text/plain"}, nil, 415, "Expecting 'Content-Type' of"},
		{"POST /api/v1/executor", "{", []string{jsonType}, nil, 400, "Failed to parse body into JSON"},
		{"POST /api/v1/executor", `{"type":"MESSAGE"}`, []string{jsonType}, nil, 400, "executor_id"},
		{"POST /api/v1/executor", `{` + ids + `}`, []string{jsonType}, nil, 400, "Failed to validate Executor::Call: Expecting 'type' to be present"},
		{"POST /api/v1/executor", `{"type":"SUBSCRIBE",` + ids + `}`, []string{jsonType}, nil, 400, "Expecting 'subscribe' to be present"},
		{"POST /api/v1/executor", `{"type":"SUBSCRIBE","subscribe":{},` + ids + `}`, []string{jsonType, "Accept: text/html"}, nil, 406, "Expecting 'Accept' to allow"},
		{"POST /api/v1/executor", `{"type":"UPDATE",` + ids + `}`, []string{jsonType}, nil, 400, "Expecting 'update' to be present"},
		{"POST /api/v1/executor", `{"type":"MESSAGE",` + ids + `}`, []string{jsonType}, nil, 400, "Expecting 'message' to be present"},
		{"POST /api/v1/executor", update(`"state":"TASK_RUNNING","source":"SOURCE_EXECUTOR"`), []string{jsonType}, nil, 400, "Expecting 'uuid' to be present"},
		{"POST /api/v1/executor", update(good + `"uuid":"AAEC"`), []string{jsonType}, nil, 400, "Not a valid UUID"},
		{"POST /api/v1/executor", update(`"state":"TASK_RUNNING",` + uuid16), []string{jsonType}, nil, 400, "invalid source"},
		{"POST /api/v1/executor", update(`"state":"TASK_STAGING","source":"SOURCE_EXECUTOR",` + uuid16), []string{jsonType}, nil, 400, "TASK_STAGING"},
		{"POST /api/v1/executor", update(good + `"executor_id":{"value":"x"},` + uuid16), []string{jsonType}, nil, 400, "does not match"},
		{"POST /api/v1/executor", update(good + uuid16), []string{jsonType}, nil, 202, ""},
		{"POST /slave(1)/api/v1/executor", update(good + uuid16), []string{jsonType}, nil, 202, ""},
		{"POST /api/v1/executor", update(good + uuid16), []string{jsonType}, agent.ErrUnknownFramework, 400, "Framework cannot be found"},
		{"POST /api/v1/executor", update(good + uuid16), []string{jsonType}, agent.ErrUnknownExecutor, 400, "Executor cannot be found"},
		{"POST /api/v1/executor", update(good + uuid16), []string{jsonType}, agent.ErrNotSubscribed, 403, "Executor is not subscribed"},
		{"POST /api/v1/executor", update(good + uuid16), []string{jsonType}, agent.ErrStopped, 503, "stopped"},
		{"POST /api/v1/executor", `{"type":"SUBSCRIBE","subscribe":{},` + ids + `}`, []string{jsonType}, agent.ErrUnknownExecutor, 400, "Executor cannot be found"},
		{"POST /api/v1/executor", `{"type":"HEARTBEAT",` + ids + `}`, []string{jsonType}, agent.ErrUnknownExecutor, 202, ""},
		{"POST /api/v1/executor", `{"type":"UNKNOWN",` + ids + `}`, []string{jsonType}, nil, 501, "UNKNOWN"},
	} {
		rec := do(executorHandler(&calledExecutors{err: c.err}, nil), request(c.line, c.body, c.headers...))
		wantSingle(t, rec, c.code, c.text)
	}
}

type refuseAll struct{}

func (refuseAll) Authenticate(*http.Request) (string, error) { return "", auth.ErrUnauthenticated }

func TestExecutorCallsRequireToken(t *testing.T) {
	e := &calledExecutors{}
	h := executorHandler(e, refuseAll{})
	body := `{"type":"MESSAGE","message":{"data":"aGk="},` + ids + `}`
	for header, code := range map[string]int{
		"": 401, "Basic a2V5": 401, "Bearer": 401, "Bearer lock": 401, "Bearer key": 202, "bearer key": 202,
	} {
		r := httptest.NewRequest(http.MethodPost, "/api/v1/executor", strings.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		if header != "" {
			r.Header.Set("Authorization", header)
		}
		rec := do(h, r)
		if rec.Code != code || code == 401 && !strings.HasPrefix(rec.Header().Get("WWW-Authenticate"), "Bearer") {
			t.Errorf("%q: %d %s", header, rec.Code, rec.Body)
		}
	}
	if len(e.calls) != 2 || e.token != "key" {
		t.Errorf("got %d executor calls with token %q, want 2 with token \"key\"", len(e.calls), e.token)
	}
	e.err = agent.ErrOtherExecutor
	r := httptest.NewRequest(http.MethodPost, "/api/v1/executor", strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Authorization", "Bearer key")
	wantSingle(t, do(h, r), 403, "belongs to another executor")
}

// halfBody is a request body that blocks before EOF until the test releases it.
type halfBody struct {
	left int
	read *atomic.Int64
	free <-chan struct{}
}

func (b *halfBody) Read(p []byte) (int, error) {
	if b.left == 0 {
		<-b.free
		return 0, io.ErrUnexpectedEOF
	}
	n := min(b.left, len(p))
	b.left -= n
	b.read.Add(int64(n))
	return n, nil
}

// TestUnfinishedBodiesCannotExhaustMemory_Long sends many large bodies that never end.
func TestUnfinishedBodiesCannotExhaustMemory_Long(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, free := executorHandler(&calledExecutors{}, nil), make(chan struct{})
		var read atomic.Int64
		var all sync.WaitGroup
		for range 40 {
			all.Go(func() {
				r := request("POST /api/v1/executor", "", jsonType)
				body := &halfBody{15 << 20, &read, free}
				r.Body = io.NopCloser(body)
				do(h, r)
				read.Add(int64(body.left) - 15<<20) // the body is no longer in memory
			})
		}
		synctest.Wait()
		if n := read.Load(); n > api.BodiesBytes+40*api.FairBody {
			t.Errorf("the server buffered %d MB of unfinished request bodies, which exceeds the limit", n>>20)
		}
		wantSingle(t, do(h, request("POST /api/v1/executor", `{"type":"HEARTBEAT",`+ids+`}`, jsonType)), 202, "")
		close(free)
		all.Wait()
		wantSingle(t, do(h, request("POST /api/v1/executor", `{"type":"HEARTBEAT",`+ids+`}`+strings.Repeat(" ", 1<<20), jsonType)), 202, "")
	})
}

func TestSocketServesOnlyExecutors(t *testing.T) {
	const token, message = "Authorization: Bearer key", `{"type":"MESSAGE","message":{"data":"aGk="},` + ids + `}`
	const kill = `{"type":"KILL_CONTAINER","kill_container":{"container_id":{"value":"other"}}}`
	images := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	for _, cfg := range []api.Config{{}, {Auth: refuseAll{}}} {
		e := &calledExecutors{}
		h := agentapi.NewSocket(cfg, fixedAgent{s: &state.Agent{}, Executors: e}, images)
		for _, c := range []struct {
			line, body         string
			withToken, without int
		}{
			{"POST /api/v1/executor", message, 202, 401},
			{"POST /api/v1", `{"type":"GET_STATE"}`, 403, 401},
			{"POST /api/v1", kill, 403, 401},
			{"GET /v2/", "", 204, 401},
			{"GET /state", "", 404, 404},
		} {
			with, without := do(h, request(c.line, c.body, jsonType, token)), do(h, request(c.line, c.body, jsonType))
			if with.Code != c.withToken || without.Code != c.without {
				t.Errorf("%+v: got %d with a token and %d without", c, with.Code, without.Code)
			}
		}
		if e.token != "key" {
			t.Errorf("the agent got token %q, so it cannot check which executor is calling", e.token)
		}
	}
}

func TestOnlyPrivilegedExecutorReadsRegistrySettings(t *testing.T) {
	executors := &calledExecutors{}
	own, _ := executors.TokenOwner("key")
	for _, c := range []struct {
		container  string
		kind       mesos.ContainerInfo_Type
		privileged bool
		want       int
	}{
		{own, mesos.ContainerInfo_DOCKER, true, 200},
		{own, mesos.ContainerInfo_DOCKER, false, 403},
		{own, mesos.ContainerInfo_MESOS, true, 403},
		{"other", mesos.ContainerInfo_DOCKER, true, 403},
	} {
		container := &mesos.ContainerInfo{Type: &c.kind, Docker: &mesos.ContainerInfo_DockerInfo{Privileged: &c.privileged}}
		s := &state.Agent{Executors: []*state.Executor{{ContainerID: c.container, Info: &mesos.ExecutorInfo{Container: container}}}}
		h := agentapi.NewSocket(api.Config{}, fixedAgent{s: s, Executors: executors},
			http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		if got := do(h, request("GET /registry-settings", "", "Authorization: Bearer key")); got.Code != c.want {
			t.Errorf("%+v: got %d", c, got.Code)
		}
	}
}
