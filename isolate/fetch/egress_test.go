package fetch

import (
	"fmt"
	"strings"
	"testing"

	"muster/isolate/egress"
	"muster/offers/mesos"
)

func TestFetchHasTheRightsOfItsTask(t *testing.T) {
	site, f := newSite(t, map[string][]byte{"/f": []byte("private")}), newFetcher(t, 1<<20)
	url := site.URL + "/f"
	prepare(t, f, spec(t, cached(url)))
	for _, u := range []*mesos.CommandInfo_URI{uri(url), cached(url), uri(strings.Replace(url, "http", "ftp", 1))} {
		s := spec(t, u)
		s.Egress = &egress.Policy{Group: "/a", DenyLocal: true}
		if err := f.Prepare(t.Context(), s); !strings.Contains(fmt.Sprint(err), egress.ErrDenied.Error()) {
			t.Errorf("%v: got %v, want it denied", u, err)
		}
	}
}
