package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature/featuretest"
	"muster/node/problems"
	"muster/node/users"
	"muster/offers/registry"
)

// rig is a leader with a receiver in memory.
type rig struct {
	*Feature
	t                   *testing.T
	endTerm             func()
	down                atomic.Bool  // whether the cluster has a problem
	status, reads, sent atomic.Int32 // status 0 fails the connection
	accepted            chan string
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, accepted: make(chan string, 100)}
	r.status.Store(http.StatusOK)
	r.Feature = New(Config{
		Caller: callerInQuery,
		Terms:  featuretest.Terms(featuretest.NewLog()), Transport: r, Log: slog.New(slog.DiscardHandler),
		Problems: func(context.Context) (_, _ []problems.Problem, _ error) {
			list := []problems.Problem{{Kind: problems.SingleVoter, Severity: problems.Info}}
			if r.reads.Add(1); r.down.Load() {
				list = append(list, problems.Problem{Severity: problems.Critical})
			}
			return list, nil, nil
		},
	})
	_, r.endTerm = r.cfg.Terms.Begin(t.Context(), 1, r)
	return r
}

func (r *rig) RoundTrip(request *http.Request) (*http.Response, error) {
	r.sent.Add(1)
	var m Message
	status := int(r.status.Load())
	if err := json.NewDecoder(request.Body).Decode(&m); err != nil || status == 0 {
		return nil, errors.New("refused")
	}
	if status == http.StatusOK || request.URL.Path == "/moved" {
		r.accepted <- strings.Repeat("+", len(m.Firing)) + strings.Repeat("-", len(m.Resolved))
	}
	reason := io.NopCloser(strings.NewReader("no_service\n" + request.URL.String()))
	return &http.Response{StatusCode: status, Header: http.Header{"Location": {"/moved"}}, Body: reason}, nil
}

func (r *rig) call(method, suffix, body string) string {
	w := httptest.NewRecorder()
	featuretest.Handler(r.Routes()).ServeHTTP(w, httptest.NewRequest(method, Path+suffix, strings.NewReader(body)))
	return w.Body.String()
}

// expect keeps the cluster in a state for a while. In want, + is a firing problem and - a resolved one.
func (r *rig) expect(down bool, d time.Duration, want string) {
	r.t.Helper()
	r.down.Store(down)
	synctest.Sleep(d)
	got := ""
	for len(r.accepted) > 0 {
		got += <-r.accepted
	}
	if got != want {
		r.t.Errorf("got %q, want %q", got, want)
	}
}

const hook = `{"url":"https://user:SECRET-password@receiver.invalid/SECRET-path?key=SECRET%3D"}`

func TestProblemIsSentOnceDespiteFlappingAndFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		if r.expect(true, time.Hour, ""); r.reads.Load() > 0 {
			t.Error("the problems were read without a webhook")
		}
		r.call("PUT", "/ops", hook)
		r.expect(true, time.Hour, "+")
		r.expect(false, 20*time.Second, "")
		r.expect(true, time.Minute, "")
		r.endTerm()
		r.cfg.Terms.Begin(t.Context(), 2, r)
		r.expect(false, 5*time.Minute, "")
		r.expect(true, time.Minute, "")
		r.expect(false, time.Minute, "-")
		r.expect(true, time.Minute, "+")
		r.call("DELETE", "/ops", "")
		r.expect(false, time.Hour, "")
		if left, err := r.delivered.List(); len(left) > 0 || err != nil {
			t.Errorf("got the records %v, %v", left, err)
		}
	})
}

func TestFailedDeliveryIsRetriedAndHidesTheURL(t *testing.T) {
	for _, status := range []int32{0, 307, 429, 500} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			r.status.Store(status)
			r.call("PUT", "/ops", hook)
			r.expect(true, time.Minute, "")
			r.expect(false, time.Hour, "")
			shown := r.call("GET", "", "") + r.call("POST", "/ops/test", "")
			if strings.Contains(shown, "SECRET") || !strings.Contains(shown, `"error"`) || r.sent.Load() > 20 {
				t.Errorf("status %d: %d requests, %s", status, r.sent.Load(), shown)
			}
			var s problems.Snapshot
			if err := r.Observe(t.Context(), &s); err != nil || strings.Contains(s.WebhookErrors["ops"], "no_service") ||
				status != 0 && strings.Count(shown, "no_service") != 2 {
				t.Errorf("only admins must see the reason: they get %s, and viewers %v, %v", shown, s.WebhookErrors, err)
			}
			r.status.Store(http.StatusOK)
			r.expect(false, 6*time.Minute, "+-")
		})
	}
}

func TestBriefOutageIsNotSent(t *testing.T) {
	// Each character is one check, and x finds the node down.
	for checks, want := range map[string]int{"x": 0, "x....x....": 0, "xx": 1, "x.x": 1, "xx......": 1} {
		box, now := newOutbox(Hook{Severity: problems.Warning}), time.Now()
		for _, c := range checks {
			var current []problems.Problem
			if c == 'x' {
				current = append(current, problems.Problem{Kind: problems.NodeDown, Severity: problems.Critical})
			}
			now = now.Add(checkInterval)
			box.observe(current, nil, now)
		}
		if m := box.changes(now); len(m.Firing) != want || len(m.Resolved) > 0 {
			t.Errorf("%s: got %+v, want %d firing", checks, m, want)
		}
	}
}

func TestInvalidWebhooksAreRejected(t *testing.T) {
	r := newRig(t)
	defer r.endTerm()
	for _, test := range [][3]string{
		{"/A", hook, "name is"}, {"/a", `{"url":"ftp://a.invalid"}`, "url is"}, {"/a", `{"severity":"x"}`, "severity is"},
		{"/a", `{"url":"http://a.invalid","format":"x"}`, "format is"},
		{"/a", `{"url":"http://a.invalid","delay":"-1s"}`, "delay is"},
	} {
		if got := r.call("PUT", test[0], test[1]); !strings.HasPrefix(got, test[2]) {
			t.Errorf("%v: got %s", test, got)
		}
	}
}

func TestSummaryHasNoChatMarkup(t *testing.T) {
	text := Message{Firing: []problems.Problem{{Cause: "<!channel> @all [a](b)\nforged"}}}.summarize()
	if regexp.MustCompile(`<|@all|\]\(|\nforged`).MatchString(text) {
		t.Errorf("got %q", text)
	}
}

func TestVoterReportsLostLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, changed := newRig(t), make(chan struct{})
		r.call("PUT", "/ops", hook)
		r.endTerm()
		var announced atomic.Bool
		r.cfg.HasLeader = announced.Load
		r.cfg.LostLeader = func() (bool, <-chan struct{}) { return r.down.Load(), changed }
		go r.Run(t.Context())
		expect := func(lost bool, d time.Duration, want string) {
			t.Helper()
			r.down.Store(lost)
			changed <- struct{}{}
			r.expect(lost, d, want)
		}
		expect(true, 20*time.Second, "") // an election
		announced.Store(true)
		expect(true, time.Hour, "")
		announced.Store(false)
		for _, want := range []string{"+", "-", "+"} {
			r.status.Store(http.StatusBadGateway)
			expect(want == "+", 5*time.Minute, "")
			r.status.Store(http.StatusOK)
			r.expect(want == "+", time.Hour, want)
		}
		if r.sent.Load() > 25 {
			t.Errorf("got %d requests", r.sent.Load())
		}
	})
}

func TestNewLeaderResolvesProblemThatItNeverSaw(t *testing.T) {
	box, now := newOutbox(Hook{Severity: problems.Warning}), time.Now()
	box.inherit(delivery{Kind: problems.NodeDown}, now)
	now = now.Add(takeoverDelay)
	box.observe(nil, nil, now)
	if m := box.changes(now); len(m.Resolved) != 1 {
		t.Errorf("got %+v, want one resolution", m)
	}
}

func TestDeliveriesAreKeptWhileAURLIsRedacted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.call("PUT", "/ops", hook)
		r.expect(true, time.Hour, "+")
		_, loadErr := r.loadOutboxes(t.Context(), map[string]Hook{"ops": {Name: "ops"}})
		if left, err := r.delivered.List(); len(left) == 0 || loadErr != nil {
			t.Errorf("got the records %v, %v, %v", left, loadErr, err)
		}
	})
}

func TestDeliveriesConfirmNoGuessOfAnEncryptedURL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.endTerm()
		r.cfg.Terms.SetKeys(featuretest.Key(1))
		r.cfg.Terms.Begin(t.Context(), 2, r)
		guess := Hook{Name: "ops", URL: "https://receiver.invalid/weak", Severity: problems.Warning}
		for _, sent := range []string{"+", ""} {
			r.call("PUT", "/ops", `{"url":"`+guess.URL+`"}`)
			r.expect(true, time.Hour, sent)
		}
		r.cfg.Terms.Read(func(s *registry.State) {
			if snapshot, err := s.Encode(); err != nil || regexp.MustCompile(`"salt"|`+guess.id()).Match(snapshot) {
				t.Errorf("got the snapshot %q, %v", snapshot, err)
			}
		})
	})
}

func callerInQuery(r *http.Request) (users.Caller, error) {
	return users.Caller{Name: r.URL.Query().Get("caller")}, nil
}

func TestIssuerIsTheAdminWhoSetTheURL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for _, c := range []struct{ caller, path, want string }{{"bob", "a", "bob"}, {"ann", "a", "bob"}, {"ann", "b", "ann"}} {
			r.call("PUT", "/ops?caller="+c.caller, `{"addedBy":"eve","url":"https://receiver.invalid/`+c.path+`"}`)
			if got := r.Credentials(); len(got) != 1 || got[0].Issuer != c.want || got[0].Holder != "receiver.invalid" {
				t.Errorf("%+v: got %+v", c, got)
			}
		}
	})
}
