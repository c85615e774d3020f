package registry

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

func TestIndexAgreesWithAScan(t *testing.T) {
	lastDigit := &indexedField[int]{func(n int) string { return strconv.Itoa(n % 10) }}
	random, m := rand.New(rand.NewPCG(1, 2)), newSortedMap[int]()
	for range 2000 {
		switch key := strconv.Itoa(random.IntN(30)); random.IntN(10) {
		case 0:
			original := m
			m = m.clone()
			original.delete(key)
		case 1, 2, 3:
			m.delete(key)
		default:
			m.put(key, random.IntN(1000))
		}
		digit := random.IntN(10)
		want := slices.DeleteFunc(m.list(), func(n int) bool { return n%10 != digit })
		if got := m.find(lastDigit, strconv.Itoa(digit)); !slices.Equal(got, want) {
			t.Fatalf("find(%d) = %v, want %v", digit, got, want)
		}
	}
}

func TestMembersNamedIgnoresSpelling(t *testing.T) {
	for name, spelling := range map[string]string{"Web": "wEB.", "\u017fhop": "shop", "::ffff:10.0.0.1": "10.0.0.1"} {
		s := NewState()
		s.members.put("peer", &AdmitMember{Name: &name})
		if got := s.MembersNamed(spelling); len(got) != 1 {
			t.Errorf("MembersNamed(%q) = %v, want the member %q", spelling, got, name)
		}
	}
}
