package placement

import (
	"math"
	"testing"

	"muster/offers/extension/tasklabel"
	"muster/offers/tenant"
)

func TestTaskGetsDefaultLimitsUnderAQuota(t *testing.T) {
	const unlimited = `"resourceLimits":{"cpus":"unlimited","mem":"unlimited"}`
	const app = `"cmd":"x","cpus":0.05,` + unlimited
	large := tenant.Quota{"cpus": 4, "mem": 4096}
	for _, c := range []struct {
		fields        string
		quota         tenant.Quota
		cpus, mem     float64
		overcommitted bool
	}{
		{app + `,"mem":64`, nil, math.Inf(1), math.Inf(1), false},
		{app + `,"mem":64`, large, 0.5, 1024, true},
		{app + `,"mem":64,"labels":{"muster.overcommitted":"false"}`, large, 0.5, 1024, true},
		{app + `,"mem":32`, large, 0.5, 512, true},
		{app + `,"mem":2000`, large, 0.5, 2000, false},
		{app + `,"mem":64`, tenant.Quota{"mem": 256}, math.Inf(1), 256, true},
		{`"cmd":"x","cpus":0.05,"mem":64,"resourceLimits":{"cpus":2,"mem":100}`, large, 2, 100, false},
		{`"containers":[{"name":"a","resources":{"cpus":0.1,"mem":64},"image":{"id":"x"},` + unlimited + `}]`,
			large, 0.5, 1024, true},
	} {
		a := parseInShop(t, c.fields)
		instance := sampleInstance(a)
		instance.Quota = c.quota
		operations, err := tryLaunch(a, instance)
		if err != nil {
			t.Fatal(err)
		}

		task := operations[0].Launched()[0]
		cpus, mem := task.Limits["cpus"].GetValue(), task.Limits["mem"].GetValue()
		overcommitted := tasklabel.Value(task.Labels, tasklabel.Overcommitted) == "true"
		if cpus != c.cpus || mem != c.mem || overcommitted != c.overcommitted {
			t.Errorf("%s under %v: got %v CPUs, %v MiB, overcommitted: %t", c.fields, c.quota, cpus, mem, overcommitted)
		}
	}
}
