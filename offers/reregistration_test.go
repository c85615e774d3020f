package offers

import (
	"fmt"
	"strings"
	"testing"
)

// After a failover, 90 agents re-register between 62 and 87 s, around their timeout. Another one is dead.
func TestSlowReregistrationMarksOnlyDeadAgentsUnreachable(t *testing.T) {
	const agents = 90
	var script strings.Builder
	for i := range agents + 1 {
		fmt.Fprintf(&script, "> agent %[1]d peer=p%[1]d\n> register %[1]d inc=1 host=h%[1]d\n", i+1)
	}
	script.WriteString("> failover\n> pass 62s\n")
	for i := range agents {
		fmt.Fprintf(&script, "> agent %[1]d peer=p%[1]d\n> register %[1]d id=m1-S%d inc=1 host=h%[1]d\n", i+1, i)
		if i%15 == 14 {
			script.WriteString("> pass 5s\n")
		}
	}
	script.WriteString("> pass 45s\n")
	const marked = "propose agent unreachable "
	got := runScenario(t, script.String())
	if n := strings.Count(got, marked); n != 1 || !strings.Contains(got, fmt.Sprint(marked, "m1-S", agents)) {
		t.Errorf("%d agents were marked unreachable, want only the dead one", n)
	}
}
