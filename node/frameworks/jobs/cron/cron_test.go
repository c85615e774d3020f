package cron

import (
	"strings"
	"testing"
	"time"
)

func TestNextDueTimes(t *testing.T) {
	for _, c := range []struct {
		cron, place, after string
		want               []string
	}{
		{"30 2 * * *", "UTC", "2026-01-01T02:30:00Z", []string{"2026-01-02T02:30:00Z"}},
		{"*/20 * * * *", "UTC", "2026-01-01T23:30:00Z", []string{"2026-01-01T23:40:00Z", "2026-01-02T00:00:00Z"}},
		{"0 9 * * MON-FRI", "UTC", "2026-12-24T10:00:00Z", []string{"2026-12-25T09:00:00Z", "2026-12-28T09:00:00Z"}},
		{"0 0 13 * FRI", "UTC", "2026-01-01T00:00:00Z", []string{"2026-02-13T00:00:00Z", "2026-03-13T00:00:00Z"}}, // day of month and day of week must both match
		{"0 0 L * *", "UTC", "2028-02-01T00:00:00Z", []string{"2028-02-29T00:00:00Z", "2028-03-31T00:00:00Z"}},
		{"0 0 15W * *", "UTC", "2026-08-01T00:00:00Z", []string{"2026-08-14T00:00:00Z", "2026-09-15T00:00:00Z"}}, // the 15th is a Saturday
		{"0 0 1W * *", "UTC", "2026-08-01T01:00:00Z", []string{"2026-08-03T00:00:00Z"}},                          // the nearest weekday must not fall in July
		{"0 0 LW * *", "UTC", "2026-05-01T00:00:00Z", []string{"2026-05-29T00:00:00Z"}},
		{"0 0 * * 5L", "UTC", "2026-05-01T00:00:00Z", []string{"2026-05-29T00:00:00Z"}},
		{"0 0 * * 1#2", "UTC", "2026-06-01T00:00:00Z", []string{"2026-06-08T00:00:00Z", "2026-07-13T00:00:00Z"}},
		{"0 0 29 2 1", "UTC", "2026-01-01T00:00:00Z", []string{"2044-02-29T00:00:00Z"}},
		{"0 0 1 1 * 2028", "UTC", "2026-01-01T00:00:00Z", []string{"2028-01-01T00:00:00Z", ""}},
		{"0 0 * * 7", "UTC", "2026-01-01T00:00:00Z", []string{"2026-01-04T00:00:00Z"}},
		{"0 0 1 1 * 2199", "UTC", "2026-01-01T00:00:00Z", []string{"2199-01-01T00:00:00Z", ""}},
		{"/15 * * * *", "UTC", "2026-01-01T00:40:00Z", []string{"2026-01-01T00:45:00Z", "2026-01-01T01:00:00Z"}},
		// Berlin's clocks jump from 2:00 to 3:00 on 29 March, and back from 3:00 to 2:00 on 25 October.
		{"30 2 * * *", "Europe/Berlin", "2026-03-28T12:00:00Z", []string{"2026-03-29T01:00:00Z", "2026-03-30T00:30:00Z"}},
		{"30 2 * * *", "Europe/Berlin", "2026-10-24T12:00:00Z", []string{"2026-10-25T00:30:00Z", "2026-10-26T01:30:00Z"}},
		{"30 * * * *", "Europe/Berlin", "2026-10-25T00:00:00Z", []string{"2026-10-25T00:30:00Z", "2026-10-25T01:30:00Z", "2026-10-25T02:30:00Z"}},
		{"30 * * * *", "Europe/Berlin", "2026-03-29T00:00:00Z", []string{"2026-03-29T00:30:00Z", "2026-03-29T01:30:00Z"}},
		{"15 0 * * *", "America/Havana", "2026-03-07T12:00:00Z", []string{"2026-03-08T05:00:00Z"}}, // midnight is skipped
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

// The expected dates were computed by cron-utils 9.0.0 with Metronome's cron definition.
func TestDaysMatchMetronome(t *testing.T) {
	for text, want := range map[string]string{
		"0 0 * * SAT-SUN":   "01-03 01-04 01-10 01-11 01-17",
		"0 0 * * MON-SUN":   "01-02 01-03 01-04 01-05 01-06",
		"0 0 * * SUN-TUE":   "01-04 01-05 01-06 01-11 01-12",
		"0 0 * * 7-2":       "01-04 01-05 01-06 01-11 01-12",
		"0 0 * * SUN-SUN":   "01-04 01-11 01-18 01-25 02-01",
		"0 0 * * FRI-MON":   "01-02 01-03 01-04 01-05 01-09",
		"0 0 * * 6-0":       "01-03 01-04 01-10 01-11 01-17",
		"0 0 * * MON-SUN/2": "01-02 01-04 01-05 01-07 01-09",
		"0 0 * * /3":        "01-03 01-04 01-07 01-10 01-11",
		"0 0 * * L":         "01-04 01-11 01-18 01-25 02-01",
		"0 0 * * SUN#2":     "01-11 02-08 03-08 04-12 05-10",
		"0 0 L-3 * *":       "01-28 02-25 03-28 04-27 05-28",
		"0 0 L-30 * *":      "03-01 05-01 07-01 08-01 10-01",
		"0 0 /10 * *":       "01-11 01-21 01-31 02-01 02-11",
	} {
		s, err := Parse(text)
		if err != nil {
			t.Error(err)
			continue
		}
		var got []string
		for at := time.Date(2026, 1, 1, 0, 0, 30, 0, time.UTC); len(got) < 5; {
			at = s.Next(at, time.UTC)
			got = append(got, at.Format("01-02"))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: due on %v, want %s", text, got, want)
		}
	}
}

func TestParseRejectsInvalidAndNeverDueExpressions(t *testing.T) {
	for _, text := range []string{
		"", "* * * *", "* * * * * * *", "60 * * * *", "* 24 * * *", "* * 0 * *", "5-1 * * * *", "*/0 * * * *",
		"a * * * *", "* * * * 8", "* * * * 1#6", "* * * * 1,3,", "/ * * * *", "0 0 L-0 * *",
		"0 0 31 2 *", "0 0 30 FEB *", "0 0 30 2 * 2028", "0 0 29 2 * 2027", "0 0 L-31 * *", "0 0 1W * 1#5",
		"0 0 " + strings.Repeat("1W,", 30_000) + "1W * *",
	} {
		if _, err := Parse(text); err == nil || len(err.Error()) > 200 {
			t.Errorf("%.40q: got %.300v, want a short error", text, err)
		}
	}
}

func TestLastFindsTheLatestDueTime(t *testing.T) {
	until := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)
	for text, want := range map[string]time.Time{
		"* * * * *":      time.Date(2026, 3, 4, 5, 6, 0, 0, time.UTC),
		"* * * 1 *":      time.Date(2026, 1, 31, 23, 59, 0, 0, time.UTC),
		"0 0 29 2 *":     time.Date(2024, 2, 29, 0, 0, 0, 0, time.UTC),
		"0 0 1 1 * 2030": {},
	} {
		s, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Last(time.Unix(0, 0), until, time.UTC); !got.Equal(want) {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
}

func TestLoadZoneRejectsMachineDependentNames(t *testing.T) {
	for _, name := range []string{"", "Local", "localtime", "Mars", "../../etc/localtime"} {
		if _, err := LoadZone(name); err == nil {
			t.Errorf("LoadZone(%q) succeeded, want an error", name)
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
			t.Errorf("schedule %q: Next(%v) = %v, want a later time", text, after, next)
		}
		until := after.Add(50 * time.Hour)
		var want time.Time
		for at := s.Next(after, berlin); !at.IsZero() && !at.After(until); at = s.Next(at, berlin) {
			want = at
		}
		if got := s.Last(after, until, berlin); !got.Equal(want) {
			t.Errorf("schedule %q: Last(%v, %v) = %v, want %v", text, after, until, got, want)
		}
	})
}
