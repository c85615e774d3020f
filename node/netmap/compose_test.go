package netmap

import (
	"fmt"
	"strings"
	"testing"

	"muster/offers/extension/composelabel"
)

func TestParseComposeLimitsNetworks(t *testing.T) {
	distinct := "a"
	for i := range 500 {
		distinct += fmt.Sprint(",", i)
	}
	for networks, want := range map[string]int{
		distinct: MaxNetworks, strings.Repeat("a,", 1000) + "b": 2, strings.Repeat("a", MaxLabelLength+1): 0,
	} {
		labels := map[string]string{composelabel.Project: "shop", composelabel.Networks: networks}
		if c := ParseCompose("/shop/web", func(key string) string { return labels[key] }); len(c.Networks) != want {
			t.Errorf("%.20s: got %d networks, want %d", networks, len(c.Networks), want)
		}
	}
}

func TestOnlyProjectWithEditionMayPublishDNSPort(t *testing.T) {
	for _, c := range []struct {
		project, edition string
		want             bool
	}{{"shop", "2", true}, {"shop", "", false}, {"", "2", false}} {
		labels := map[string]string{composelabel.Project: c.project, composelabel.Edition: c.edition}
		parsed := ParseCompose("/shop/dns", func(key string) string { return labels[key] })
		if got := parsed.MayPublishDNSPort(); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
