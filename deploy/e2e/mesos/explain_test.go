package mesos

import (
	"net/http"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// A framework sets and updates offer constraints, and the explain endpoint shows why it gets no offers. The test uses
// plain HTTP, as with curl.
func TestConstraintsAndExplanations(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 2)
	near := c.OtherNode(c.AwaitLeader())
	wanted, other := c.Machines[0], c.Machines[1]
	url := near.URL() + "/api/v1/scheduler"
	host := func(predicate string) string {
		return `"offer_constraints":{"role_constraints":{"*":{"groups":[{"attribute_constraints":[
		 {"selector":{"pseudoattribute_type":"HOSTNAME"},"predicate":` + predicate + `}]}]}}}`
	}
	info := `"framework_info":{"user":"root","name":"picky","failover_timeout":600`

	stream, id := subscribeByHand(t, url, `{"type":"SUBSCRIBE","subscribe":{`+info+`},`+host(`{"text_equals":{"value":"`+wanted.IP+`"}}`)+`}}`)
	framework := value(until(stream, "SUBSCRIBED")["framework_id"])
	first := offersOf(until(stream, "OFFERS"))
	if len(first) != 1 || first[0]["hostname"] != wanted.IP {
		t.Fatalf("offered %v", first)
	}
	explain := func(args ...string) string {
		return string(near.CLI(append([]string{"framework", "explain", "picky", "--api", near.API()}, args...)...))
	}
	if text := explain(); !strings.Contains(text, "has not responded to 1 offer") || !strings.Contains(text, `HOSTNAME is "`+wanted.IP+`"`) {
		t.Errorf("muster explain does not mention the constraint: %s", text)
	}
	if code, text := e2e.Get(t, near.URL()+"/muster/v1/explain?framework=picky&agent="+other.IP); code != http.StatusOK ||
		!strings.Contains(text, `"reason":"constraint"`) || !strings.Contains(text, `"hostname":"`+other.IP+`"`) {
		t.Errorf("unexpected explanation for one agent: %d %s", code, text)
	}
	if _, text := e2e.Get(t, near.URL()+"/hierarchical-allocator(1)/offer_constraints_debug"); !strings.Contains(text, `"excluded_by_attribute_constraints":{"*":["`) {
		t.Errorf("offer_constraints_debug: %s", text)
	}
	if code, text := e2e.Post(t, near.URL()+"/api/v1", "", `{"type":"GET_FRAMEWORKS"}`); code != http.StatusOK || !strings.Contains(text, `"offer_constraints":{"role_constraints"`) {
		t.Errorf("GET_FRAMEWORKS: %d %s", code, text)
	}

	call := func(want int, printed, body string) {
		t.Helper()
		if code, text := e2e.Post(t, url, id, `{"framework_id":{"value":"`+framework+`"},`+body+`}`); code != want || !strings.Contains(text, printed) {
			t.Fatalf("%s: %d %s", body, code, text)
		}
	}
	same := info + `,"id":{"value":"` + framework + `"}}`
	call(http.StatusBadRequest, "Regex '(a+){50}' is too complex", `"type":"UPDATE_FRAMEWORK","update_framework":{`+same+`,`+host(`{"text_matches":{"regex":"(a+){50}"}}`)+`}`)
	call(http.StatusOK, "", `"type":"UPDATE_FRAMEWORK","update_framework":{`+same+`}`)
	second := offersOf(until(stream, "OFFERS"))
	if len(second) != 1 || second[0]["hostname"] != other.IP {
		t.Fatalf("offered %v", second)
	}
	call(http.StatusAccepted, "", `"type":"DECLINE","decline":{"offer_ids":[{"value":"`+value(first[0]["id"])+`"},{"value":"`+value(second[0]["id"])+`"}],"filters":{"refuse_seconds":1000}}`)
	if text := explain("-o", "json"); !strings.Contains(text, `"reason": "refused"`) || !strings.Contains(text, `"ends_seconds": 9`) {
		t.Errorf("explanation after DECLINE does not show the filter: %s", text)
	}
	call(http.StatusBadRequest, "'request.requests[0]'", `"type":"REQUEST","request":{"requests":[{}]}`)
	call(http.StatusAccepted, "", `"type":"REQUEST","request":{"requests":[{"agent_id":`+`{"value":"`+value(second[0]["agent_id"])+`"}}]}`)
	call(http.StatusAccepted, "", `"type":"REVIVE"`)
	if again := offersOf(until(stream, "OFFERS")); len(again) != 1 || again[0]["hostname"] != other.IP {
		t.Fatalf("offered %v", again)
	}
	if text := explain("--node", wanted.IP); !strings.Contains(text, "not_requested") || !strings.Contains(text, "It requested anything on agent") {
		t.Errorf("explanation after REQUEST does not show the request: %s", text)
	}
	call(http.StatusAccepted, "", `"type":"TEARDOWN"`)

	bad, _ := subscribeByHand(t, url, `{"type":"SUBSCRIBE","subscribe":{`+info+`},`+host(`{}`)+`}}`)
	if e := until(bad, "ERROR"); !strings.Contains(e["message"].(string), "Offer constraints are not valid") {
		t.Errorf("SUBSCRIBE with invalid constraints: unexpected error %v", e)
	}
}

// until reads events until one has the given type, and returns its payload.
func until(next func() map[string]any, kind string) map[string]any {
	for {
		if e := next(); e["type"] == kind {
			return e[strings.ToLower(kind)].(map[string]any)
		}
	}
}

func offersOf(event map[string]any) []map[string]any {
	var out []map[string]any
	for _, o := range event["offers"].([]any) {
		out = append(out, o.(map[string]any))
	}
	return out
}
