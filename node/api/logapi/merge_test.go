package logapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/api/logreader"
	"muster/node/api/logreader/logtest"
	"muster/node/api/logstream"
)

// fakeAgents serves the same files from several agents, whose IDs name their behavior.
type fakeAgents struct {
	logtest.Files
	isDown atomic.Bool // the agent "flaky" is offline

	lookups atomic.Int64 // of unknown agents
}

func (a *fakeAgents) Forward(_ *http.Request, agent string, r *http.Request) (*http.Response, error) {
	recorder := httptest.NewRecorder()
	switch {
	case agent == "own":
		return nil, ErrOwnAgent
	case agent == "flaky" && a.isDown.Load():
		return nil, errors.New("node flaky is unresponsive")
	case strings.HasPrefix(agent, "unknown"):
		a.lookups.Add(1)
		time.Sleep(5 * time.Second)
		return nil, errors.New("no known node runs it")
	case agent == "hostile":
		fmt.Fprint(recorder, "{\"type\":\"data\",\"file\":1,\"size\":5}\nevil\n")
		return recorder.Result(), nil
	case agent == "0.7.0":
		a.servePage(recorder, r)
		return recorder.Result(), nil
	}

	body, w := io.Pipe()
	context.AfterFunc(r.Context(), func() { body.Close() })
	if agent != "silent" {
		go func() {
			defer w.Close()
			a.ServeHTTP(pipeResponse{recorder, w, func() bool { return agent == "flaky" && a.isDown.Load() }}, r)
		}()
	}
	return &http.Response{StatusCode: http.StatusOK, Body: body}, nil
}

type pipeResponse struct {
	*httptest.ResponseRecorder
	body   io.Writer
	isLost func() bool
}

func (p pipeResponse) Write(b []byte) (int, error) {
	if p.isLost() {
		return 0, io.ErrClosedPipe
	}
	return p.body.Write(b)
}

func (a *fakeAgents) servePage(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	position, _ := strconv.ParseInt(q.Get("position"), 10, 64)
	length, _ := strconv.Atoi(q.Get("length"))
	buf := make([]byte, length)
	c, err := a.ReadOutput(q.Get("path"), position, buf)
	if err != nil {
		http.NotFound(w, r)
		return
	}

	samples, _ := a.OutputSamples(q.Get("path"))
	times := ""
	for _, s := range samples {
		times += fmt.Sprintf(" %d:%d", s.Position, s.Time)
	}
	w.Header().Set("Muster-Times", times)
	w.Header().Set("Muster-Position", fmt.Sprint(c.Offset))
	w.Header().Set("Muster-End", fmt.Sprint(c.End))
	w.Write(buf[:c.N])
}

// start merges the files that are named after the given agents. The channel has their data and errors as text.
func (a *fakeAgents) start(t *testing.T, req logstream.Request, agents ...string) <-chan string {
	for _, agent := range agents {
		req.Files = append(req.Files, logstream.File{Agent: agent, Path: agent})
	}
	api := New(Config{Agents: a, Files: func(*http.Request) logreader.Source { return a }})
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, logstream.Path, nil)

	texts := make(chan string)
	go func() {
		defer close(texts)
		_ = api.merge(r, req, func(f logstream.Frame) error { // the tests check the frames
			text := string(f.Data)
			if f.Type == logstream.Error {
				text = fmt.Sprintf("[%s %d]", agents[f.File], f.Status)
			}
			if text != "" {
				select {
				case texts <- text:
				case <-t.Context().Done():
				}
			}
			return t.Context().Err()
		})
	}()
	return texts
}

func expect(t *testing.T, texts <-chan string, want ...string) {
	t.Helper()
	for _, text := range want {
		if got := <-texts; got != text {
			t.Fatalf("got %q, want %q", got, text)
		}
	}
}

func TestAgentsAreMergedByTimeAndFailuresHideNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &fakeAgents{}
		a.isDown.Store(true)
		for i, agent := range []string{"remote", "own", "0.7.0", "remote", "0.7.0", "own"} {
			a.Write(agent, fmt.Sprintln(i), int64(i+1))
		}
		texts := a.start(t, logstream.Request{}, "hostile", "own", "flaky", "silent", "remote", "0.7.0")
		expect(t, texts, "[hostile 503]", "[flaky 503]", "[silent 503]", "0\n", "1\n", "2\n", "3\n", "4\n", "5\n", "")
	})
}

func TestFollowResumesAtAnAgentThatReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &fakeAgents{}
		a.Write("flaky", "old\nbefore\n", 1)
		a.Write("remote", "", 1)
		texts := a.start(t, logstream.Request{Follow: true, Tail: new(1)}, "flaky", "remote")
		expect(t, texts, "before\n")

		synctest.Wait()
		a.isDown.Store(true)
		a.Write("flaky", "during 1\nduring 2\n", 2)
		expect(t, texts, "[flaky 503]")
		time.Sleep(time.Minute)
		a.Write("remote", "other\n", 3)
		expect(t, texts, "other\n")

		a.isDown.Store(false)
		expect(t, texts, "during 1\nduring 2\n")
	})
}

func TestSlowClientStopsTheAgents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &fakeAgents{}
		text := strings.Repeat("line\n", 1_000_000)
		a.Write("own", text, 1)
		a.Write("remote", text, 1)
		texts := a.start(t, logstream.Request{}, "own", "remote")

		received := len(<-texts)
		synctest.Wait()
		if a.BytesRead() > 1<<20 {
			t.Errorf("the agents have read %d bytes", a.BytesRead())
		}
		for text := range texts {
			received += len(text)
		}
		if received != 2*len(text) {
			t.Errorf("received %d bytes, want %d", received, 2*len(text))
		}
	})
}

func TestUnknownAgentsAreNotAllLookedUpConcurrently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var agents []string
		for i := range 3 * maxConnecting {
			agents = append(agents, fmt.Sprint("unknown", i))
		}
		a := &fakeAgents{}
		texts := a.start(t, logstream.Request{}, agents...)
		synctest.Wait()
		if got := a.lookups.Load(); got != maxConnecting {
			t.Errorf("got %d concurrent lookups, want %d", got, maxConnecting)
		}

		failures := 0
		for range texts {
			failures++
		}
		if failures != len(agents) {
			t.Errorf("got %d errors for %d agents", failures, len(agents))
		}
	})
}

func TestPagedAgentCannotSendUnlimitedTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &fakeAgents{}
		for range maxTimesSize {
			a.Write("0.7.0", "\n", 1)
		}
		expect(t, a.start(t, logstream.Request{}, "0.7.0"), "[0.7.0 500]", "")
	})
}

func TestInvalidRequestsNameTheField(t *testing.T) {
	for body, want := range map[string]string{
		`{"tail":-1}`:                 "tail is -1",
		`{"grep":"("}`:                `grep is "("`,
		`{"since":"soon"}`:            `"soon"`,
		`{"folow":true}`:              "folow",
		`{"files":[{"path":"/out"}]}`: "files[0]",
		`{"files":[` + strings.Repeat("{},", 200_000) + `{}]}`: "more than 10000",
	} {
		if _, err := readRequest(strings.NewReader(body)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.40s: got %v, want %q", body, err, want)
		}
	}
}
