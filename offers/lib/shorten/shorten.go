package shorten

import "strings"

const ellipsis = "..."

// Text returns valid UTF-8 of at most limit bytes, which must be at least 3. A text that was cut ends in "...".
func Text(text string, limit int) string {
	if len(text) <= limit {
		return strings.ToValidUTF8(text, "")
	}
	return strings.ToValidUTF8(text[:limit-len(ellipsis)], "") + ellipsis
}
