package setting

import (
	"testing"
	"time"

	"muster/offers/mesos"
)

func TestDurationParsesCommonFormats(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "300s": 5 * time.Minute, "1h30m": 90 * time.Minute, "500ms": 500 * time.Millisecond, "-5m": -5 * time.Minute,
		"5mins": 5 * time.Minute, "30secs": 30 * time.Second, "30 secs": 30 * time.Second, "2.5secs": 2500 * time.Millisecond,
		"14d": 14 * 24 * time.Hour, "2weeks": 14 * 24 * time.Hour, "1 hour 30 Minutes": 90 * time.Minute, "-1days": -24 * time.Hour,
	} {
		if got, err := ParseDuration(text); err != nil || got != want {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"300": "a duration needs a unit, such as 300s", "1.5": "a duration needs a unit, such as 1.5s",
		"": "expected a duration, such as 300s, 5m or 14d", "5M": "expected a duration, such as 300s, 5m or 14d", "five minutes": "expected a duration, such as 300s, 5m or 14d",
		"NaN": "expected a duration, such as 300s, 5m or 14d", "1 5s": "expected a duration, such as 300s, 5m or 14d",
		"5m30": "expected a duration, such as 300s, 5m or 14d", "1000000weeks": "expected a duration, such as 300s, 5m or 14d", "-": "expected a duration, such as 300s, 5m or 14d",
	} {
		if got, err := ParseDuration(text); err == nil || err.Error() != want {
			t.Errorf("%q: %v, %v; want %s", text, got, err, want)
		}
	}
}

// FuzzValues checks that a parsed value is unchanged when it is formatted and parsed again.
func FuzzValues(f *testing.F) {
	for _, text := range []string{"300s", "1h30m", "5 mins", "14d", "64MB", "1.5 GiB", "0", "-2weeks", "9223372036s", "8388607TB", "µs", "yes", "~/x"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if d, err := ParseDuration(text); err == nil {
			if again, err := ParseDuration(d.String()); err != nil || again != d {
				t.Errorf("duration %q parses as %v but round-trips to %v (error %v), want the same value",
					text, d, again, err)
			}
		}
		if n, err := mesos.ParseBytes(text); err == nil && n < 0 {
			t.Errorf("invalid size %q was parsed as %d bytes", text, n)
		}
		_, _ = ParseBool(text)
		_, _ = ExpandHome(text)
	})
}
