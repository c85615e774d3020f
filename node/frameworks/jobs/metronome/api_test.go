package metronome

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement"
)

func TestWhoMayRunTasksAsAUserMayRunJobsAsHim(t *testing.T) {
	s, err := jobs.New([32]byte{}, nil, placement.Policy{})
	if err != nil {
		t.Fatal(err)
	}
	root, err := jobs.ParseJob([]byte(`{"id":"a","run":{"cmd":"x","cpus":1,"mem":32,"disk":0}}`))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Create(time.Now(), root); err != nil {
		t.Fatal(err)
	}
	nobody := func(_ *http.Request, user string) error {
		if user != "nobody" {
			return errors.New("as " + user)
		}
		return nil
	}
	for _, c := range []struct {
		method, id, body string
		may              bool
	}{
		{"GET", "a", "", true}, {"POST", "a", "", false}, {"DELETE", "a", "", false}, // its runs are root's
		{"PUT", "a", `{"run":{"user":"nobody"}}`, false},
		{"POST", "", `{"id":"b","run":{"user":"nobody"}}`, true}, {"POST", "", `{"id":"b","run":{}}`, false},
	} {
		r := httptest.NewRequest(c.method, "/", nil)
		r.SetPathValue("id", c.id)
		if err := permitted(s, nobody, r, []byte(c.body)); (err == nil) != c.may {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
