//go:build release

package containers

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"muster/deploy/e2e"
)

func TestLostImageIsReportedAndRepairedFromACache(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 4)
	leader := c.AwaitLeader()
	leader.CLI("image", "push", e2e.ComposeImage(t), "--api", leader.API())
	var images []struct{ Nodes []string }
	e2e.NoError(t, leader.GetJSON(t.Context(), "/muster/v1/images/pushed", &images))
	holdsNothing := func(d *e2e.Node) bool { return !slices.Contains(images[0].Nodes, d.Name) }
	cache := c.Nodes[slices.IndexFunc(c.Nodes, holdsNothing)]
	cache.CLI("image", "pull", "box", "--api", cache.API())
	for _, d := range c.Nodes {
		e2e.NoError(t, d.Stop())
	}
	for _, d := range c.Nodes {
		if d != cache {
			e2e.NoError(t, os.RemoveAll(filepath.Join(d.Dir, "images", "blobs")))
			d.MustStart()
		}
	}
	leader.AwaitText("no copy is left", "image", "list")
	leader.AwaitText("no node that is up has a copy of", "doctor", "--dir", leader.Dir)
	leader.AwaitText("push it again", "image", "pull", "box")
	cache.MustStart()
	e2e.AwaitFor(t, 3*time.Minute, "three copies", func() bool {
		return leader.GetJSON(t.Context(), "/muster/v1/images/pushed", &images) == nil && len(images[0].Nodes) == 3
	})
	leader.CLI("image", "pull", "box", "--api", leader.API())
}
