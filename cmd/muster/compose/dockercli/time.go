package dockercli

import (
	"errors"
	"strconv"
	"time"
)

// SetTime returns a flag's parser for an age, a Unix time, or a prefix of an RFC 3339 time.
func SetTime(t *time.Time) func(string) error {
	return func(text string) (err error) {
		if seconds, err := strconv.ParseFloat(text, 64); err == nil {
			*t = time.UnixMilli(int64(seconds * 1000))
			return nil
		}
		if age, err := time.ParseDuration(text); err == nil {
			*t = time.Now().Add(-age)
			return nil
		}
		for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
			if *t, err = time.ParseInLocation(layout, text, time.Local); err == nil {
				return nil
			}
		}
		return errors.New("use a duration such as 10m, or a time such as 2026-01-31T08:00:00Z")
	}
}
