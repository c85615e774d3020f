package marathon

import (
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/services"
)

func TestOverlongGroupIDsAreRejected(t *testing.T) {
	nested := strings.Repeat(`{"id":"g","groups":[`, 4000) + strings.Repeat(`]}`, 4000)
	api := newAPI(t)
	for _, body := range []string{nested, `{"id":"` + strings.Repeat("/g", 50000) + `"}`} {
		if got := expect(t, api, exchange{"POST /v2/groups", body, 422, "the limit is"}); len(got) > 2000 {
			t.Errorf("the error has %d bytes", len(got))
		}
	}
}

func TestDeepIDOfEarlierReleaseIsListedAndDeleted(t *testing.T) {
	api, id := newAPI(t), strings.Repeat("/g", 50000)
	expect(t, api, exchange{"POST /v2/apps", `{"id":"/model","cmd":"x","instances":0,"ports":[]}`, 201, ""})
	inScheduler(t, api, func(s *services.Scheduler, now time.Time) error {
		deep := *s.App("/model")
		deep.ID = id
		_, err := s.Apply(now, services.Change{id: &deep}, false)
		return err
	})
	if got := expect(t, api, exchange{"GET /v2/groups", "", 200, `"id":"` + id + `"`}); len(got) > 2*len(id) {
		t.Errorf("the response has %d bytes", len(got))
	}
	expect(t, api, exchange{"DELETE /v2/apps" + id, "", 200, "deploymentId"})
}
