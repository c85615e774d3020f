package accesslogapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/api/logsource"
	"muster/node/feature"
	"muster/offers/acl"
)

type users map[string]acl.Grant

func (u users) HasUsers() bool { return true }

func (u users) Grant(name string) (acl.Grant, bool) {
	g, found := u[name]
	return g, found
}

func TestOnlyReadersOfAServicesOutputMayReadItsLog(t *testing.T) {
	rules := new(acl.Rules).WithUsers(users{
		"shop":       {Role: acl.Viewer, Group: "/shop"},
		"shopkeeper": {Role: acl.Deployer, Group: "/shopkeeper"},
		"auditor":    {Role: acl.Viewer},
		"former":     {}, // removed
	})
	r := httptest.NewRequest(http.MethodGet, "/?service=/shop/web", nil)
	for _, route := range Routes(Config{ACLs: rules}) {
		for user, want := range map[string]bool{"shop": true, "auditor": true, "shopkeeper": false, "former": false} {
			if err := route.Authorize(r, user); (err == nil) != want {
				t.Errorf("%s as %s: got %v", route.Pattern, user, err)
			}
		}
	}
}

func TestBadParametersAreNamed(t *testing.T) {
	mux := feature.NewMux(Routes(Config{Dir: t.TempDir()})...)
	for query, want := range map[string]string{
		"":                                  "service is",
		"service=/shop/../bank/web":         "service is",
		"service=/shop/%00":                 "service is",
		"service=/web&tail=-1":              "tail is",
		"service=/web&since=noon":           "since is",
		"service=/web&until=1":              "until is",
		"service=/web&cursor=x":             "cursor is",
		"service=/web&grep=(":               "grep is",
		"service=/web&grep=x{1000}y{1000}z": "grep is",
	} {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, logsource.AccessPath+"?"+query, nil))
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: got %d %s", query, w.Code, w.Body)
		}
	}
}
