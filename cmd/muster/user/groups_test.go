package user

import (
	"strings"
	"testing"

	"muster/cmd/muster/output"
	"muster/offers/tenant"
)

func TestGroupSetLetsTheClusterDecideWhetherSettingsAreNested(t *testing.T) {
	s := tenant.Settings{ID: "/shop/eu", Nested: true}
	flags := groupFlags{isolated: "true"}
	if err := flags.apply(func(flag string) bool { return flag == "isolated" }, &s); err != nil || s.Nested {
		t.Errorf("got %+v, %v; want a request without nested", s, err)
	}
}

func TestGroupTableShowsTheIsolationOfASubgroup(t *testing.T) {
	for want, isolated := range map[string]*bool{
		"inherited inherited inherited":      nil,
		"inherited isolated inherited":       new(true),
		"inherited open to parent inherited": new(false),
	} {
		var text strings.Builder
		s := tenant.Settings{ID: "/shop/eu", Nested: true, Isolated: isolated}
		printGroups(&output.Printer{W: &text}, []tenant.Status{{Settings: s}})
		if got := strings.Join(strings.Fields(text.String()), " "); !strings.HasSuffix(got, want) {
			t.Errorf("got %q, want it to end with %q", got, want)
		}
	}
}
