package cron

import (
	"testing"
	"time"
)

func TestWhenSchedulesAreDue(t *testing.T) {
	for _, c := range []struct {
		cron, place, after string
		want               []string
	}{
		{"30 2 * * *", "UTC", "2026-01-01T02:30:00Z", []string{"2026-01-02T02:30:00Z"}},
		{"*/20 * * * *", "UTC", "2026-01-01T23:30:00Z", []string{"2026-01-01T23:40:00Z", "2026-01-02T00:00:00Z"}},
		{"0 9 * * MON-FRI", "UTC", "2026-12-24T10:00:00Z", []string{"2026-12-25T09:00:00Z", "2026-12-28T09:00:00Z"}},
		{"0 0 13 * FRI", "UTC", "2026-01-01T00:00:00Z", []string{"2026-02-13T00:00:00Z", "2026-03-13T00:00:00Z"}}, // both must fit
		{"0 0 L * *", "UTC", "2028-02-01T00:00:00Z", []string{"2028-02-29T00:00:00Z", "2028-03-31T00:00:00Z"}},
		{"0 0 15W * *", "UTC", "2026-08-01T00:00:00Z", []string{"2026-08-14T00:00:00Z", "2026-09-15T00:00:00Z"}}, // a Saturday
		{"0 0 1W * *", "UTC", "2026-08-01T01:00:00Z", []string{"2026-08-03T00:00:00Z"}},                          // not in July
		{"0 0 LW * *", "UTC", "2026-05-01T00:00:00Z", []string{"2026-05-29T00:00:00Z"}},
		{"0 0 * * 5L", "UTC", "2026-05-01T00:00:00Z", []string{"2026-05-29T00:00:00Z"}},
		{"0 0 * * 1#2", "UTC", "2026-06-01T00:00:00Z", []string{"2026-06-08T00:00:00Z", "2026-07-13T00:00:00Z"}},
		{"0 0 29 2 1", "UTC", "2026-01-01T00:00:00Z", []string{"2044-02-29T00:00:00Z"}},
		{"0 0 1 1 * 2028", "UTC", "2026-01-01T00:00:00Z", []string{"2028-01-01T00:00:00Z", ""}},
		{"0 0 * * 7", "UTC", "2026-01-01T00:00:00Z", []string{"2026-01-04T00:00:00Z"}},
		// Berlin's clocks jump from 2:00 to 3:00 on 29 March, and back from 3:00 to 2:00 on 25 October.
		{"30 2 * * *", "Europe/Berlin", "2026-03-28T12:00:00Z", []string{"2026-03-29T01:00:00Z", "2026-03-30T00:30:00Z"}},
		{"30 2 * * *", "Europe/Berlin", "2026-10-24T12:00:00Z", []string{"2026-10-25T00:30:00Z", "2026-10-26T01:30:00Z"}},
		{"30 * * * *", "Europe/Berlin", "2026-10-25T00:00:00Z", []string{"2026-10-25T00:30:00Z", "2026-10-25T01:30:00Z", "2026-10-25T02:30:00Z"}},
		{"30 * * * *", "Europe/Berlin", "2026-03-29T00:00:00Z", []string{"2026-03-29T00:30:00Z", "2026-03-29T01:30:00Z"}},
		{"15 0 * * *", "America/Havana", "2026-03-07T12:00:00Z", []string{"2026-03-08T05:00:00Z"}}, // midnight is left out
	} {
		s, err := Parse(c.cron)
		if err != nil {
			t.Error(err)
			continue
		}
		in, err := time.LoadLocation(c.place)
		if err != nil {
			t.Fatal(err)
		}
		at, err := time.Parse(time.RFC3339, c.after)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range c.want {
			at = s.Next(at, in)
			got := ""
			if !at.IsZero() {
				got = at.UTC().Format(time.RFC3339)
			}
			if got != want {
				t.Errorf("%s in %s after %s: %s, want %s", c.cron, c.place, c.after, got, want)
				break
			}
		}
	}
}

func TestWhatIsNeverDueIsRefused(t *testing.T) {
	for _, text := range []string{"", "* * * *", "* * * * * * *", "60 * * * *", "* 24 * * *", "* * 0 * *", "0 0 31 2 *", "0 0 30 FEB *", "5-1 * * * *", "*/0 * * * *", "a * * * *", "* * * * 8", "* * * * 1#6", "* * * * L"} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%q was taken", text)
		}
	}
}

func FuzzSchedules(f *testing.F) {
	for _, text := range []string{"*/5 2 1,15 * MON", "0 0 LW * 5#3 2030", "@daily", "1-59/3 * ? 2 *"} {
		f.Add(text, int64(1_774_746_000))
	}
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, text string, unix int64) {
		s, err := Parse(text)
		if err != nil {
			return
		}
		after := time.Unix(unix%(1<<32), 0)
		if next := s.Next(after, berlin); !next.IsZero() && !next.After(after) {
			t.Errorf("%q after %v is due at %v", text, after, next)
		}
	})
}
