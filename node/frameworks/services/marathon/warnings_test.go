package marathon

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"muster/node/frameworks/placement/placementtest"
	"muster/offers/tenant"
)

func TestDeploymentWarnsOfUnencryptedBackups(t *testing.T) {
	app := func(backup string) string {
		return `{"id":"/db","cmd":"x","container":{"volumes":[{"containerPath":"data","persistent":{"size":8}}]},
			"backup":{"schedule":"0 3 * * *",` + backup + `}}`
	}
	const bucket = `"to":"s3://backups","secret":"s3"`
	api := newAPI(t)
	for _, c := range []struct {
		call, body string
		warns      bool
	}{
		{"PUT /v2/apps?dryRun=true&partialUpdate=false", "[" + app(bucket) + "]", true},
		{"POST /v2/apps", app(bucket), true},
		{"PUT /v2/apps/db?force=true", `{"instances":2}`, false},
		{"PUT /v2/apps/db?force=true", app(bucket + `,"keySecret":"key"`), false},
		{"PUT /v2/groups?force=true", `{"id":"/","apps":[` + app(bucket) + "]}", true},
		{"PUT /v2/apps/db?force=true", app(`"to":"/mnt/backups"`), false},
	} {
		response := send(api, c.call, c.body)
		warning := response.Header().Get("Warning")
		if response.Code/100 != 2 || strings.Contains(warning, "/db leave the cluster unencrypted") != c.warns {
			t.Errorf("%s %s: got the warning %q and the response %s", c.call, c.body, warning, response.Body)
		}
	}
}

func TestServiceGivesAGroupsImageNoNewAccess(t *testing.T) {
	const rejected = "shop/tool:1 is a pushed image of group /shop"
	app := func(privileged bool) string {
		return fmt.Sprintf(`{"instances":0,"container":{"docker":{"image":"shop/tool:1","privileged":%t}}}`, privileged)
	}
	var pushed atomic.Bool
	api, _ := startAPIWithPolicy(t, nil, placementtest.Policy(&placementtest.Cluster{
		Tenants:  func() tenant.Directory { return tenant.Directory{Tenants: []string{"/shop"}} },
		IsPushed: func(string) bool { return pushed.Load() },
	}))
	expect(t, api, exchange{"PUT /v2/apps/stored", app(true), 201, ""})

	pushed.Store(true)
	expect(t, api, []exchange{
		{"PUT /v2/apps/stored?force=true", `{"cpus":2}`, 200, ""},
		{"PUT /v2/apps/new", app(true), 422, rejected},
		{"PUT /v2/apps/new", app(false), 201, ""},
		{"PUT /v2/apps/new?force=true", app(true), 422, rejected},
		{"PUT /v2/apps/shop/own", app(true), 201, ""},
	}...)
}
