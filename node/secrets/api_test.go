package secrets

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/secrets/catalog"
)

func TestUserCannotShareASecretWithAnotherGroup(t *testing.T) {
	limitedToShop := func(_ *http.Request, _, name string) error {
		if !strings.HasPrefix(name, "/shop/") {
			return errors.New("limited to /shop")
		}
		return nil
	}
	for group, want := range map[string]int{"/shop": 200, "/shop/eu": 200, "/bank": 403, "/shopping": 403, "/": 403} {
		c, w := newCluster(t, "a"), httptest.NewRecorder()
		body := strings.NewReader(`{"files":[{"data":"eA=="}],"scope":{"group":"` + group + `"}}`)
		api := API{Store: c.start("a"), MayChange: limitedToShop}
		api.ServeHTTP(w, httptest.NewRequest(http.MethodPut, catalog.Secret.Path()+"/shop/pw", body))
		if w.Code != want || (c.commits > 0) != (want == http.StatusOK) {
			t.Errorf("%s: got %d after %d writes, want %d: %s", group, w.Code, c.commits, want, w.Body)
		}
	}
}
