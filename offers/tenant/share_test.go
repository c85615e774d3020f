package tenant

import (
	"math"
	"testing"
)

func TestShareOfPrefersSettingsThenTenantThenTopLevel(t *testing.T) {
	d := Directory{Settings: Groups{"/org/a": {ID: "/org/a"}}, Tenants: []string{"/org", "/org/a", "/x/y"}}
	for member, want := range map[string]string{
		"/org/a/web": "/org/a", "/org/b/web": "/org", "/x/y/z/web": "/x/y", "/x/z/web": "/x", "/web": Ungrouped, "": Ungrouped,
	} {
		if got := d.ShareOf(member); got != want {
			t.Errorf("%q: got %q, want %q", member, got, want)
		}
	}
	if got := d.QueueOf("/org/a/web", "research"); got != Ungrouped {
		t.Errorf("work in a named role competes as %q", got)
	}
}

func TestWeightMustBePositiveAndFinite(t *testing.T) {
	for _, weight := range []float64{0, -1, math.NaN(), math.Inf(1)} {
		if (Settings{Weight: &weight}).Validate() == nil {
			t.Errorf("%v is accepted", weight)
		}
	}
}

func TestOwnRoleQueuesAsTheGroup(t *testing.T) {
	d := Directory{Tenants: []string{"/org/a"}}
	if got := d.QueueOf("/org/a/web", "org"); got != "/org/a" {
		t.Errorf("got %q, want /org/a", got)
	}
}
