package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate/image"
	"muster/isolate/image/blob"
	"muster/p2p/host"
)

// Protocol is the mesh protocol. Each stream carries one request.
const Protocol = "blob/1"

// Network is the part of the cluster that transfers use. Nodes are identified by peer ID.
type Network interface {
	// Dial opens a stream for Protocol.
	Dial(ctx context.Context, peer string) (net.Conn, error)
	// Site returns the name of this node's site and the other nodes there, in any order.
	Site() (name string, peers []string)
	// SiteTrackers returns the nodes that coordinate a site whose nodes may each know only a part of it, or else nil.
	SiteTrackers() []string
	// Nearest orders other nodes by distance.
	Nearest(peers []string) []string
	// Voters returns the last known voters.
	Voters() []string
	// Trusted reports whether a connected node may decide which content an image name or a URI refers to.
	Trusted(peer string) bool
}

// Config configures Transfers. All fields but Files and Rate are required.
type Config struct {
	Self    string // this node's peer ID
	Network Network
	Blobs   *blob.Store                     // of images
	Files   *blob.Store                     // of cached fetches
	Lookup  func(image.Query) *image.Source // answers the name queries of other nodes
	Rate    int64                           // bytes per second for downloads from outside the site [unlimited]
	Log     *slog.Logger

	Secured func() bool
	// Authorize is called in a secured cluster for the requests of nodes that are not trusted.
	Authorize func(context.Context, Access) error
}

// Transfers downloads blobs and serves them to other nodes. It is safe for concurrent use.
type Transfers struct {
	cfg     Config
	tracker tracker
	uplink  uplink
	bulk    uplink // paces other traffic; see Pace

	fromSite, fromOutside, served, corrupt atomic.Int64

	mu     sync.Mutex
	routes map[blob.Key]route   // of the downloads in progress
	down   map[string]time.Time // when each unreachable node last failed to respond
}

// route describes where a download currently gets its data.
type route struct {
	via     []string // the nodes that the data passes through, nearest first
	outside bool     // this node is the one that downloads over the uplink
}

// New returns a Transfers. It starts nothing.
func New(cfg Config) *Transfers {
	t := &Transfers{cfg: cfg, routes: map[blob.Key]route{}, down: map[string]time.Time{}}
	t.uplink.limit, t.uplink.probe = float64(cfg.Rate), t.probeUplink
	t.bulk.probe = t.probeUplink
	return t
}

// Stats holds counters since the start of the daemon.
type Stats struct {
	FromSite, FromOutside, Served int64 // bytes
	Corrupt                       int64 // number of downloads from other nodes that failed verification
}

// Stats returns the current counters.
func (t *Transfers) Stats() Stats {
	return Stats{t.fromSite.Load(), t.fromOutside.Load(), t.served.Load(), t.corrupt.Load()}
}

const (
	dialTimeout = 10 * time.Second
	downFor     = 30 * time.Second // how long a node at this site is skipped after it has failed to respond
	maxFrame    = 64 << 10         // bytes
)

// request is the first frame of a stream. Exactly one field is set.
type request struct {
	Claim  *claim       `json:"claim,omitempty"`  // response: []string
	Has    blob.Key     `json:"has,omitempty"`    // response: bool
	Read   *readRequest `json:"read,omitempty"`   // response: data and status frames
	Verify *blob.Ref    `json:"verify,omitempty"` // response: bool
	Lookup *image.Query `json:"lookup,omitempty"` // response: *image.Source
	Echo   bool         `json:"echo,omitempty"`   // every following byte is sent back
}

// Serve serves one stream from another member, and closes it.
func (t *Transfers) Serve(ctx context.Context, c net.Conn, peer string) error {
	defer c.Close()
	defer context.AfterFunc(ctx, func() { abort(c) })()
	var r request
	if err := c.SetDeadline(time.Now().Add(stallTimeout)); err != nil {
		return err
	}
	if err := host.ReadFrame(c, maxFrame, &r); err != nil {
		return err
	}
	if err := t.authorize(ctx, peer, r); err != nil {
		if r.Read != nil {
			return errors.Join(err, writeStatus(c, status{Error: err.Error()}))
		}
		return err
	}
	switch {
	case r.Claim != nil:
		return host.WriteFrame(c, maxFrame, t.serveClaim(ctx, peer, *r.Claim))
	case r.Has != "":
		return host.WriteFrame(c, maxFrame, t.canSupply(r.Has))
	case r.Read != nil:
		return t.serveRead(ctx, c, *r.Read)
	case r.Verify != nil:
		intact, err := t.storeOf(*r.Verify).Verify(*r.Verify)
		if !intact {
			t.cfg.Log.Warn("discarded a corrupt image layer", "digest", r.Verify.Digest, "reported_by", peer, "err", err)
		}
		return host.WriteFrame(c, maxFrame, intact)
	case r.Lookup != nil:
		return host.WriteFrame(c, maxFrame, t.cfg.Lookup(*r.Lookup))
	case r.Echo:
		return serveEcho(c)
	}
	return errors.New("unknown request")
}

// abort closes a stream without waiting for the other side.
func abort(c net.Conn) {
	if s, ok := c.(host.Stream); ok {
		_ = s.Reset() // the stream is unusable either way
	}
	_ = c.Close()
}

// open sends a request. The stream is aborted when ctx is done or closeStream is called.
func (t *Transfers) open(ctx context.Context, peer string, r request) (c net.Conn, closeStream func(), err error) {
	dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	c, err = t.cfg.Network.Dial(dialCtx, peer)
	t.mu.Lock()
	if delete(t.down, peer); err != nil && ctx.Err() == nil {
		t.down[peer] = time.Now()
	}
	t.mu.Unlock()
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { abort(c) })
	closeStream = func() { stop(); abort(c) }
	if err := host.WriteFrame(c, maxFrame, r); err != nil {
		closeStream()
		return nil, nil, err
	}
	return c, closeStream, nil
}

func (t *Transfers) markDown(peer string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.down[peer] = time.Now()
}

func (t *Transfers) isDown(peer string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	at, failed := t.down[peer]
	return failed && time.Since(at) < downFor
}

// call sends a request and reads its response.
func (t *Transfers) call(ctx context.Context, peer string, r request, response any) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout+silenceTimeout)
	defer cancel()
	c, closeStream, err := t.open(ctx, peer, r)
	if err != nil {
		return err
	}
	defer closeStream()
	return host.ReadFrame(c, maxFrame, response)
}

func (t *Transfers) setRoute(k blob.Key, r route) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.routes[k] = r; r.via == nil && !r.outside {
		delete(t.routes, k)
	}
}

func (t *Transfers) routeOf(k blob.Key) route {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.routes[k]
}

// canSupply reports whether this node has a blob, or is downloading it without help from its site.
func (t *Transfers) canSupply(k blob.Key) bool {
	return t.routeOf(k).outside || t.cfg.Blobs.Has(k) || t.cfg.Files != nil && t.cfg.Files.Has(k)
}

func (t *Transfers) storeOf(r blob.Ref) *blob.Store {
	if r.IsFile() && t.cfg.Files != nil {
		return t.cfg.Files
	}
	return t.cfg.Blobs
}

// LookupAtSite asks the nodes at this site what a name resolved to, and returns the newest answer or nil. A name cannot
// be verified by digest, so untrusted nodes are used only as a last resort, and only if the query allows it.
func (t *Transfers) LookupAtSite(ctx context.Context, q image.Query) *image.Source {
	ctx, finish := context.WithCancel(ctx)
	defer finish()
	var mu sync.Mutex
	var newest, untrusted *image.Source
	t.queryCell(ctx, func(limited context.Context, peer string) {
		// Connect first, because only then is the node's role known, and the query may contain an access proof.
		if t.call(limited, peer, request{Has: "none"}, new(bool)) != nil {
			if ctx.Err() == nil {
				t.markDown(peer) // otherwise each blob of the image would wait for it again
			}
			return
		}
		var found *image.Source
		trusted := t.cfg.Network.Trusted(peer)
		if !trusted && !q.AskUntrusted || t.call(limited, peer, request{Lookup: &q}, &found) != nil || found == nil {
			return
		}
		found.Holders, found.Untrusted = []string{peer}, !trusted
		mu.Lock()
		defer mu.Unlock()
		switch {
		case q.Digest != "" && found.Digest != q.Digest: // the peer has returned another image
		case !trusted:
			untrusted = found
		case q.Digest != "":
			newest = found
			finish()
		case newest == nil || found.Resolved.After(newest.Resolved):
			newest = found
		}
	}, dialTimeout)
	return cmp.Or(newest, untrusted)
}

// maxAttempts limits the streams for one blob that end without progress.
const maxAttempts = 100

// Fill completes a download. It tries the nodes at this site, then holders, and then upstream, which may be nil. Each
// source continues where the previous one stopped.
func (t *Transfers) Fill(ctx context.Context, d *blob.Download, holders []string, upstream blob.Upstream) error {
	key := d.Ref.Key()
	defer t.setRoute(key, route{})
	failed := map[string]bool{t.cfg.Self: true}
	lastErr := errors.New("no node that has it is reachable")
	for attempt, retry := 0, false; attempt < maxAttempts; retry = true {
		peer, outside := t.nextSource(ctx, key, retry, holders, failed)
		if peer == "" {
			break
		}
		before := d.Offset()
		err := t.receive(ctx, d, peer, outside)
		t.setRoute(key, route{})
		if _, local := errors.AsType[blob.StorageError](err); err == nil || local {
			return err
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		t.cfg.Log.Debug("image layer transfer failed", "digest", d.Ref.Digest, "peer", peer, "err", err)
		lastErr = fmt.Errorf("node %s: %w", peer, err)
		if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() && !outside {
			// A stream to a dead node can still be opened, so each further request would wait for its own timeout.
			t.markDown(peer)
		}
		if d.Offset() > before && !errors.Is(err, blob.ErrReset) {
			continue // the connection broke, so try the same source again
		}
		attempt++
		switch {
		case errors.Is(err, blob.ErrReset):
			// The source has discarded corrupt data, and this node has a copy of that data.
			if err := d.Reset(); err != nil {
				return err
			}
		case errors.Is(err, blob.ErrCorrupt):
			t.corrupt.Add(1)
			if failed[peer] = before == 0; failed[peer] { // otherwise an earlier source may be at fault
				t.reportCorrupt(ctx, d.Ref, peer)
			}
		default:
			failed[peer] = true
		}
	}
	if upstream == nil {
		return fmt.Errorf("blob %s: %w", d.Ref.Digest, lastErr)
	}
	t.setRoute(key, route{outside: true})
	defer t.uplink.use()()
	return upstream(func(r io.Reader) io.Reader { return t.uplink.throttle(ctx, countingReader{r, &t.fromOutside}) })
}

// reportCorrupt asks a node to verify its copy of a blob, so that it does not serve a damaged file again.
func (t *Transfers) reportCorrupt(ctx context.Context, r blob.Ref, peer string) {
	err := t.call(ctx, peer, request{Verify: &r}, new(bool))
	t.cfg.Log.Warn("received a corrupt image layer; trying another source", "digest", r.Digest, "peer", peer, "err", err)
}

type countingReader struct {
	io.Reader
	sum *atomic.Int64
}

func (c countingReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.sum.Add(int64(n))
	return n, err
}
