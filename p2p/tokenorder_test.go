package p2p

import (
	"fmt"
	"slices"
	"testing"
)

func TestTokenStartsWithAnAddressForEachKindOfSite(t *testing.T) {
	var kinds addressKinds
	for i := range 100 {
		kinds.add(fmt.Sprintf("192.0.2.%d:5055", i/2))
	}
	kinds.add("[2001:db8::1]:5055")
	kinds.add("192.0.2.200:443")
	want := []string{"192.0.2.0:5055", "[2001:db8::1]:5055", "192.0.2.200:443", "192.0.2.1:5055"}
	if got := kinds.interleaved()[:4]; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
