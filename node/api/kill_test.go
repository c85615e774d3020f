package api_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/offers/protocol"
)

func TestAnOperatorKillsATask(t *testing.T) {
	w := newWorld(t)
	w.up.answer = func(m *protocol.GatewayToMaster) {
		r := &protocol.Reply{CallId: m.GetOperate().CallId}
		switch k := m.GetOperate().GetKill(); {
		case k.GetTaskId().GetValue() == "t1" && k.GetKillPolicy().GetGracePeriod().GetNanoseconds() == 5:
			r.Code = proto.Uint32(202)
		default:
			r.Code, r.Message = proto.Uint32(404), new("no such task")
		}
		w.reply(r)
	}
	w.gateway.Connected(1)
	for _, c := range []struct {
		body string
		code int
		text string
	}{
		{`{"framework_id":{"value":"F"},"task_id":{"value":"t1"},"kill_policy":{"grace_period":{"nanoseconds":5}}}`, 202, ""},
		{`{"framework_id":{"value":"F"},"task_id":{"value":"t2"}}`, 404, "no such task"},
		{`{"task_id":{"value":"t1"}}`, 400, "Expecting 'framework_id' to be present"},
		{`{"framework_id":{"value":"F"}}`, 400, "Expecting 'task_id' to be present"},
		{`{`, 400, "Failed to parse body into JSON: unexpected end of JSON input at byte 1"},
	} {
		got := do(w.handler, request("POST /muster/v1/kill", c.body, jsonType))
		if got.Code != c.code || got.Body.String() != c.text {
			t.Errorf("%s: %d %s", c.body, got.Code, got.Body)
		}
	}
	if got := do(w.handler, request("GET /muster/v1/kill", "")); got.Code/100 == 2 {
		t.Errorf("GET: %d", got.Code)
	}
}
