//go:build release

package example

import (
	"testing"
	"time"
)

func TestDefaultImagesAreSupported(t *testing.T) {
	for _, e := range catalog {
		if end, err := time.Parse(time.DateOnly, e.expires); err != nil || time.Now().After(end) {
			t.Errorf("%s has expired on %q (%v): test and ship a newer version", e.Image, e.expires, err)
		}
	}
}
