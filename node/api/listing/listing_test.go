package listing

import (
	"net/url"
	"slices"
	"testing"
)

func TestRepeatedFilterSelectsAllValues(t *testing.T) {
	q := Query{Values: url.Values{"state": {"a,b", "c"}}}
	if got := q.Filter("state"); !slices.Equal(got, Filter{"a", "b", "c"}) {
		t.Errorf("got %q, want a, b and c", got)
	}
}
