package output

import (
	"fmt"
	"strings"
	"time"
)

func Since(t time.Time) string { return Duration(time.Since(t)) }

// Duration formats d in seconds if it is under a minute, and otherwise rounded to minutes.
func Duration(d time.Duration) string {
	if d < time.Minute {
		return fmt.Sprintf("%.0fs", max(d.Seconds(), 0))
	}
	return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
}

// ShortID abbreviates a peer ID to its last characters, because peer IDs share a prefix.
func ShortID(id string) string {
	if len(id) > 8 {
		return "…" + id[len(id)-8:]
	}
	return id
}

// maxListed is how many items JoinTruncated shows.
const maxListed = 10

// JoinTruncated joins items with sep. It shows only the first few of a long list, and counts the rest.
func JoinTruncated(items []string, sep string) string {
	if len(items) <= maxListed {
		return strings.Join(items, sep)
	}
	return fmt.Sprintf("%s%sand %d more", strings.Join(items[:maxListed], sep), sep, len(items)-maxListed)
}

// Count formats a number with a noun that has a regular plural: "1 node", "2 nodes".
func Count[N ~int | ~int64 | ~uint64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}
