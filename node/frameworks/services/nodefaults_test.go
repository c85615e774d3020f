package services

import (
	"fmt"
	"strings"
	"testing"
)

func TestEachNodeKeepsItsFaultAcrossFailover(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("lead", "nodes a b c d", `run :: {"id":"/till","cmd":"serve","mode":"global","cpus":1,"backoffSeconds":100}`,
		"offer a,b,c cpus:4;mem:4096;ports:[31000-32000]", "is till#1 till#2 till#3 RUNNING", "is till#1 till#2 FAILED", "wait 16s")
	expect := func(want string) {
		t.Helper()
		var got []string
		for _, f := range w.s.NodeFaults(w.now, "/till") {
			if f.Failure != nil {
				f.Cause = fmt.Sprintf("failed, with details: %t", f.Failure.Host == f.Host)
			}
			got = append(got, f.Host+" "+f.Cause)
		}
		if !strings.HasPrefix(strings.Join(got, "; "), want) {
			t.Errorf("got %q, want %s", got, want)
		}
	}
	expect("a failed, with details: true; b failed, with details: true; d it cannot start there")
	w.steps("lead")
	expect("a failed, with details: false; b failed, with details: true")
}
