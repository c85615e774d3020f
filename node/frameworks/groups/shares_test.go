package groups

import (
	"testing"

	"muster/offers/tenant"
)

func TestQuotaLimitsTheFairShare(t *testing.T) {
	capacity := map[string]float64{"cpus": 8, "mem": 1000, "gpus": 2}
	for _, c := range []struct {
		quota tenant.Quota
		want  float64
	}{
		{tenant.Quota{"cpus": 2}, 0.25}, {tenant.Quota{"cpus": 2, "mem": 500}, 0.5},
		{tenant.Quota{"cpus": 2, "disk": 1}, 0.25}, {tenant.Quota{"gpus": 0}, 1}, {tenant.Quota{"cpus": 0}, 0},
	} {
		if got := shareOfQuota(c.quota, capacity); got != c.want {
			t.Errorf("%v: got %v, want %v", c.quota, got, c.want)
		}
	}
}
