package transfer

import (
	"cmp"
	"context"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

const (
	probeInterval = 500 * time.Millisecond
	targetDelay   = 100 * time.Millisecond // acceptable queueing delay on the uplink, as in LEDBAT (RFC 6817)
	burst         = 16 << 10               // bytes
)

// uplink paces all of this node's downloads from outside its site. An unpaced download fills the queue of the site's
// router, and every heartbeat and request then waits in that queue.
type uplink struct {
	limit float64 // configured bytes per second; 0 means unlimited
	// probe calls sample with round-trip times across the uplink until ctx is done.
	probe func(ctx context.Context, sample func(time.Duration))
	read  atomic.Int64 // bytes since the last sample

	mu      sync.Mutex
	users   int
	limiter *rate.Limiter
	stop    func()
}

// use registers a download until the returned function is called. The uplink is probed only during downloads.
func (u *uplink) use() (done func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.users++; u.users == 1 {
		ctx, cancel := context.WithCancel(context.Background())
		limiter, p, last := rate.NewLimiter(asLimit(u.limit), burst), pacer{limit: u.limit}, time.Now()
		u.read.Store(0)
		var probing sync.WaitGroup
		probing.Go(func() {
			u.probe(ctx, func(roundTrip time.Duration) {
				throughput := float64(u.read.Swap(0)) / time.Since(last).Seconds()
				last = time.Now()
				limiter.SetLimit(asLimit(p.update(roundTrip, throughput)))
			})
			limiter.SetLimit(asLimit(u.limit))
		})
		u.limiter, u.stop = limiter, func() { cancel(); probing.Wait() }
	}
	return func() {
		u.mu.Lock()
		u.users--
		last, stop := u.users == 0, u.stop
		u.mu.Unlock()
		if last {
			stop()
		}
	}
}

func asLimit(bytesPerSecond float64) rate.Limit {
	if bytesPerSecond == 0 {
		return rate.Inf
	}
	return rate.Limit(bytesPerSecond)
}

// throttle paces r. The caller must have called use.
func (u *uplink) throttle(ctx context.Context, r io.Reader) io.Reader {
	u.mu.Lock()
	limiter := u.limiter
	u.mu.Unlock()
	return readerFunc(func(p []byte) (int, error) {
		n, err := r.Read(p[:min(len(p), burst)])
		u.read.Add(int64(n))
		if waitErr := limiter.WaitN(ctx, n); err == nil {
			err = waitErr
		}
		return n, err
	})
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// pacer chooses a download rate from round-trip times. All rates are in bytes per second, and 0 means unlimited.
type pacer struct {
	limit float64

	base          time.Duration // shortest round trip
	average, peak float64       // smoothed throughput, and its maximum
	rate          float64
	samples       int // since pacing was last suspended
	delayed       int // consecutive samples above the target
}

const (
	// warmUp is the number of samples without pacing that measure the link. Otherwise a delay during TCP's slow start
	// would pin the rate far below the capacity.
	warmUp = 8
	// maxDelayed is the number of consecutive delayed samples after which slowing down has evidently not helped.
	maxDelayed = 40
)

// update returns the new rate. The rate never falls below 60 % of the best throughput, because the delay may have other
// causes, such as a busy CPU or other people's downloads.
func (p *pacer) update(roundTrip time.Duration, throughput float64) float64 {
	if p.base == 0 || roundTrip < p.base {
		p.base = roundTrip
	}
	if p.average == 0 {
		p.average = throughput
	}
	p.average += (throughput - p.average) / 4
	p.peak = max(p.peak, p.average)
	if p.delayed++; roundTrip <= p.base+targetDelay {
		p.delayed = 0
	}
	if throughput >= burst { // a stream that is still idle does not measure the link
		p.samples++
	}
	if p.delayed > maxDelayed {
		p.samples, p.delayed = 0, 0
	}
	switch {
	case p.samples <= warmUp:
		p.rate = 0
	case p.delayed >= 2: // a single delay may be noise
		p.rate = max(0.9*min(p.average, cmp.Or(p.rate, p.average)), 0.6*p.peak, burst)
	case p.delayed == 0:
		p.rate *= 1.04
	}
	if p.rate > 4*max(p.peak, burst) {
		p.rate = 0
	}
	if p.limit > 0 && (p.rate == 0 || p.rate > p.limit) {
		return p.limit
	}
	return p.rate
}

// probeUplink measures round trips to a voter at another site, to which every node is connected anyway. It returns if
// there is none, or if the probe fails, because there is then no control traffic to protect.
func (t *Transfers) probeUplink(ctx context.Context, sample func(time.Duration)) {
	_, peers := t.cfg.Network.Site()
	peers = append(peers, t.cfg.Network.SiteTrackers()...)
	for _, voter := range Rank(t.cfg.Self, t.cfg.Network.Voters()) {
		if voter != t.cfg.Self && !slices.Contains(peers, voter) && ctx.Err() == nil {
			err := t.echo(ctx, voter, sample)
			t.cfg.Log.Debug("stopped probing the uplink", "peer", voter, "err", err)
		}
	}
}

func (t *Transfers) echo(ctx context.Context, peer string, sample func(time.Duration)) error {
	c, closeStream, err := t.open(ctx, peer, request{Echo: true})
	if err != nil {
		return err
	}
	defer closeStream()
	for b := []byte{0}; ; {
		sent := time.Now()
		if err := c.SetDeadline(sent.Add(silenceTimeout)); err != nil {
			return err
		}
		if _, err := c.Write(b); err != nil {
			return err
		}
		if _, err := io.ReadFull(c, b); err != nil {
			return err
		}
		roundTrip := time.Since(sent)
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(probeInterval - roundTrip):
			sample(roundTrip)
		}
	}
}

func serveEcho(c net.Conn) error {
	for b := []byte{0}; ; {
		if err := c.SetDeadline(time.Now().Add(stallTimeout)); err != nil {
			return err
		}
		if _, err := io.ReadFull(c, b); err != nil {
			return err
		}
		if _, err := c.Write(b); err != nil {
			return err
		}
	}
}
