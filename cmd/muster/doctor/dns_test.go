package doctor

import (
	"fmt"
	"strings"
	"testing"
)

func TestDoctorReportsDNSProblems(t *testing.T) {
	for _, c := range []struct {
		metrics map[string]float64
		want    string
	}{
		{nil, "[]"},
		{map[string]float64{"dns/listening": 1, "dns/upstream_servers": 1}, "[]"},
		{map[string]float64{"dns/listening": 0}, "could not listen"},
		{map[string]float64{"dns/listening": 1, "dns/upstream_servers": 0}, "no name server to forward to"},
		{map[string]float64{"dns/listening": 1, "dns/upstream_servers": 1, "dns/upstream_failing": 1}, "responded"},
	} {
		if got := fmt.Sprint(evaluateDNS(c.metrics)); !strings.Contains(got, c.want) {
			t.Errorf("%v: got %s, want %q", c.metrics, got, c.want)
		}
	}
}
