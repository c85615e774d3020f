package releases

import (
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/release/fixture"
)

// The node with the live volume never starts, so the copy has had no pass by the current release.
func TestStoredStandbyCopyRecovers_Long(t *testing.T) {
	forFixtures(t, []string{"0.5.0"}, testStandbyCopyRecovers)
}

func testStandbyCopyRecovers(t *testing.T, name string) {
	c := unpack(t, name)
	for _, m := range c.Machines {
		if m.Name != fixture.Worker {
			e2e.NoError(t, m.Start())
		}
	}
	c.recoverLedger()
	c.expectFile("/shop/ledger", "data/rows", "written by task 1 of ledger.shop")
}

// recoverLedger gives up the worker, and continues from the standby copy on voter1.
func (c *cluster) recoverLedger(flags ...string) {
	c.t.Helper()
	c.unpinLedger()
	c.retry("node", "gone", fixture.Worker)
	c.retry(append([]string{"volume", "recover", c.standbyCopy()}, flags...)...)
}

// unpinLedger removes the constraint that keeps /shop/ledger on the worker.
func (c *cluster) unpinLedger() {
	c.t.Helper()
	logins, err := c.Logins()
	e2e.NoError(c.t, err)
	api, err := c.Client(logins["admin"])
	e2e.NoError(c.t, err)
	defer api.Close()
	_, err = e2e.Retry(c.t, "the update", func() (any, error) {
		return nil, api.SendJSON(c.t.Context(), "PATCH", "/v2/apps/shop/ledger?force=true", e2e.Object{"constraints": []any{}}, nil)
	})
	e2e.NoError(c.t, err)
}

func (c *cluster) standbyCopy() string {
	c.t.Helper()
	for id, volume := range object(c.reportedView("volumes")) {
		if strings.HasPrefix(id, "shop_ledger.") && object(volume)["state"] == "standby" {
			return id
		}
	}
	c.t.Fatal("the fixture has no standby copy")
	return ""
}
