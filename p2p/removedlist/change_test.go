package removedlist

import "testing"

func TestChangeHoldsOnlyNewIDs(t *testing.T) {
	for name, c := range map[string]struct{ earlier, later, suffix string }{
		"no list":         {``, `["a"]`, `["a"]`},
		"null":            {`null`, `["a"]`, `["a"]`},
		"empty":           {`[]`, `["a"]`, `["a"]`},
		"unchanged":       {`["a"]`, `["a"]`, `]`},
		"added":           {`["a","b"]`, `["a","b","c","d"]`, `,"c","d"]`},
		"similar ID":      {`["a"]`, `["a","aa","ba"]`, `,"aa","ba"]`},
		"oldest dropped":  {`["a","b","c"]`, `["c","d","e"]`, `,"d","e"]`},
		"all are dropped": {`["a","b"]`, `["c","d"]`, `["c","d"]`},
	} {
		earlier := []byte(c.earlier)
		change := Since([]byte(c.later), Last(earlier))
		if got := change.Apply(earlier); string(got) != c.later || change.Suffix != c.suffix {
			t.Errorf("%s: got %s from the suffix %s, want %s from %s", name, got, change.Suffix, c.later, c.suffix)
		}
		if string(earlier) != c.earlier {
			t.Errorf("%s: the earlier list has become %s", name, earlier)
		}
	}
}

func TestChangeWithImpossibleSizeHasNoResult(t *testing.T) {
	for _, size := range []int{-1, 0, 100} {
		if got := (Change{Suffix: `,"b"]`, Size: size}).Apply([]byte(`["a"]`)); got != nil {
			t.Errorf("size %d: got %s", size, got)
		}
	}
}
