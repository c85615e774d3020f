package far

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/deploy/testbed"
	"muster/isolate/isolatetest"
)

// budget limits a command at the large scale. The limits are about 1.5 times its requests and three times its bytes.
type budget struct {
	command   string
	requests  int
	kilobytes int
	oneObject bool // the cost must not depend on the number of other objects
}

var budgets = []budget{
	{"user whoami", 2, 4, true},
	{"service show shop/web -o json", 9, 16, true},
	{"service versions shop/web", 3, 6, true},
	{"job show report", 3, 6, true},
	{"config show shop/conf", 3, 6, true},
	{"secret set shop/key -f value", 3, 6, true},
	{"service logs shop/web", 9, 20, true},
	{"job logs report", 9, 20, true},
	{"task logs shop/web", 9, 20, true},
	{"task list shop/web", 6, 14, true},
	{"task exec shop/web -- cat", 12, 24, true},
	{"job logs sweep$N", 9, 240, false},
	{"task list", 5, 26, false},
	{"apply definitions$N --dry-run", 8, 24, false},
	{"status", 6, 20, false},
	{"node list", 4, 10, false},
	{"service list", 2, 12, false},
	{"job list", 2, 12, false},
	{"secret list", 2, 6, false},
	{"job fetch sweep$N result results$N", 160, 200, false},
}

// countedRequests omits the liveness checks and the refreshes of addresses, whose number depends on time.
func countedRequests(c cost) []string {
	return slices.DeleteFunc(slices.Clone(c.Requests), func(request string) bool {
		return request == "GET /health" || request == "GET /muster/v1/endpoints"
	})
}

func TestCommandsStayWithinTheirBudgets_Long(t *testing.T) {
	isolatetest.NeedRoot(t)
	muster, err := filepath.Abs("../../../bin/muster")
	if err != nil {
		t.Fatal(err)
	}

	ctx := t.Context()
	var costs [len(scales)][]cost
	cfg := testbed.Config{Muster: muster, Args: []string{"--cluster-network", "off"}}
	err = withLaptop(ctx, cfg, 0, func(l *laptop) error {
		if err := l.addSubjects(ctx); err != nil {
			return err
		}
		for i, scale := range scales {
			if err := l.addObjects(ctx, scale); err != nil {
				return err
			}
			for _, b := range budgets {
				c, err := l.measure(ctx, strings.Fields(l.expand(b.command, scale))...)
				if err != nil {
					return err
				}
				costs[i] = append(costs[i], c)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	for i, b := range budgets {
		usual, large := costs[0][i], costs[1][i]
		t.Logf("%s: %d and %d requests, %d and %d bytes", b.command,
			len(countedRequests(usual)), len(countedRequests(large)), usual.Payload, large.Payload)
		if len(countedRequests(large)) > b.requests || large.Payload > 1000*b.kilobytes {
			t.Errorf("%s: got %d bytes and %q, want at most %d kB and %d requests",
				b.command, large.Payload, countedRequests(large), b.kilobytes, b.requests)
		}

		const slack = 2000 // bytes, for liveness checks
		hasGrown := len(countedRequests(large)) > len(countedRequests(usual)) || large.Payload > usual.Payload+slack
		if b.oneObject && hasGrown {
			t.Errorf("%s: got %d bytes and %q, but %d bytes and %q in a cluster with a tenth of the objects",
				b.command, large.Payload, countedRequests(large), usual.Payload, countedRequests(usual))
		}
	}
}
