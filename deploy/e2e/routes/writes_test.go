package routes

import (
	"strings"
	"testing"
)

// The alerts about slow and stalled writes depend on this measurement.
func TestWritesOfFeaturesAreMeasured(t *testing.T) {
	f := startFixture(t)
	measured := func() float64 {
		var metrics map[string]float64
		f.call(f.leader, "root", "GET /metrics/snapshot", &metrics)
		return metrics["registrar/state_store_ms/count"]
	}
	const writes = 5
	for _, line := range []string{
		`PUT /muster/v1/secrets/s$N {"files":[{"data":"eA=="}]}`,
		`POST /muster/v1/tokens {}`,
		`POST /v2/apps {"id":"/s$N","cmd":"true","instances":0}`,
		`POST /muster/v1/users {"name":"u$N","role":"admin"}`,
	} {
		before := measured()
		for i := range writes {
			f.call(f.leader, "root", strings.ReplaceAll(line, "$N", string(rune('a'+i))), new(any))
		}
		if got := measured() - before; got < writes {
			t.Errorf("%s: %v of %d writes were measured", line, got, writes)
		}
	}
}
