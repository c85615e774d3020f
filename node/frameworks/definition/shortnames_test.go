package definition

import (
	"fmt"
	"testing"

	"muster/offers/tenant"
)

func TestHomeExpandsOnlyShortNames(t *testing.T) {
	const home Home = "/shop/eu"
	for _, c := range []struct {
		expand    func(string) string
		expanded  map[string]string
		unchanged []string
	}{
		{
			home.Path, map[string]string{"web": "/shop/eu/web", "blog/web": "/shop/eu/blog/web"},
			[]string{"", ".", "/web", "shop", "shop/eu", "shop/eu/web", "../us/web", "a/../../us"},
		},
		{
			home.Absolute, map[string]string{"web": "/shop/eu/web", "shop/eu/web": "/shop/eu/web"},
			[]string{"", ".", "/web", "shop", "shop/eu/../us"},
		},
		{home.Job, map[string]string{"report": "shop.eu.report"}, []string{"", "shop.eu.report"}},
		{home.Image, map[string]string{"web:1": "shop/eu/web:1"}, []string{"", "bank/web", "web@sha256:00"}},
	} {
		for _, name := range c.unchanged {
			c.expanded[name] = name
		}
		for name, want := range c.expanded {
			if got := c.expand(name); got != want {
				t.Errorf("%q: got %q, want %q", name, got, want)
			}
		}
	}
}

func TestJobFileOfAnotherGroupIsNotExpanded(t *testing.T) {
	for id, want := range map[string]string{
		"b":      "map[dependencies:[map[id:shop.a]] id:shop.b]",
		"bank.b": "map[dependencies:[map[id:a]] id:bank.b]",
	} {
		fields := map[string]any{"id": id, "dependencies": []any{map[string]any{"id": "a"}}}
		Home("/shop").ExpandJob(fields)
		if got := fmt.Sprint(fields); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func FuzzHomePath(f *testing.F) {
	for _, name := range []string{"web", "../bank/web", "./shop//web", "shopping/x", "./"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		inGroup := func(name string) bool { return tenant.Contains("/shop", Path(name, "/")) }
		if got := Home("/shop").Path(name); got != name && (inGroup(name) || !inGroup(got)) {
			t.Errorf("%q became %q", name, got)
		}
		if got := Home("").Path(name); got != name {
			t.Errorf("without a group, %q became %q", name, got)
		}
	})
}
