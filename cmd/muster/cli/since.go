package cli

import (
	"errors"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"muster/node/config/setting"
)

// TimeValue is a flag for an age, or for a prefix of an RFC 3339 time.
type TimeValue struct {
	Time    time.Time
	Lenient bool // also accept a Unix time and the future, as Docker does
}

func (*TimeValue) Type() string   { return "time" }
func (*TimeValue) String() string { return "" }

// Set parses the flag's argument.
func (v *TimeValue) Set(text string) error {
	if v.Time = v.parse(text); v.Time.IsZero() || !v.Lenient && v.Time.After(time.Now()) {
		return errors.New("use a duration such as 10m, or a past time such as 2026-01-31T08:00:00Z")
	}
	return nil
}

func (v *TimeValue) parse(text string) time.Time {
	if seconds, err := strconv.ParseFloat(text, 64); err == nil && v.Lenient {
		return time.UnixMilli(int64(seconds * 1000))
	}
	if age, err := setting.ParseDuration(text); err == nil {
		return time.Now().Add(-age)
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, text, time.Local); err == nil {
			return t
		}
	}
	return time.Time{}
}

// AddSinceFlag adds --since to a command that prints logs.
func AddSinceFlag(c *cobra.Command, since *TimeValue) {
	c.Flags().Var(since, "since", "skip output older than a duration such as 10m, or than an RFC 3339 time")
}
