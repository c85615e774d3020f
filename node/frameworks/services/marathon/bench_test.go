package marathon

import (
	"fmt"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/node/frameworks/services"
)

// joined returns n comma-separated items. In format, %[1]d is the item's index and %[2]d is the next index.
func joined(n int, format string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = fmt.Sprintf(format, i, i+1)
	}
	return strings.Join(items, ",")
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkScaling measures requests that involve n services, groups or dependencies. Increasing n by a factor of 10
// must increase the CPU time (cpu-ns/op) by at most a factor of 15.
func BenchmarkScaling(b *testing.B) {
	const small = `"cmd":"x","cpus":0.001,"mem":1,"labels":{"next":"%[2]d"}`
	put := func(body string) exchange { return exchange{"PUT /v2/groups/g?force=true", body, 200, ""} }
	flat := func(n int) exchange { return put(`{"apps":[` + joined(n, `{"id":"a%[1]d",`+small+`}`) + `]}`) }
	// nested builds a request with two sets of n/2 groups, each with one app. One set depends on the other.
	nested := func(n int) exchange {
		half := joined(n/2, `{"id":"s%[1]d","apps":[{"id":"a",`+small+`}]}`)
		return put(`{"groups":[{"id":"x","groups":[` + half + `]},
			{"id":"y","dependencies":["/g/x"],"groups":[` + half + `]}]}`)
	}
	// chain builds a request whose deployment has n steps, which all finish immediately.
	chain := func(n int) exchange {
		return put(`{"apps":[` + joined(n, `{"id":"a%[1]d","instances":0,"dependencies":["a%[2]d"],`+small+`}`) + `]}`)
	}
	once := func(request func(n int) exchange) func(*testing.B, *API, int) {
		return func(b *testing.B, api *API, n int) { expect(b, api, request(n)) }
	}
	get := func(path string) func(*testing.B, *API, int) {
		return once(func(int) exchange { return exchange{"GET " + path, "", 200, ""} })
	}
	for _, c := range []struct {
		name  string
		setup func(n int) exchange
		run   func(b *testing.B, api *API, n int)
	}{
		{"apps", nil, once(flat)},
		{"groups", nil, once(nested)},
		{"chain", nil, once(chain)},
		{"star", nil, once(func(n int) exchange {
			return put(`{"apps":[` + idle("db") + `,` + joined(n, `{"id":"a%[1]d","dependencies":["db"],`+small+`}`) + `]}`)
		})},
		{"plan", nil, once(func(n int) exchange {
			return exchange{"PUT /v2/groups/g?dryRun=true", nested(n).body, 200, "steps"}
		})},
		{"cycle", chain, once(func(n int) exchange {
			return exchange{fmt.Sprintf("PUT /v2/apps/g/a%d", n), `{"cmd":"x","dependencies":["a0"]}`, 422, "cyclic"}
		})},
		{"override", nested, once(func(int) exchange { return put(`{"scaleBy":2}`) })},
		{"delete", nested, once(func(int) exchange { return exchange{"DELETE /v2/groups/g?force=true", "", 200, ""} })},
		{"get-groups", nested, get("/v2/groups")},
		{"get-deployments", nested, get("/v2/deployments")},
		{"get-apps", nested, get("/v2/apps?embed=apps.tasks")},
		{"one-by-one", nil, func(b *testing.B, api *API, n int) {
			for i := range n {
				path := fmt.Sprintf("/v2/apps/g/a%d", i)
				expect(b, api, exchange{"PUT " + path, `{"cmd":"x","instances":0,"dependencies":["db"]}`, 201, ""},
					exchange{"GET " + path, "", 200, ""})
			}
		}},
		{"rollout", func(n int) exchange {
			return put(`{"apps":[` + joined(n, `{"id":"a%[1]d",`+small+`}`) + `]}`)
		}, rollOut},
	} {
		for _, n := range []int{500, 5000} {
			b.Run(fmt.Sprintf("%s/n=%d", c.name, n), func(b *testing.B) {
				var used time.Duration
				for b.Loop() {
					api, stop := startAPI(b, nil)
					if c.setup != nil {
						expect(b, api, c.setup(n))
					}
					runtime.GC()
					began := cpuTime(b)
					c.run(b, api, n)
					used += cpuTime(b) - began
					stop()
				}
				b.ReportMetric(float64(used.Nanoseconds())/float64(b.N), "cpu-ns/op")
			})
		}
	}
}

// rollOut launches all apps and reports their tasks as running, one update at a time.
func rollOut(b *testing.B, api *API, _ int) {
	launch(b, api, "/g/a0")
	var list []services.Status
	inScheduler(b, api, func(s *services.Scheduler, now time.Time) error {
		list = s.Services(now, func(string) bool { return true })
		return nil
	})
	for _, st := range list {
		reportRunning(b, api, st.Instances[0].Task, 0, nil)
	}
	if got := send(api, "GET /v2/deployments", "").Body.String(); got != "[]" {
		b.Fatalf("the deployment has not finished: %.200s", got)
	}
}
