package httpheader

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetryAfterHoldsSecondsOrADate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := func(d time.Duration) string { return time.Now().Add(d).UTC().Format(http.TimeFormat) }
		for text, want := range map[string]time.Duration{
			"0": 0, "120": 2 * time.Minute, "86400": 24 * time.Hour, in(time.Hour): time.Hour, in(-time.Hour): 0,
		} {
			if got, ok := RetryAfter(http.Header{"Retry-After": {text}}); !ok || got != want {
				t.Errorf("%q: got %v, %t, want %v", text, got, ok, want)
			}
		}
		for _, text := range []string{"", "-1", "1.5", "soon", "99999999999999999999"} {
			if got, ok := RetryAfter(http.Header{"Retry-After": {text}}); ok || got != 0 {
				t.Errorf("%q: got %v, %t, want no delay", text, got, ok)
			}
		}
	})
}
