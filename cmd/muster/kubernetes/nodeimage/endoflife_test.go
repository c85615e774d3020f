//go:build release

package nodeimage

import (
	"testing"
	"time"
)

func TestDefaultVersionIsSupported(t *testing.T) {
	if DefaultHasExpired(time.Now()) {
		t.Errorf("Kubernetes %s reached its end of life on %s: test a supported release with make test-kubernetes, "+
			"and update DefaultVersion, DefaultEndOfLife and checksums.txt", DefaultVersion, DefaultEndOfLife)
	}
}
