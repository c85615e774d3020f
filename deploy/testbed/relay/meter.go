package relay

import (
	"slices"
	"sync"
	"time"
)

// Traffic is the use of a link.
type Traffic struct {
	Requests []string // each as its method and URI
	Payload  int      // bytes of HTTP in both directions, which do not depend on the number of connections
	// RoundTrips is the longest chain of exchanges in which the client sent each after it had received the response to
	// the one before. Handshakes count, and concurrent requests count once.
	RoundTrips int
	Sent       int       // bytes from the client, with the overhead of TLS
	Received   int       // bytes to the client
	Last       time.Time // when the client last sent or received something
}

// Bytes returns the bytes in both directions.
func (t Traffic) Bytes() int { return t.Sent + t.Received }

// meter adds up the traffic of all connections. Rounds are numbered across measurements, so a late response to an
// earlier measurement adds no round trips.
type meter struct {
	mu         sync.Mutex
	traffic    Traffic
	round      int64 // the highest that the client has received
	firstRound int64 // round at the last reset
}

func (m *meter) reset() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.traffic = Traffic{}
	m.firstRound = m.round
}

func (m *meter) read() Traffic {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.traffic
	t.Requests = slices.Clone(t.Requests)
	t.RoundTrips = int(m.round - m.firstRound)
	return t
}

// nextRound returns the round of an exchange that begins now.
func (m *meter) nextRound() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.round + 1
}

func (m *meter) addRequest(line string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.traffic.Requests = append(m.traffic.Requests, line)
}

// Write counts payload.
func (m *meter) Write(p []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.traffic.Payload += len(p)
	return len(p), nil
}

// addSent returns the round of the bytes.
func (m *meter) addSent(size int) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.traffic.Sent += size
	m.traffic.Last = time.Now()
	return m.round + 1
}

func (m *meter) addReceived(size int, round int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.traffic.Received += size
	m.traffic.Last = time.Now()
	m.round = max(m.round, round)
}
