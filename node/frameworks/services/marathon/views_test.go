package marathon

import (
	"encoding/json"
	"strings"
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/document"
	"muster/node/frameworks/services"
)

func TestViewAddsExitCodeWithoutChangingTheRecord(t *testing.T) {
	stored := &services.Exit{Failed: true, Message: "Command terminated with signal SIGSEGV"}
	st := services.Status{App: &definition.App{}}
	st.Exited = services.Exits{stored}
	if got := viewOf(st, embeds{}).Exited[0].Code; got != 139 || stored.Code != 0 {
		t.Errorf("got the code %d in the view and %d in the record, want 139 and 0", got, stored.Code)
	}
}

func TestQueueReportsWaitReason(t *testing.T) {
	api := newAPI(t)
	const queue = "GET /v2/queue?embed=lastUnusedOffers"
	expect(t, api, exchange{"POST /v2/apps", `{"id":"/a","cmd":"x"}`, 201, ""},
		exchange{queue, "", 200, `"waitReason":"NoOffers"`})
	w := send(api, queue, "", "User-Agent", "python-requests/2", "Content-Type", "application/json")
	if strings.Contains(w.Body.String(), "waitReason") {
		t.Errorf("marathon-python fails on unknown fields, but got %s", w.Body)
	}
	for text, want := range map[string]WaitReason{
		`{"delay":{"timeLeftSeconds":1}}`:          WaitBackoff,
		`{"lastUnusedOffers":[{"never":true}]}`:    WaitUnplaceable,
		`{"lastUnusedOffers":[{"never":true},{}]}`: WaitOffersDeclined,
	} {
		var q QueueItem
		if err := json.Unmarshal([]byte(text), &q); err != nil || q.waitReason() != want {
			t.Errorf("%s: got %s and %v, want %s", text, q.waitReason(), err, want)
		}
	}
}

func TestExportedDefinitionsMatchTheList(t *testing.T) {
	api := newAPIWithStoredApp(t, "/Now_Invalid")
	expect(t, api, exchange{"PUT /v2/apps", `[{"id":"/a","cmd":"x","healthChecks":[{"protocol":"MESOS_HTTP"}]},
		{"id":"/a-global","cmd":"x","mode":"global"},
		{"id":"/db","cmd":"x","container":{"volumes":[{"containerPath":"d","mode":"RW","persistent":{"size":1}}]}},
		{"id":"/pod","containers":[{"name":"c","exec":{"command":{"shell":"x"}},"resources":{"cpus":1,"mem":32}}]}]`, 200, ""})
	for _, id := range []string{"/a", "/a-global", "/db", "/pod", "/Now_Invalid"} {
		var got struct {
			Apps []json.RawMessage
			Text string
		}
		for _, call := range []string{"GET /v2/apps?pods=true&exactId=", "GET /muster/v1/browse/service-definition?id="} {
			if err := json.Unmarshal(send(api, call+id, "").Body.Bytes(), &got); err != nil {
				t.Fatal(err)
			}
		}
		files, err := document.SchemaOf(definition.ExpectsString, definition.UnknownFields).Parse(id, []byte(got.Text))
		if err != nil || len(got.Apps) != 1 {
			t.Fatalf("%s: got %d services and %v, want one", id, len(got.Apps), err)
		}
		for _, want := range []bool{true, false} {
			if same, err := MatchesListed(files[0].Fields, got.Apps[0]); same != want || err != nil {
				t.Errorf("%v: got %t and %v, want %t", files[0].Fields, same, err, want)
			}
			files[0].Fields["user"] = "edited"
		}
	}
}
