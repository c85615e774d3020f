package services

import (
	"fmt"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestTableJSONAndWebUIAgreeOnEachCondition(t *testing.T) {
	t.Parallel()
	d := e2e.StartCluster(t, 1).AwaitLeader()
	const failing = "backoffSeconds: 300, maxLaunchDelaySeconds: 300"
	definitions := map[string]string{ // each service is named after its condition
		"running":   "cmd: exec sleep 999",
		"stopped":   "cmd: exec sleep 999, instances: 0",
		"deploying": "cmd: x, initSteps: [{name: slow, cmd: exec sleep 999}]",
		"degraded":  "cmd: 'test $MUSTER_INSTANCE = 0 && exec sleep 999', instances: 2, " + failing,
		"down":      "cmd: exit 3, mode: global, " + failing,
	}
	var file string
	for id, fields := range definitions {
		file += fmt.Sprintf("---\n{id: %s, cpus: 0.1, mem: 32, %s}\n", id, fields)
	}
	d.RunService(file, "--wait=false")
	var seen string
	defer func() { t.Log(seen) }()
	e2e.Await(t, "the same conditions everywhere", func() bool {
		var listed []struct {
			ID         string
			Instances  int
			Assessment struct {
				Condition, Reason string
				Ready             int
			}
		}
		var page struct { // the rows that the web UI prints
			Rows []struct {
				ID, Condition, Why string
				Ready              int
			}
		}
		e2e.ParseJSON(t, []byte(d.ServiceCLI("list", "-o", "json")), &listed)
		e2e.NoError(t, d.GetJSON(t.Context(), "/muster/v1/browse/services", &page))
		table := strings.Split(d.ServiceCLI("list", "-o", "wide"), "\n")[1:]
		seen = fmt.Sprintf("%+v\n%+v\n%s", listed, page, strings.Join(table, "\n"))
		agree := len(listed) == len(definitions)
		for n, s := range listed {
			a, row, cells := s.Assessment, page.Rows[n], strings.Fields(table[n])
			agree = agree && s.ID == "/"+a.Condition && row.Condition == a.Condition && row.Why == a.Reason &&
				row.Ready == a.Ready && cells[1] == fmt.Sprintf("%d/%d", a.Ready, s.Instances) &&
				strings.Join(cells[3:], " ") == strings.TrimSuffix(a.Condition+": "+a.Reason, ": ")
		}
		return agree
	})

	e2e.Await(t, "the node of the failing instance", func() bool {
		var page struct {
			Missing []struct{ Host, Reason string }
		}
		e2e.NoError(t, d.GetJSON(t.Context(), "/muster/v1/browse/service?id=/down", &page))
		seen = strings.Join(strings.Fields(d.ServiceCLI("show", "down")), " ")
		const reason = "last failure: Command exited with status 3"
		return strings.HasSuffix(seen, d.IP+" "+reason) && len(page.Missing) == 1 && page.Missing[0].Reason == reason
	})
}
