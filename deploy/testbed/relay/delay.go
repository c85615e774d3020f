package relay

import (
	"bytes"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	chunkSize = 64 << 10
	// inFlight limits the bytes on their way in one direction. It is half of Linux's largest default send buffer, which
	// must also hold the bytes whose acknowledgement is on its way back.
	inFlight = 2 << 20
)

// chunk is the result of one read, on its way to the other side.
type chunk struct {
	data    []byte
	arrives time.Time
	round   int64 // see Traffic.RoundTrips
}

// direction is one half of a delayed connection.
type direction struct {
	from, to  net.Conn
	delay     time.Duration
	notBefore time.Time            // when the TCP handshake would have ended
	onSend    func(size int) int64 // returns the chunk's round
	onArrive  func(chunk)
}

// carry copies both directions of a connection with a delay, and closes both sides when either has ended.
func carry(client, server net.Conn, roundTrip time.Duration, m *meter) {
	handshake := m.nextRound()
	var latest atomic.Int64 // the round of the last chunk that the server has received
	up := direction{
		from: client, to: server, delay: roundTrip / 2, notBefore: time.Now().Add(roundTrip),
		onSend: func(size int) int64 {
			round := max(handshake+1, m.addSent(size))
			handshake = 0
			return round
		},
		onArrive: func(c chunk) { latest.Store(c.round) },
	}
	down := direction{
		from: server, to: client, delay: roundTrip / 2,
		onSend:   func(int) int64 { return latest.Load() },
		onArrive: func(c chunk) { m.addReceived(len(c.data), c.round) },
	}
	var both sync.WaitGroup
	both.Go(up.copy)
	both.Go(down.copy)
	both.Wait()
}

func (d direction) copy() {
	queue := make(chan chunk, 4096)
	window := semaphore.NewWeighted(inFlight)
	go d.fill(queue, window)
	for c := range queue {
		time.Sleep(time.Until(c.arrives))
		d.onArrive(c)
		_, _ = d.to.Write(c.data) // the other direction notices a closed connection, and ends this one
		window.Release(int64(len(c.data)))
	}
	_ = d.to.Close()
}

func (d direction) fill(queue chan<- chunk, window *semaphore.Weighted) {
	defer close(queue)
	buffer := make([]byte, chunkSize)
	for {
		n, err := d.from.Read(buffer)
		if n > 0 {
			_ = window.Acquire(context.Background(), int64(n)) // fails only with a canceled context
			arrives := time.Now().Add(max(0, time.Until(d.notBefore)) + d.delay)
			queue <- chunk{bytes.Clone(buffer[:n]), arrives, d.onSend(n)}
		}
		if err != nil {
			return
		}
	}
}
