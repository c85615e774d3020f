package images

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate/image"
	"muster/isolate/image/blob"
	"muster/node/feature/featuretest"
	"muster/offers/registry"
)

// testCluster is a leader and five nodes in virtual time. n1, n2 and n3 are the voters.
type testCluster struct {
	*Catalog
	t     *testing.T
	mu    sync.Mutex
	raft  *featuretest.Log
	nodes map[string]*testNode
}

// testNode is a Store whose fetches succeed unless its disk is full.
type testNode struct {
	Store
	cluster    *testCluster
	holder     *Holder
	blobs      *blob.Store
	down, full bool // guarded by cluster.mu, like the fields below
	held       []blob.Ref
	cached     []string
	pushTimes  map[string]time.Time
	syncs      int
}

func (c *testCluster) locked(f func()) { c.mu.Lock(); defer c.mu.Unlock(); f() }

func (c *testCluster) Members() (all []Member) {
	c.locked(func() {
		for name, n := range c.nodes {
			all = append(all, Member{Peer: name, Name: name, Voter: name <= "n3", Live: !n.down})
		}
	})
	return all
}

func (c *testCluster) Notify(_ context.Context, peer string) error {
	c.nodes[peer].holder.Wake()
	return nil
}

func (n *testNode) Blobs() *blob.Store { return n.blobs }

func (n *testNode) HeldBlobs() (refs []blob.Ref) {
	n.cluster.locked(func() { refs = n.held })
	return refs
}

func (n *testNode) CachedPushed() (digests []string) {
	n.cluster.locked(func() { digests = n.cached })
	return digests
}

func (n *testNode) SetHeldBlobs(refs []blob.Ref) error {
	n.cluster.locked(func() { n.held = refs })
	return nil
}

func (n *testNode) FetchBlob(context.Context, blob.Ref, []string) (err error) {
	n.cluster.locked(func() {
		if n.full {
			err = errors.New("disk full")
		}
	})
	return err
}

func (n *testNode) Inspect(context.Context, *image.Source) (c image.Contents, _ error) {
	for i := range 3 {
		c.Blobs = append(c.Blobs, blob.Ref{Scope: blob.PushedScope, Digest: fmt.Sprintf("sha256:%064d", i), Size: 1})
	}
	return c, nil
}

func simulate(t *testing.T, test func(*testCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &testCluster{t: t, raft: featuretest.NewLog(), nodes: map[string]*testNode{}}
		log := slog.New(slog.DiscardHandler)
		c.Catalog = NewCatalog(featuretest.Leading(t, c.raft), c, log)
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for _, name := range []string{"n1", "n2", "n3", "n4", "n5"} {
			blobs, err := blob.Open(t.TempDir(), nil)
			if err != nil {
				t.Fatal(err)
			}
			n := &testNode{cluster: c, blobs: blobs}
			n.holder = NewHolder(n, func(ctx context.Context, r Report) ([]Image, error) {
				down := false
				c.locked(func() { down = n.down; n.syncs++ })
				if down {
					return nil, errors.New("unreachable")
				}
				return c.Sync(ctx, name, r)
			}, log)
			c.nodes[name] = n
			running.Go(func() { n.holder.Run(ctx) })
		}
		running.Go(func() { c.Lead(ctx) })
		test(c)
	})
}

const testName = "index.docker.io/library/app:1"

func (c *testCluster) push(via string) {
	ctx := c.t.Context()
	_, err := c.nodes[via].holder.Publish(ctx, testName, blob.Ref{}, nil, func(img Image) error { return c.Put(ctx, img, via) })
	if err != nil {
		c.t.Fatal(err)
	}
}

// after lets time pass, and returns the live holders that the catalog lists. It checks that those hold the blobs.
func (c *testCluster) after(d time.Duration) string {
	c.t.Helper()
	synctest.Sleep(d)
	var listed []string
	for _, l := range c.List() {
		listed = l.Nodes
	}
	for _, name := range listed {
		if len(c.nodes[name].HeldBlobs()) == 0 {
			c.t.Errorf("%s is listed as a holder, but holds nothing", name)
		}
	}
	return strings.Join(listed, " ")
}

func TestImageIsCopiedToVotersAndRepaired(t *testing.T) {
	simulate(t, func(c *testCluster) {
		c.push("n1")
		if got := c.after(0); got != "n1 n2 n3" {
			c.t.Fatalf("holders after the push: %q", got)
		}
		c.locked(func() { c.nodes["n2"].down = true })
		if got := c.after(downGrace - time.Second); got != "n1 n3" {
			c.t.Errorf("holders during the grace period: %q", got)
		}
		if got := c.after(3 * repairInterval); got != "n1 n3 n4" && got != "n1 n3 n5" {
			c.t.Errorf("holders after the repair: %q", got)
		}
		c.locked(func() { c.nodes["n2"].down = false })
		if c.after(syncInterval); len(c.nodes["n2"].HeldBlobs()) != 0 {
			c.t.Error("the replaced holder has not released the image")
		}
	})
}

func TestNodeWithFullDiskIsReplaced(t *testing.T) {
	simulate(t, func(c *testCluster) {
		c.locked(func() { c.nodes["n2"].full, c.nodes["n4"].full = true, true })
		c.push("n1")
		if got := c.after(3 * repairInterval); got != "n1 n3 n5" {
			c.t.Errorf("holders: %q", got)
		}
	})
}

func TestHoldersAreKeptWhileAllAreDown(t *testing.T) {
	simulate(t, func(c *testCluster) {
		c.push("n1")
		c.after(0)
		c.locked(func() { c.nodes["n1"].down, c.nodes["n2"].down, c.nodes["n3"].down = true, true, true })
		c.after(time.Hour)
		c.locked(func() { c.nodes["n3"].down = false })
		if got := c.after(2 * repairInterval); got != "n3 n4 n5" {
			c.t.Errorf("holders: %q", got)
		}
	})
}

func TestDeletedImageIsReleasedAndNodesGoIdle(t *testing.T) {
	simulate(t, func(c *testCluster) {
		c.push("n4")
		c.after(0)
		if err := c.Delete(c.t.Context(), testName); err != nil {
			c.t.Fatal(err)
		}
		c.after(0)
		c.locked(func() {
			for _, n := range c.nodes {
				n.syncs = 0
			}
		})
		c.after(time.Hour)
		c.locked(func() {
			for name, n := range c.nodes {
				if len(n.held) > 0 || n.syncs > 0 {
					c.t.Errorf("%s holds %d blobs and called the leader %d times", name, len(n.held), n.syncs)
				}
			}
		})
		if err := c.Delete(c.t.Context(), testName); !errors.Is(err, registry.ErrUnknown) {
			c.t.Errorf("deleting again: %v", err)
		}
	})
}

func TestPutRejectsBlobsFromRegistries(t *testing.T) {
	simulate(t, func(c *testCluster) {
		private := blob.Ref{Scope: "repository r/private", Digest: fmt.Sprintf("sha256:%064d", 0), Size: 1}
		img := Image{Name: testName, Blobs: slices.Repeat([]blob.Ref{private}, 3)}
		if err := c.Put(c.t.Context(), img, "n1"); !errors.Is(err, registry.ErrInvalid) {
			c.t.Errorf("got %v, want ErrInvalid", err)
		}
	})
}

func TestLostImageIsRepairedFromACache(t *testing.T) {
	simulate(t, func(c *testCluster) {
		c.push("n1")
		c.after(0)
		digest := c.Lookup(testName).Digest()
		c.locked(func() {
			c.nodes["n5"].cached = []string{digest}
			for name, n := range c.nodes {
				n.down = name != "n4"
			}
		})
		if got := c.after(time.Hour); got != "" || len(c.Source(testName).Holders) > 0 {
			c.t.Errorf("without a copy, got the holders %q and the source %v", got, c.Source(testName))
		}
		c.locked(func() { c.nodes["n5"].down = false })
		if got := c.after(syncInterval + 2*repairInterval); got != "n4 n5" {
			c.t.Errorf("holders after the cache has returned: %q", got)
		}
	})
}
