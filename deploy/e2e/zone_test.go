package e2e

import (
	"strings"
	"testing"

	"muster/deploy/e2e/cluster"
)

func TestZoneWithoutRegionIsShownAsConfigured(t *testing.T) {
	t.Parallel()
	d := clusterOf(t, cluster.Config{Args: []string{"--zone", "hq"}}).nodes[0]
	for _, name := range []string{"nodes", "quorum"} {
		if out := string(output(t, name, "--api", d.API())); !strings.Contains(out, " hq ") {
			t.Errorf("%s does not show the zone hq:\n%s", name, out)
		}
	}
	var page struct{ Rows []struct{ Zone string } }
	err := d.GetJSON(t.Context(), "/muster/v1/browse/nodes", &page)
	if err != nil || len(page.Rows) != 1 || page.Rows[0].Zone != "hq" {
		t.Errorf("the web UI gets %+v, %v; want the zone hq", page, err)
	}
}
