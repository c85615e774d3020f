package audit

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/leader"
	"muster/node/leader/leadertest"
)

func TestWorkerCannotReportInAnotherNodesName(t *testing.T) {
	for trusted, want := range map[bool]string{false: "sender", true: "claimed"} {
		f := &Feature{stored: NewLog(leadertest.Leading(t, leadertest.NewLog()))}
		r := httptest.NewRequest(http.MethodPost, Path, strings.NewReader(`[{"id":"a","node":"claimed"}]`))
		r = leader.WithSender(r, leader.Sender{Name: "sender", Trusted: trusted})
		leader.NewMux(f.Routes()...).ServeHTTP(httptest.NewRecorder(), r)
		if got, err := f.stored.List(Query{}); err != nil || len(got) != 1 || got[0].Node != want {
			t.Errorf("trusted = %v: got %+v, %v; want one record of node %q", trusted, got, err, want)
		}
	}
}
