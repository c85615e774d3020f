//go:build release

package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

func TestLostImageIsReportedAndRepairedFromACache(t *testing.T) {
	c := newCluster(t, 4)
	leader := c.settled()
	leader.muster("image", "push", composeImage(t), "--api", leader.API())
	var images []struct{ Nodes []string }
	noError(t, leader.GetJSON(t.Context(), "/muster/v1/images/pushed", &images))
	holdsNothing := func(d *daemon) bool { return !slices.Contains(images[0].Nodes, d.Name) }
	cache := c.nodes[slices.IndexFunc(c.nodes, holdsNothing)]
	cache.muster("image", "pull", "box", "--api", cache.API())
	for _, d := range c.nodes {
		noError(t, d.Stop())
	}
	for _, d := range c.nodes {
		if d != cache {
			noError(t, os.RemoveAll(filepath.Join(d.Dir, "images", "blobs")))
			d.start()
		}
	}
	leader.awaitText("no copy is left", "image", "list")
	leader.awaitText("no node that is up has a copy of", "doctor", "--dir", leader.Dir)
	leader.awaitText("push it again", "image", "pull", "box")
	cache.start()
	awaitFor(t, 3*time.Minute, "three copies", func() bool {
		return leader.GetJSON(t.Context(), "/muster/v1/images/pushed", &images) == nil && len(images[0].Nodes) == 3
	})
	leader.muster("image", "pull", "box", "--api", leader.API())
}
