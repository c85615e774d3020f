package encode

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"muster/offers/mesos"
)

func TestAppendStringEscapesAnyInput(t *testing.T) {
	for _, s := range []string{"", "plain", `q"uo\te`, "<script>&", "nul\x00 bell\a", "ümläut 漢", "bad \xff utf8", "line\u2028sep", "\x7f"} {
		var got string
		if err := json.Unmarshal(appendString(nil, s), &got); err != nil {
			t.Fatalf("%q: %v", s, err)
		}
		b, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		var ref string
		if err := json.Unmarshal(b, &ref); err != nil || got != ref {
			t.Fatalf("string %q was decoded as %q (error: %v) after JSON encoding", s, got, err)
		}
	}
}

func FuzzAppendString(f *testing.F) {
	f.Add("a\x00\"<é")
	f.Fuzz(func(t *testing.T, s string) {
		if b := appendString(nil, s); !json.Valid(b) {
			t.Fatalf("%q became %s", s, b)
		}
	})
}

// TestStatusIncludesFailureMessage covers a field that Mesos's /state lacks. The web UI uses it to show why a task
// failed.
func TestStatusIncludesFailureMessage(t *testing.T) {
	for state, says := range map[mesos.TaskState]bool{mesos.TaskState_TASK_FAILED: true, mesos.TaskState_TASK_FINISHED: false} {
		w := &Writer{}
		w.status(&mesos.TaskStatus{State: state.Enum(), Message: new("no such image")})
		if got := strings.Contains(string(w.b), `"message":"no such image"`); got != says {
			t.Errorf("%v: %s", state, w.b)
		}
	}
}

func TestCommandsHaveBothNamesOfTheirArguments(t *testing.T) {
	var w Writer
	w.Command(&mesos.CommandInfo{Value: new("ls"), Arguments: []string{"ls", "-l"}})
	if got := string(slices.Concat(w.Chunks()...)); got != `{"shell":true,"value":"ls","arguments":["ls","-l"],"argv":["ls","-l"],"uris":[]}` {
		t.Error(got)
	}
}

// TestReservationsIncludeLegacyFields checks that clients without reservation refinement can see dynamic reservations.
func TestReservationsIncludeLegacyFields(t *testing.T) {
	made := &mesos.Resource{Name: new("cpus"), Reservations: []*mesos.Resource_ReservationInfo{
		{Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: new("web"), Principal: new("ops")}}}
	if reported := new(resourcePool).endpointForm([]*mesos.Resource{made})[0]; reported.GetRole() != "web" || reported.GetReservation().GetPrincipal() != "ops" || made.Role != nil {
		t.Errorf("got endpoint form %v for %v, want role web, principal ops and an unmodified input", reported, made)
	}
}

func TestCommandInAPartWithSpareCapacityIsValidJSON(t *testing.T) {
	fill := func(w *Writer) {
		w.Array(func() {
			w.Command(&mesos.CommandInfo{Value: new("./executor")})
			w.Str("after")
		})
	}
	want := new(Writer).appendTo(nil, fill)
	if got := new(Writer).appendTo(make([]byte, 0, 1024), fill); string(got) != string(want) || !json.Valid(got[len(","):]) {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
