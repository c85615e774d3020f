package p2p_test

import (
	"path/filepath"
	"testing"
	"time"

	"muster/p2p"
	"muster/p2p/p2ptest"
)

// A node whose clock is off by hours must stay visible to its peers and must not cause repeated directory exchanges.
func TestMeshToleratesClockSkew_Long(t *testing.T) {
	skews := map[string]time.Duration{"1": -3 * time.Hour, "2": 3 * time.Hour}
	c := p2ptest.New(t, 4, func(cfg *p2p.Config) {
		withDebugLog(cfg)
		skew := skews[filepath.Base(cfg.Dir)]
		cfg.Clock = func() time.Time { return time.Now().Add(skew) }
	})
	c.Lead(1, 1, 0, 1, 2) // node 1's clock is three hours behind
	for i := range c.Len() {
		p2ptest.Eventually(t, c.Mesh(i), func() bool { l, ok := c.Mesh(i).Directory().Leadership(); return ok && l.Term == 1 })
	}
	sent := func(protocol string) (n uint64) {
		for i := range c.Len() {
			for _, p := range c.Mesh(i).Traffic() {
				if p.Protocol == protocol {
					n += p.SentMessages
				}
			}
		}
		return n
	}
	heartbeats := func(n uint64) {
		for begin := sent("session"); sent("session") < begin+n; {
			time.Sleep(10 * time.Millisecond)
		}
	}
	heartbeats(20) // let the remaining handshakes finish
	before := sent("directory") + sent("feed")
	// Wait for 40 session messages, which covers five heartbeats in each direction on every connection.
	heartbeats(40)
	if more := sent("directory") + sent("feed") - before; more > 10 {
		t.Errorf("idle nodes exchanged %d more announcements, want at most 10", more)
	}
	c.WaitConnected()
}
