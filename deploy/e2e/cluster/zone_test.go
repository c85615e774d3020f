package cluster

import (
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

func TestZoneWithoutRegionIsShownAsConfigured(t *testing.T) {
	t.Parallel()
	d := e2e.StartClusterWith(t, testbed.Config{Args: []string{"--zone", "hq"}}).Nodes[0]
	for _, name := range []string{"status", "cluster quorum"} {
		if out := string(e2e.CLI(t, append(strings.Fields(name), "--api", d.API())...)); !strings.Contains(out, " hq ") {
			t.Errorf("%s does not show the zone hq:\n%s", name, out)
		}
	}
	var page struct{ Rows []struct{ Zone string } }
	err := d.GetJSON(t.Context(), "/muster/v1/browse/nodes", &page)
	if err != nil || len(page.Rows) != 1 || page.Rows[0].Zone != "hq" {
		t.Errorf("the web UI gets %+v, %v; want the zone hq", page, err)
	}
}
