package registry

import (
	"fmt"
	"strings"
	"testing"
)

func TestVariableUpdateRequiresCurrentVersion(t *testing.T) {
	a := store(variable("p", "a", "1", "v1"), "")
	testApply(t, []applyTest{
		{"a new variable is stored", nil, a, nil},
		{"replacing with the current version succeeds", []*Op{a}, store(variable("p", "a", "2", "v2"), "v1"), nil},
		{"replacing with a stale version fails", []*Op{a}, store(variable("p", "a", "2", "v2"), ""), ErrStale},
		{"each principal has its own variables", []*Op{a}, store(variable("q", "a", "2", "v2"), ""), nil},
		{"a variable needs a name", nil, store(variable("p", "", "1", "v1"), ""), ErrInvalid},
		{"a variable needs a version", nil, store(variable("p", "a", "1", ""), ""), ErrInvalid},
		{"expunging with the current version succeeds", []*Op{a}, expunge(variable("p", "a", "", "v1")), nil},
		{"replacing with a stale version fails", []*Op{a}, expunge(variable("p", "a", "", "v2")), ErrStale},
		{"a missing variable cannot be expunged", nil, expunge(variable("p", "a", "", "v1")), ErrStale},
		{"a variable is too large",
			nil, store(variable("p", "a", strings.Repeat("x", MaxVariableSize), "v1"), ""), ErrFull},
	})
}

func TestStoreVariableIsIdempotent(t *testing.T) {
	s, a := NewState(), store(variable("p", "a", "1", "v1"), "")
	for range 2 {
		if err := s.Apply(a); err != nil || len(s.Variables("p", "/s")) != 1 {
			t.Fatal(err)
		}
	}
}

func TestVariablesAreBounded(t *testing.T) {
	s := NewState()
	fill := func(principal, value string) (n int) {
		for {
			name := fmt.Sprint(n)
			if err := s.Apply(store(variable(principal, name, value, "v"), "")); err != nil {
				return n
			}
			n++
		}
	}
	if n := fill("many", ""); n != MaxVariables {
		t.Errorf("a principal could store %d variables, want MaxVariables", n)
	}
	large := strings.Repeat("x", MaxVariableSize/2)
	most := fill("large", large)
	if most != MaxPrincipalBytes/(MaxVariableSize/2)-1 {
		t.Errorf("a principal could store %d large variables, want %d", most, MaxPrincipalBytes/(MaxVariableSize/2)-1)
	}
	if err := s.Apply(store(variable("large", "0", "less", "w"), "v")); err != nil {
		t.Errorf("a principal over its quota cannot shrink a variable: %v", err)
	}
	for n, i := most, 0; n == most; i++ {
		n = fill(fmt.Sprint("p", i), large)
	}
	if s.variableBytes > MaxTotalBytes || s.variableBytes < MaxTotalBytes-MaxVariableSize {
		t.Errorf("total size is %d bytes, want just under the limit", s.variableBytes)
	}
	for key, v := range s.Clone().variables {
		if err := s.Apply(expunge(v)); err != nil {
			t.Fatal(key, err)
		}
	}
	if s.variableBytes != 0 || len(s.usageByPrincipal) != 0 {
		t.Errorf("after deleting everything, %d bytes and %d principals are still counted",
			s.variableBytes, len(s.usageByPrincipal))
	}
}
