package metronome

import (
	"fmt"
	"testing"

	"muster/offers/tenant"
)

func TestJobGivesAGroupsImageNoNewAccess(t *testing.T) {
	const rejected = "shop/tool:1 is a pushed image of group /shop"
	job := func(id string, privileged bool) string {
		return fmt.Sprintf(`{"id":%q,"run":{"cpus":1,"mem":32,"docker":{"image":"shop/tool:1","privileged":%t}}}`,
			id, privileged)
	}
	f := newFixture(t, nil)
	f.pushed = "shop/tool:1"
	f.expect("POST /v1/jobs", job("stored", true), 201, "")

	f.tenants = tenant.Directory{Tenants: []string{"/shop"}}
	f.expect("PUT /v1/jobs/stored", job("stored", true), 200, "")
	f.expect("POST /v1/jobs", job("new", true), 422, rejected)
	f.expect("POST /v1/jobs", job("new", false), 201, "")
	f.expect("PUT /v1/jobs/new", job("new", true), 422, rejected)
	f.expect("POST /v1/jobs", job("shop.own", true), 201, "")
}
