package compose

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/cmd/muster/compose/translate"
	"muster/node/client"
	"muster/node/netmap"
	"muster/node/network/diagnose"
	"muster/offers/extension/composelabel"
)

func TestNamesThatASharedNetworkDoesNotResolveAreReported(t *testing.T) {
	service := func(project, name, network string, tenant bool) diagnose.Service {
		return diagnose.Service{Name: netmap.ServiceName("/" + project + "/" + name), Compose: &netmap.Compose{
			Group: "/" + project, Project: project, Service: name, Networks: []string{network}, Tenant: tenant,
		}}
	}
	own := service("shop/app", "web", "shop/backend", true)
	got := describeUnsharedNames(own.Compose, []diagnose.Service{
		own, {Name: "plain.muster"}, service("shop/blog", "web", "shop/other", true),
		service("shop/data", "db", "shop/backend", true), service("shop/data", "cache", "shop/backend", true),
		service("infra", "proxy", "shop/backend", false),
	})
	if len(got) != 1 || !strings.Contains(got[0], "db.data.shop.muster for db") {
		t.Errorf("got %q, want one warning about shop/data", got)
	}
}

func TestInternalNetworksAreLearnedFromProjectsWithTheSameParent(t *testing.T) {
	service := func(id, network, label string) string {
		return fmt.Sprintf(`{"id": %q, "labels": {%q: %q, %q: "true"%s}}`,
			id, composelabel.Networks, network, composelabel.Internal, label)
	}
	apps := `{"apps": [` + strings.Join([]string{
		service("/p1/db", "a,b", ""), service("/team/p1/db", "c", ""),
		service("/down/db", "d", `, "muster.compose.stopped": "true"`),
		`{"id": "/p1/web", "labels": {"muster.compose.networks": "a,e"}}`,
	}, ",") + `]}`
	for _, c := range []struct {
		external types.External
		status   int
		want     string
	}{
		{true, http.StatusOK, "map[a:true b:true] <nil>"},
		{true, http.StatusForbidden, "check whether the external networks are internal"},
		{false, http.StatusForbidden, "map[] <nil>"},
	} {
		fakeCluster(t).Handle("GET /v2/apps", respond(c.status, apps))
		nodes, err := client.New(client.Config{Address: os.Getenv("MUSTER_API")})
		if err != nil {
			t.Fatal(err)
		}
		in := translate.Input{Parent: "/", Project: &types.Project{Networks: types.Networks{"a": {External: c.external}}}}
		if got := fmt.Sprint(fetchInternalNetworks(t.Context(), nodes, in)); !strings.Contains(got, c.want) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
