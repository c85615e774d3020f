package api_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"muster/isolate"
	"muster/node/agent/state"
	"muster/node/api"
	"muster/node/api/agentapi"
	"muster/node/api/files"
	"muster/telemetry/metrics"
)

// wrote is a fake container output that yields one word and then returns the error in its end field.
type wrote struct {
	isolate.Attacher
	end  error
	read bool
}

func (o *wrote) AttachOutput(context.Context, isolate.ID) (isolate.Output, error) { return o, nil }
func (o *wrote) Close() error                                                     { return nil }

func (o *wrote) Next() (isolate.OutputChunk, error) {
	if o.read {
		return isolate.OutputChunk{}, o.end
	}
	o.read = true
	return isolate.OutputChunk{Data: []byte("word")}, nil
}

// timed is a response recorder that also records the write deadline.
type timed struct {
	*httptest.ResponseRecorder
	until time.Time
}

func (w *timed) SetWriteDeadline(t time.Time) error { w.until = t; return nil }

func TestContainerOutputHasNoDeadlineAndAbortsOnError(t *testing.T) {
	for _, call := range []string{"LAUNCH_NESTED_CONTAINER_SESSION", "ATTACH_CONTAINER_OUTPUT"} {
		for end, whole := range map[error]bool{io.EOF: true, io.ErrUnexpectedEOF: false} {
			h := agentapi.New(api.Config{Attacher: &wrote{end: end}}, fixedAgent{s: &state.Agent{}, Containers: &namedContainers{}}, fixedMeter{}, files.New(nil, "", nil), metrics.New(), nil)
			w := &timed{ResponseRecorder: httptest.NewRecorder()}
			var how any
			func() {
				defer func() { how = recover() }()
				h.ServeHTTP(w, request("POST /api/v1", `{"type":"`+call+`","`+strings.ToLower(call)+`":{"container_id":{"value":"a","parent":{"value":"root"}}}}`, jsonType))
			}()
			if body := w.Body.String(); !strings.Contains(body, "d29yZA==") || !w.until.IsZero() {
				t.Errorf("%s: got response %s with read deadline %v, want the output and no deadline",
					call, body, w.until)
			}
			if (how == nil) != whole || how != nil && how != http.ErrAbortHandler {
				t.Errorf("%s: the output ended with %v, but the response ended with %v", call, end, how)
			}
		}
	}
}

func TestLastAcceptHeaderSelectsRecordIO(t *testing.T) {
	h := agentapi.New(api.Config{Attacher: &wrote{end: io.EOF}}, fixedAgent{s: &state.Agent{}, Containers: &namedContainers{}}, fixedMeter{}, files.New(nil, "", nil), metrics.New(), nil)
	w := do(h, request("POST /api/v1", `{"type":"ATTACH_CONTAINER_OUTPUT","attach_container_output":{"container_id":{"value":"a"}}}`,
		jsonType, "Accept: application/x-protobuf", "Accept: application/recordio", "Message-Accept: application/x-protobuf")) // mesos-go sends these headers
	if got := w.Header(); got.Get("Content-Type") != api.MediaRecordIO || got.Get("Message-Content-Type") != api.MediaProtobuf {
		t.Fatalf("unexpected response headers %v", got)
	}
}
