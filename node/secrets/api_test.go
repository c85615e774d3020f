package secrets

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/leader"
	"muster/node/secrets/catalog"
	"muster/offers/acl"
)

func TestUserCannotShareASecretWithAnotherGroup(t *testing.T) {
	rules := (*acl.Rules)(nil).WithUsers(acl.Grants{"ann": {Role: acl.Deployer, Group: "/shop"}})
	for group, want := range map[string]int{"/shop": 200, "/shop/eu": 200, "/bank": 403, "/shopping": 403, "/": 403} {
		c, w := newCluster(t, "a"), httptest.NewRecorder()
		body := strings.NewReader(`{"files":[{"data":"eA=="}],"scope":{"group":"` + group + `"}}`)
		r := leader.WithPrincipal(httptest.NewRequest(http.MethodPut, catalog.Secret.Path()+"/shop/pw", body), "ann")
		leader.NewMux(itemAPI{c.start("a"), rules, catalog.Secret}.routes()...).ServeHTTP(w, r)
		if w.Code != want || (c.commits > 0) != (want == http.StatusOK) {
			t.Errorf("%s: got %d after %d writes, want %d: %s", group, w.Code, c.commits, want, w.Body)
		}
	}
}
