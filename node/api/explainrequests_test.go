package api_test

import (
	"strings"
	"testing"

	"muster/node/api"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

func TestExplainComparesOnlyAFewRequestsWithTheNodes(t *testing.T) {
	obstacle := func(*mesos.FrameworkInfo, string, []*mesos.Request, []*mesos.AgentInfo) string { return "too large" }
	for count, want := range map[int]bool{0: false, 1: true, 16: true, 17: false} {
		framework := &protocol.Explanation_Framework{Id: new("F1")}
		for range count {
			framework.Requests = append(framework.Requests, &mesos.Request{})
		}
		w := newWorldWith(t, api.Config{NodeObstacle: obstacle}, nil).populate()
		w.up.answer = func(m *protocol.GatewayToMaster) {
			e := &protocol.Explanation{
				Frameworks: []*protocol.Explanation_Framework{framework},
				Roles:      []*protocol.Explanation_Role{{Role: new("dev")}},
			}
			w.reply(&protocol.Reply{CallId: m.GetExplain().CallId, Code: new(uint32(200)), Explanation: e})
		}
		w.gateway.Connected(1)

		got := do(w.handler, request("GET /muster/v1/explain?framework=F1", "")).Body.String()
		if strings.Contains(got, "too large") != want {
			t.Errorf("%d requests: got %s, want an obstacle = %t", count, got, want)
		}
	}
}
