package daemon

import (
	"testing"
	"time"
)

func TestADaemonComesToRest(t *testing.T) {
	const mb = 1 << 20
	var r repose
	var used time.Duration
	for _, step := range []struct {
		what    string
		seconds int
		each    time.Duration // of CPU time
		size    int
		cleaned int // times
		rests   bool
	}{
		{"its start", 5, time.Second, 20 * mb, 0, false},
		{"not quiet for long enough", 9, 0, 20 * mb, 0, false},
		{"at rest", 1, 0, 20 * mb, 1, true},
		{"nothing more to clean up", 100, 10 * time.Millisecond, 12 * mb, 0, true},
		{"it has grown", 10, 0, 22 * mb, 1, true},
		{"work", 1, 60 * time.Millisecond, 22 * mb, 0, false},
		{"it knows a large cluster", 10, 0, 700 * mb, 1, false},
	} {
		cleaned := 0
		for range step.seconds {
			used += step.each
			if clean, _ := r.look(used, func() footprint { return footprint{own: step.size} }); clean {
				cleaned++
			}
		}
		if cleaned != step.cleaned || r.rests != step.rests {
			t.Errorf("%s: cleaned up %d times, want %d; it rests: %v", step.what, cleaned, step.cleaned, r.rests)
		}
	}
}

func TestTheProgramIsForgottenWhenMoreOfItIsMapped(t *testing.T) {
	const mb = 1 << 20
	var r repose
	for _, step := range []struct {
		what   string
		works  bool // in the second before
		mapped int
		forget bool
	}{
		{"after its start", true, 40 * mb, true},
		{"it has worked before anything was known", true, 35 * mb, true},
		{"what it needs has come back", false, 20 * mb, false},
		{"a little more", false, 21 * mb, false},
		{"work that needed no more", true, 21 * mb, false},
		{"it has served a page", true, 30 * mb, true},
	} {
		if step.works {
			r.look(r.used+time.Second, nil)
		}
		forgot := false
		for range atRest {
			_, forgot = r.look(r.used, func() footprint { return footprint{mb, step.mapped} })
		}
		if forgot != step.forget {
			t.Errorf("%s: forgotten: %v", step.what, forgot)
		}
	}
}

// What this process does to itself leaves it as it was.
func TestARestEnds(t *testing.T) {
	slowDown(true)
	forgetProgram()
	slowDown(false)
	if memory().own == 0 || memory().mapped == 0 || cpuTime() == 0 {
		t.Error("it does not see itself")
	}
}
