package marathon

import (
	"fmt"
	"sync/atomic"
	"testing"

	"muster/node/frameworks/placement/placementtest"
	"muster/offers/tenant"
)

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
