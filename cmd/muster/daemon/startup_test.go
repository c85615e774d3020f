package daemon

import "testing"

func TestStarvationIsReadFromSchedstat(t *testing.T) {
	for schedstat, want := range map[string]bool{
		"15000000 400000000 30\n": true,
		"15000000 20000000 30\n":  false,
		"0 0 0\n":                 false, // the kernel collects no statistics
		"":                        false,
	} {
		if got := isStarved(schedstat); got != want {
			t.Errorf("isStarved(%q) = %v, want %v", schedstat, got, want)
		}
	}
}
