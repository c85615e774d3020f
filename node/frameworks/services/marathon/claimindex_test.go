package marathon

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"muster/node/frameworks/claims"
	"muster/node/frameworks/services"
)

// checkClaims compares the index with the claims of all definitions.
func checkClaims(api *API, s *services.Scheduler) error {
	want := claims.Index{}
	for _, a := range s.Definitions(true) {
		want.Add(a.ID, claims.OfService(a))
	}
	describe := func(index claims.Index) (all []string) {
		for key, holders := range index {
			for _, h := range holders {
				all = append(all, fmt.Sprint(key, h))
			}
		}
		slices.Sort(all)
		return slices.Compact(all)
	}
	if got, want := describe(api.claims.update(s)), describe(want); !slices.Equal(got, want) {
		return fmt.Errorf("the index has the claims %q, want %q", got, want)
	}
	return nil
}

func TestClaimsOfUnchangedServicesAreNotIndexedAgain(t *testing.T) {
	api := newAPI(t)
	const count = 200
	apps := joined(count, `{"id":"a%[1]d","cmd":"x","instances":0,"labels":{"next":"%[2]d"}}`)
	expect(t, api, exchange{"PUT /v2/groups/g", `{"apps":[` + apps + `]}`, 200, ""})
	inScheduler(t, api, func(s *services.Scheduler, _ time.Time) error {
		if got := testing.AllocsPerRun(10, func() { api.claims.update(s) }); got > count/4 {
			return fmt.Errorf("an update of the index takes %v allocations", got)
		}
		return nil
	})
}
