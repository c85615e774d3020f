package cluster

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/problems"
)

func TestStatusListsNodesWhenProblemsAreUnavailable(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/muster/v1/nodes" {
			http.Error(w, "overloaded", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprint(w, `{"leader": "p", "nodes": [{"peer": "p", "name": "shop1", "alive": true}]}`)
	}))
	defer s.Close()
	nodes, err := client.New(client.Config{Address: s.URL})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	c := statusCommand()
	c.SetContext(t.Context())
	c.SetOut(&out)
	err = showStatus(c, nodes)
	got := out.String()
	if err != nil || !strings.Contains(got, "shop1") || !strings.Contains(got, "overloaded") ||
		strings.Contains(got, "No problems") || strings.Index(got, "shop1") < strings.Index(got, "overloaded") {
		t.Errorf("got %q and %v, want the failed check and then the node", got, err)
	}
}

func TestStatusQualifiesNoProblemsWithASinglePointOfFailure(t *testing.T) {
	found := []problems.Problem{{Kind: problems.SinglePointOfFailure, Severity: problems.Info}}
	list := problems.List{Problems: found, Groups: problems.GroupProblems(found), Counts: map[problems.Severity]int{problems.Info: 1}}
	var out strings.Builder
	c := statusCommand()
	c.SetOut(&out)
	err := output.Show(c, list, func(p *output.Printer) { printProblems(p, list) })
	if err != nil || !strings.HasPrefix(out.String(), "No problems.\nHowever, the cluster has a single point of failure.") {
		t.Errorf("got %q and %v", &out, err)
	}
}

func TestStatusIntroducesNoticesAfterNoProblems(t *testing.T) {
	for _, found := range [][]problems.Problem{nil, {{Severity: problems.Info, Summary: "Network problem on shop1"}}} {
		list := problems.List{Problems: found, Groups: problems.GroupProblems(found), Counts: map[problems.Severity]int{problems.Info: len(found)}}
		var out strings.Builder
		c := statusCommand()
		c.SetOut(&out)
		err := output.Show(c, list, func(p *output.Printer) { printProblems(p, list) })
		if err != nil || !strings.Contains(out.String(), "No problems.\n") ||
			strings.Contains(out.String(), "notices") != (found != nil) {
			t.Errorf("with %d notices: got %q and %v", len(found), &out, err)
		}
	}
}
