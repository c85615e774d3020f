package transfer

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate/image"
	"muster/isolate/image/blob"
	"muster/p2p/host"
)

const (
	blobSize   = 256 << 10
	uplinkRate = blobSize / 8 // bytes per second
)

// world is a cluster in virtual time, with an image registry that has one blob.
type world struct {
	t        *testing.T
	content  []byte
	ref      blob.Ref
	nodes    map[string]*testNode
	trackers []string
	upstream atomic.Int64 // bytes that the registry has sent
	serving  sync.WaitGroup
}

type testNode struct {
	*Transfers
	world      *world
	name, site string
	cell       byte // it knows only the nodes of its site that have the same value
	dir        string
	ctx        context.Context
	kill       context.CancelFunc
	untrusted  bool
	frozen     atomic.Bool // its streams stay open, but it sends nothing
	source     *image.Source
	contacted  sync.Map // names of the nodes that this one has exchanged streams with
}

// simulate runs test in a world with the given number of nodes at each site. Nodes are named a00, a01, b00 and so on.
func simulate(t *testing.T, sizes []int, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, content: make([]byte, blobSize), nodes: map[string]*testNode{}}
		_, _ = rand.NewChaCha8([32]byte{}).Read(w.content) // never fails
		w.ref = blob.Ref{Scope: "registry r", Digest: fmt.Sprintf("sha256:%x", sha256.Sum256(w.content)), Size: blobSize}
		ctx, cancel := context.WithCancel(t.Context())
		defer w.serving.Wait()
		defer cancel()
		for s, size := range sizes {
			for i := range size {
				n := &testNode{world: w, site: string(rune('a' + s)), dir: t.TempDir()}
				n.name = fmt.Sprintf("%s%02d", n.site, i)
				n.ctx, n.kill = context.WithCancel(ctx)
				blobs, err := blob.Open(n.dir, func(context.Context, int64) error { return nil })
				if err != nil {
					t.Fatal(err)
				}
				n.Transfers = New(Config{Self: n.name, Network: n, Blobs: blobs, Log: slog.New(slog.DiscardHandler),
					Secured: func() bool { return false },
					Lookup:  func(image.Query) *image.Source { return n.source }})
				w.nodes[n.name] = n
			}
		}
		test(w)
	})
}

func (n *testNode) Dial(_ context.Context, peer string) (net.Conn, error) {
	to := n.world.nodes[peer]
	if err := errors.Join(to.ctx.Err(), n.ctx.Err()); err != nil {
		return nil, err
	}
	n.contacted.Store(peer, true)
	to.contacted.Store(n.name, true)
	client, server := net.Pipe()
	n.world.serving.Go(func() { _ = to.Serve(to.ctx, freezable{server, to}, n.name) }) // the client sees any failure
	return client, nil
}

type freezable struct {
	net.Conn
	node *testNode
}

func (c freezable) Write(p []byte) (int, error) {
	if c.node.frozen.Load() {
		<-c.node.ctx.Done()
	}
	return c.Conn.Write(p)
}

func (n *testNode) Site() (name string, peers []string) {
	for _, other := range n.world.nodes {
		if other != n && other.site == n.site && other.cell == n.cell {
			peers = append(peers, other.name)
		}
	}
	return n.site, peers
}

func (n *testNode) SiteTrackers() []string          { return slices.Clone(n.world.trackers) }
func (n *testNode) Nearest(peers []string) []string { return peers }
func (n *testNode) Voters() []string                { return nil }
func (n *testNode) Trusted(peer string) bool        { return !n.world.nodes[peer].untrusted }

// pull fetches the blob. It uses the registry only if there are no holders.
func (n *testNode) pull(ref blob.Ref, holders ...string) error {
	w := n.world
	return n.cfg.Blobs.Fetch(n.ctx, ref, func(d *blob.Download) error {
		if holders != nil {
			return n.Fill(n.ctx, d, holders, nil)
		}
		return n.Fill(n.ctx, d, nil, func(throttle func(io.Reader) io.Reader) error {
			rest := bytes.NewReader(w.content[d.Offset():])
			return d.Append(n.ctx, throttle(readerFunc(func(p []byte) (int, error) {
				time.Sleep(time.Second / 4)
				count, err := rest.Read(p[:min(len(p), uplinkRate/4)])
				w.upstream.Add(int64(count))
				return count, err
			})))
		})
	})
}

// pullAll starts a pull on each node whose name has the prefix, and returns a function that waits for the survivors.
func (w *world) pullAll(prefix string, holders ...string) (wait func()) {
	var wg sync.WaitGroup
	for _, n := range w.nodes {
		if strings.HasPrefix(n.name, prefix) {
			wg.Go(func() {
				err := n.pull(w.ref, holders...)
				if got, _ := os.ReadFile(n.file()); n.ctx.Err() == nil && (err != nil || !bytes.Equal(got, w.content)) {
					w.t.Errorf("%s has %d bytes that are not the blob, error %v", n.name, len(got), err)
				}
			})
		}
	}
	return wg.Wait
}

func (n *testNode) file() string { return filepath.Join(n.dir, string(n.world.ref.Key())) }

func (n *testNode) store(content []byte) {
	if err := os.WriteFile(n.file(), content, 0o600); err != nil {
		n.world.t.Fatal(err)
	}
}

func (w *world) wantCopies(least, most float64) {
	w.t.Helper()
	if got := float64(w.upstream.Load()) / blobSize; got < least || got > most {
		w.t.Errorf("the registry sent %.2f copies, want %v to %v", got, least, most)
	}
}

func TestEachSiteDownloadsOnceAndStreamsToItsNodes(t *testing.T) {
	simulate(t, []int{10, 3}, func(w *world) {
		began := time.Now()
		w.pullAll("")()
		w.wantCopies(2, 2)
		if took := time.Since(began); took != 8*time.Second {
			w.t.Errorf("all nodes took %v of virtual time, want the 8s of one download", took)
		}
	})
}

func TestLargeSiteLimitsThePeersOfEachNode(t *testing.T) {
	simulate(t, []int{3*cellSize + 1}, func(w *world) {
		w.pullAll("")()
		w.wantCopies(1, 1)
		for _, n := range w.nodes {
			count := 0
			for range n.contacted.Range {
				count++
			}
			if count > cellSize+2*fanOut {
				w.t.Errorf("%s exchanged streams with %d nodes", n.name, count)
			}
		}
	})
}

func TestSiteDownloadsOnceIfNodesKnowOnlyTheirCells(t *testing.T) {
	simulate(t, []int{30}, func(w *world) {
		w.trackers = []string{"a00", "a01"}
		for _, n := range w.nodes {
			n.cell = n.name[1]
		}
		w.pullAll("")()
		w.wantCopies(1, 1)
	})
}

func TestTransferResumesWhenDownloaderDies(t *testing.T) {
	for _, alsoTracker := range []bool{false, true} {
		simulate(t, []int{10}, func(w *world) {
			wait := w.pullAll("")
			time.Sleep(4*time.Second + time.Millisecond)
			var downloader *testNode
			for _, n := range w.nodes {
				if n.routeOf(w.ref.Key()).outside {
					downloader = n
				}
			}
			if alsoTracker {
				_, peers := downloader.Site()
				w.nodes[Rank("", append(peers, downloader.name))[0]].kill()
				synctest.Wait()
			}
			downloader.kill()
			wait()
			w.wantCopies(1, 1.1)
		})
	}
}

func TestUnresponsiveDownloaderCostsOneTimeout(t *testing.T) {
	simulate(t, []int{2}, func(w *world) {
		order, began := Rank("", []string{"a00", "a01"}), time.Now() // the first is also the tracker
		defer w.pullAll(order[0])()
		synctest.Wait()
		wait := w.pullAll(order[1])
		time.Sleep(4*time.Second + time.Millisecond)
		w.nodes[order[0]].frozen.Store(true)
		wait()
		if took := time.Since(began); took > 10*time.Second+silenceTimeout {
			w.t.Errorf("took %v of virtual time, want one download and one timeout", took)
		}
	})
}

func TestCorruptPeerIsBypassedAndDiscardsItsCopy(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"changed":   func(b []byte) []byte { b[100]++; return b },
		"truncated": func(b []byte) []byte { return b[:100_000] },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []int{11}, func(w *world) {
				bad := w.nodes["a10"]
				bad.store(damage(slices.Clone(w.content)))
				w.pullAll("a0")()
				w.wantCopies(0.5, 1)
				if bad.cfg.Blobs.Has(w.ref.Key()) {
					w.t.Error("the corrupt copy still exists")
				}
			})
		})
	}
}

func TestExistingCopyIsFoundOnlyInItsScope(t *testing.T) {
	simulate(t, []int{4}, func(w *world) {
		w.nodes["a03"].store(w.content)
		w.pullAll("a00")()
		w.wantCopies(0, 0)
		other := w.ref
		other.Scope = "repository r/other"
		if err := w.nodes["a01"].pull(other, "a03"); err == nil || !strings.Contains(err.Error(), "does not have") {
			w.t.Errorf("pulling the same digest in another scope: %v", err)
		}
	})
}

func TestHolderAtAnotherSiteSendsOneCopyAtTheConfiguredRate(t *testing.T) {
	simulate(t, []int{2, 5}, func(w *world) {
		w.nodes["a00"].kill()
		w.nodes["a01"].store(w.content)
		for _, n := range w.nodes {
			n.uplink.limit = burst
		}
		began := time.Now()
		w.pullAll("b", "a00", "a01")()
		if sent := w.nodes["a01"].Stats().Served; sent != blobSize {
			w.t.Errorf("the holder sent %d bytes, want %d", sent, blobSize)
		}
		if took := time.Since(began).Round(time.Second); took != (blobSize/burst-1)*time.Second {
			w.t.Errorf("the transfer took %v of virtual time, want 15s", took)
		}
	})
}

func TestOnlyTrustedNodesResolveNames(t *testing.T) {
	simulate(t, []int{4}, func(w *world) {
		for i, name := range []string{"a01", "a02", "a03"} {
			w.nodes[name].source = &image.Source{Digest: name, Resolved: time.Unix(int64(i), 0)}
		}
		w.nodes["a03"].untrusted = true
		if got := w.nodes["a00"].LookupAtSite(w.t.Context(), image.Query{}); got == nil || got.Digest != "a02" {
			w.t.Errorf("got %+v, want the answer of a02", got)
		}
		for _, allowed := range []bool{false, true} {
			got := w.nodes["a00"].LookupAtSite(w.t.Context(), image.Query{Digest: "a03", AskUntrusted: allowed})
			if (got != nil) != allowed || allowed && !got.Untrusted {
				w.t.Errorf("with AskUntrusted %v: got %+v", allowed, got)
			}
		}
	})
}

// The model is a link with a queue of up to two seconds, which the sender fills unless it is paced.
func TestPacerKeepsUplinkQueueShort(t *testing.T) {
	const capacity, base, steps = 1e6, 40 * time.Millisecond, 400
	var p pacer
	var rate, queue, sent, queued float64
	for range steps {
		offered := rate
		if rate == 0 {
			offered = 2 * capacity
		}
		step := probeInterval.Seconds()
		delivered := min(queue+offered*step, capacity*step)
		delay := time.Duration(queue / capacity * float64(time.Second))
		queue = min(queue+offered*step-delivered, 2*capacity)
		sent, queued = sent+delivered, queued+queue/capacity
		rate = p.update(base+delay, delivered/step)
	}
	if use := sent / (capacity * steps * probeInterval.Seconds()); use < 0.85 || queued/steps > 0.25 {
		t.Errorf("used %.2f of the link with a mean delay of %.2fs, want at least 0.85 and at most 0.25s", use, queued/steps)
	}
}

func TestPacerIgnoresDelaysAtTheStartAndSingleSpikes(t *testing.T) {
	var p pacer
	for i := range 100 {
		roundTrip := 10 * time.Millisecond
		if i > 0 && i < 5 || i%2 == 1 {
			roundTrip = time.Second
		}
		if rate := p.update(roundTrip, float64(i)*1e4); rate != 0 {
			t.Fatalf("sample %d limited the rate to %.0f", i, rate)
		}
	}
}

func FuzzFrameReader(f *testing.F) {
	f.Add([]byte("ddata"))
	f.Add([]byte(`s{"via":["a"],"stored":5}`))
	f.Fuzz(func(t *testing.T, frame []byte) {
		client, server := net.Pipe()
		defer client.Close()
		go func() { _ = host.WriteRaw(server, maxFrame, frame); server.Close() }() // the reader may stop early
		r := &frameReader{conn: client, timeout: time.Minute, onStatus: func(status) error { return nil }}
		if got, _ := io.ReadAll(r); len(got) > 0 && string(frame) != "d"+string(got) {
			t.Errorf("frame %q yielded the data %q", frame, got)
		}
	})
}

func TestFileWithoutChecksumIsSharedOnlyByTrustedNodes(t *testing.T) {
	for untrusted, copies := range map[bool]float64{false: 1, true: 4} {
		simulate(t, []int{4}, func(w *world) {
			w.ref.Scope, w.ref.Digest = blob.FileScope+"f", ""
			for _, n := range w.nodes {
				n.untrusted = untrusted
			}
			w.pullAll("")()
			w.wantCopies(copies, copies)
		})
	}
}

func TestFileWithoutChecksumIsVerifiedAgainstItsFirstDownload(t *testing.T) {
	simulate(t, []int{2}, func(w *world) {
		w.ref.Scope, w.ref.Digest = blob.FileScope+"f", ""
		w.pullAll("a00")()
		w.nodes["a00"].store(make([]byte, blobSize))
		w.pullAll("a01")()
		w.wantCopies(2, 2)
		if w.nodes["a00"].cfg.Blobs.Has(w.ref.Key()) {
			w.t.Error("the corrupt copy was not deleted")
		}
	})
}
