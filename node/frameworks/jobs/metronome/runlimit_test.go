package metronome

import (
	"strings"
	"testing"

	"muster/offers/acl"
)

func TestLimitedUserCannotMultiplyALargeDefinition(t *testing.T) {
	const runs = 128
	f := newFixture(t, nil)
	job := `{"id":"shop.a","description":"` + strings.Repeat("x", maxCopiedBytes/runs) + `",` + asNobody + `}`
	f.grant = acl.Grant{Role: acl.Deployer, Group: "/shop"}
	f.expect("POST /v1/jobs", job, 201, "")
	for range runs {
		f.expect("POST /v1/jobs/shop.a/runs", "", 201, "")
	}
	f.expect("POST /v1/jobs/shop.a/runs", "", 429, "128 active runs")
	f.expect("PUT /v1/jobs/shop.a", job, 429, "128 active runs")
	f.grant = acl.Grant{}
	f.expect("POST /v1/jobs/shop.a/runs", "", 201, "")
}

func TestCopiesOfEarlierDefinitionsCountTowardTheLimit(t *testing.T) {
	const runs = 64
	f := newFixture(t, nil)
	job := func(filler string) string {
		return `{"id":"shop.a","description":"` + strings.Repeat(filler, maxCopiedBytes/runs) + `",` + asNobody + `}`
	}
	f.grant = acl.Grant{Role: acl.Deployer, Group: "/shop"}
	f.expect("POST /v1/jobs", job("x"), 201, "")
	for n := range runs {
		if n == runs/2 {
			f.expect("PUT /v1/jobs/shop.a", job("y"), 200, "")
		}
		f.expect("POST /v1/jobs/shop.a/runs", "", 201, "")
	}
	f.expect("POST /v1/jobs/shop.a/runs", "", 429, "64 active runs")
}
