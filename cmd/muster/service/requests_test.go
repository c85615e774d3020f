package service

import (
	"strings"
	"testing"

	"muster/cmd/muster/output"
	"muster/node/network/ingress/traffic"
)

func TestRequestsArePrintedAsTableAndCharts(t *testing.T) {
	stats := traffic.Stats{Requests: 5000, ClientErrors: 1, ServerErrors: 1000, P50: 0.0005, P95: 0.042, P99: 1.5}
	var text strings.Builder
	printRequests(&output.Printer{W: &text}, &traffic.Summary{
		Routes:  []traffic.RouteSummary{{Route: "shop.test/api", Version: 2, PerSecond: 0.25, Stats: stats}},
		History: []traffic.Point{{PerSecond: 0.1}, {}, {PerSecond: 70, Stats: stats}},
	})
	const want = `
ROUTE           VERSION   NOW      LAST HOUR   4XX     5XX     P50    P95    P99
shop.test/api   2         0.25/s   5000        <0.1%   20.0%   <1ms   42ms   1.5s

requests  ▂▁█  3m, peak 70/s
5xx       ▁▁█  3m, peak 14/s
`
	if text.String() != want {
		t.Errorf("got%swant%s", &text, want)
	}
}
