package transfer

import (
	"context"
	"io"
	"slices"

	"golang.org/x/time/rate"
)

// Pace paces other bulk traffic with a peer, in both directions, if the peer is at another site. The configured rate
// for images does not apply. The caller must call done afterwards.
func (t *Transfers) Pace(ctx context.Context, peer string, c io.ReadWriter) (paced io.ReadWriter, done func()) {
	if _, site := t.cfg.Network.Site(); peer == t.cfg.Self || slices.Contains(site, peer) {
		return c, func() {}
	}
	done = t.bulk.use()
	t.bulk.mu.Lock()
	defer t.bulk.mu.Unlock()
	return pacedStream{c, &t.bulk, t.bulk.limiter, ctx}, done
}

type pacedStream struct {
	stream  io.ReadWriter
	uplink  *uplink
	limiter *rate.Limiter
	ctx     context.Context
}

func (p pacedStream) transfer(b []byte, do func([]byte) (int, error)) (int, error) {
	size := burst
	if p.limiter.Limit() == rate.Inf {
		size = 16 * burst // small steps would cost throughput on a fast link
	}
	n, err := do(b[:min(len(b), size)])
	p.uplink.read.Add(int64(n))
	if waitErr := p.limiter.WaitN(p.ctx, min(n, burst)); err == nil {
		err = waitErr
	}
	return n, err
}

func (p pacedStream) Read(b []byte) (int, error) { return p.transfer(b, p.stream.Read) }

func (p pacedStream) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		var written int
		written, err = p.transfer(b[n:], p.stream.Write)
		n += written
	}
	return n, err
}
