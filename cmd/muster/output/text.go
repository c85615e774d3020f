package output

import (
	"fmt"
	"strings"
	"time"
)

func Since(t time.Time) string { return Duration(time.Since(t)) }

// Duration is how long something took, for people.
func Duration(d time.Duration) string {
	if d < time.Minute {
		return fmt.Sprintf("%.0fs", max(d.Seconds(), 0))
	}
	return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
}

// ShortID is the end of a peer's ID, where peers differ.
func ShortID(id string) string {
	if len(id) > 8 {
		return "…" + id[len(id)-8:]
	}
	return id
}
