package problems

import (
	"testing"
	"time"
)

// The service is ready between its crashes, its backoff grows to an hour, and the leader changes.
func TestCrashLoopDoesNotFlap(t *testing.T) {
	for _, lifetime := range []time.Duration{time.Second, time.Minute, 9 * time.Minute} {
		tracker, s := &Tracker{}, parse(t, `'services': [{'id': 'a'}]`)
		service := &s.Services[0]
		pass := func(d time.Duration, condition string, looping bool) {
			service.Condition = condition
			for end := s.Time.Add(d); s.Time.Before(end); s.Time = s.Time.Add(min(15*time.Second, d)) {
				if got := brief(tracker.Update(s)); (got == "service_crash_looping:a") != looping {
					t.Fatalf("lifetime %v, after %v: got %q", lifetime, s.Time.Sub(start), got)
				}
			}
		}
		for crashes := range 13 {
			if crashes == 10 {
				tracker = &Tracker{}
				tracker.Update(parse(t, `'unchecked': {'services': 'starting'}`))
			}
			pass(lifetime, "running", crashes >= loopCrashes)
			backoff := time.Second << crashes
			service.LastCrash = Crash{Time: s.Time, Retry: s.Time.Add(backoff), Lifetime: lifetime, Repeated: crashes >= 2}
			pass(backoff, "down", crashes+1 >= loopCrashes)
		}
		s.Time = s.Time.Add(minQuiet + 3*lifetime)
		pass(time.Hour, "running", false)
	}
}

func TestOneCrashBeforeFailoverIsNoLoop(t *testing.T) {
	s := parse(t, `'services': [{'id': 'a', 'condition': 'running'}]`)
	s.Services[0].LastCrash = Crash{Time: s.Time, Retry: s.Time.Add(time.Second), Lifetime: 5 * time.Minute}
	if got := brief(new(Tracker).Update(s)); got != "" {
		t.Errorf("got %q, want no problem", got)
	}
}

func TestProblemsOverTime(t *testing.T) {
	const (
		first = `'services': [{'id': 'a', 'progress': '1'}], 'backups': [{'serviceId': 'b', 'due': true}],
			'nodes': [{'peer': 'n', 'public_address': '192.0.2.1'}]`
		second = `'services': [{'id': 'a', 'progress': '2'}], 'backups': [{'serviceId': 'b', 'due': true, 'time': NOW}],
			'nodes': [{'peer': 'n', 'public_address': '192.0.2.2'}]`
	)
	var tracker Tracker
	for _, step := range []struct {
		minute, since time.Duration
		fields, want  string
	}{
		{0, 0, first, ""}, {9, 0, first, ""}, {10, 0, first, "service_stalled:a"},
		{60, 0, first, "backup_overdue:b service_stalled:a"},
		{61, 61, second, "node_address_changed:n"}, {80, 61, second, "service_stalled:a"},
	} {
		s := parse(t, step.fields)
		s.Time = start.Add(step.minute * time.Minute)
		found := tracker.Update(s)
		if brief(found) != step.want || len(found) > 0 && found[0].Since.Sub(start) != step.since*time.Minute {
			t.Errorf("minute %d: got %+v, want %q", step.minute, found, step.want)
		}
	}
}
