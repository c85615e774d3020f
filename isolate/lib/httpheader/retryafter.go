package httpheader

import (
	"net/http"
	"strconv"
	"time"
)

// RetryAfter returns the delay that a response requests, in seconds or as a date (RFC 9110, 10.2.3). It returns 0 and
// false if the header is missing or malformed.
func RetryAfter(h http.Header) (time.Duration, bool) {
	text := h.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second, true
	}
	if at, err := http.ParseTime(text); err == nil {
		return max(0, time.Until(at)).Round(time.Second), true
	}
	return 0, false
}
