package releases

import (
	"net/http"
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
	c.giveUpWorker()
	c.retry("volume", "recover", c.standbyCopy())
	c.expectFile("/shop/ledger", "data/rows", "written by task 1 of ledger.shop")
}

// giveUpWorker lets /shop/ledger run on other nodes, and marks its own as gone.
func (c *cluster) giveUpWorker() {
	c.t.Helper()
	logins, err := c.Logins()
	e2e.NoError(c.t, err)
	api, err := c.Client(logins["admin"])
	e2e.NoError(c.t, err)
	defer api.Close()
	_, err = e2e.Retry(c.t, "the update", func() (any, error) {
		change := e2e.Object{"constraints": []any{}}
		return nil, api.SendJSON(c.t.Context(), http.MethodPatch, "/v2/apps/shop/ledger?force=true", change, nil)
	})
	e2e.NoError(c.t, err)
	c.retry("node", "gone", fixture.Worker)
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
