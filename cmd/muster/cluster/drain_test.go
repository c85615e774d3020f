package cluster

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"muster/node/client"
	"muster/offers/mesos/master"
)

func TestChangeOfAnAgentOutlastsAChangeOfLeader(t *testing.T) {
	type reply struct {
		status int
		text   string
	}
	done := reply{http.StatusOK, ""}
	leaderLost := reply{http.StatusServiceUnavailable, "the leader was lost before it answered"}
	throttled := reply{http.StatusTooManyRequests, "too many calls"}
	active := reply{http.StatusBadRequest, "Agent 'S1' is not deactivated"}
	draining := reply{http.StatusBadRequest, "Agent 'S1' is still in the DRAINING state"}
	for _, test := range []struct {
		replies  []reply
		succeeds bool
	}{
		{[]reply{leaderLost, done}, true},
		{[]reply{leaderLost, active}, true},
		{[]reply{leaderLost, throttled, active}, true},
		{[]reply{leaderLost, draining}, false},
		{[]reply{throttled, active}, false},
		{[]reply{active}, false},
	} {
		var calls atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if r := test.replies[min(int(calls.Add(1)), len(test.replies))-1]; r != done {
				http.Error(w, r.text, r.status)
			}
		}))
		t.Cleanup(server.Close)
		nodes, err := client.New(client.Config{Address: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		err = changeAgent(t.Context(), nodes, &master.Call{Type: master.Call_REACTIVATE_AGENT.Enum()})
		if (err == nil) != test.succeeds || int(calls.Load()) != len(test.replies) {
			t.Errorf("%+v: got %v after %d calls", test, err, calls.Load())
		}
	}
}
