package output

import (
	"strings"
	"testing"

	"muster/offers/resource"
)

func TestRevocableResourcesAreListedSeparately(t *testing.T) {
	set, err := resource.Parse("cpus:0.2;cpus{REV}:1.3;mem:64;ports:[1-2]")
	if err != nil {
		t.Fatal(err)
	}
	if got := FormatResources(set.Proto()); got != "cpus:0.2 cpus{REV}:1.3 mem:64 ports:1-2" {
		t.Error(got)
	}
}

func TestSmallAmountsAreNotRoundedToZero(t *testing.T) {
	set, err := resource.Parse("cpus:0.001;mem:1")
	if err != nil {
		t.Fatal(err)
	}
	if got := FormatResources(set.Proto()); got != "cpus:0.001 mem:1" {
		t.Error(got)
	}
}

func TestUntrustedNamesAreEscaped(t *testing.T) {
	out := &strings.Builder{}
	p := &Printer{W: out}
	name := "n\x1b[31mRED\x1b[0m\nfake line\u202e"
	p.Line("%s: %d", name, 3)
	p.Table([]string{"NAME", "ROLE"}, [][]string{{name, "ä"}})
	const want = `n\x1b[31mRED\x1b[0m\nfake line\u202e`
	if got := out.String(); p.Err != nil || strings.Count(got, want) != 2 || strings.Count(got, "\n") != 3 || !strings.Contains(got, "ä") {
		t.Errorf("%q, %v", got, p.Err)
	}
}
