package certapi

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestDomainsOfTheIngressCAAreValidated(t *testing.T) {
	const invalid = "expected a DNS name"
	for domain, want := range map[string]string{
		"corp.io": "<nil>", "lan": "<nil>", "home.arpa": "<nil>", "1.my-muster": "<nil>", "test": "<nil>",
		"": invalid, ".lan": invalid, "*.corp.io": invalid, "192.0.2.1": invalid, "::1": invalid, "a b": invalid,
		strings.Repeat("a.", 127) + "a": invalid,

		"muster": "cluster's nodes", "web.muster": "cluster's nodes", "leader.mesos": "cluster's nodes",
		"com": "other organizations", "co.uk": "other organizations",
	} {
		got, err := addDomain([]string{"test"}, domain)
		if !strings.Contains(fmt.Sprint(err), want) || (err == nil && !slices.Contains(got, domain)) {
			t.Errorf("%q: got %q, %v; want %s", domain, got, err, want)
		}
	}
	if _, err := addDomain(slices.Repeat([]string{"test"}, maxDomains), "lan"); err == nil {
		t.Error("the number of domains is not limited")
	}
	if !slices.IsSorted(defaultDomains) {
		t.Error("the default domains are not sorted")
	}
}

func TestIngressCAKeepsItsLastDomain(t *testing.T) {
	rest, err := removeDomain([]string{"lan", "test"}, "lan")
	if err != nil || !slices.Equal(rest, []string{"test"}) {
		t.Fatalf("got %q, %v", rest, err)
	}
	for _, domain := range []string{"lan", "test"} {
		if _, err := removeDomain(rest, domain); err == nil {
			t.Errorf("%s was removed", domain)
		}
	}
}
