package p2p_test

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"muster/p2p"
	"muster/p2p/host"
	"muster/p2p/p2ptest"
)

// If a machine's disk is cloned, the original machine must stay a member and keep its open streams. The clone must not
// be able to open a stream.
func TestCopiedIdentityIsNeverAdmitted(t *testing.T) {
	for name, offset := range map[string]time.Duration{"same clock": 0, "copy's clock is behind": -time.Minute} {
		t.Run(name, func(t *testing.T) { testCopiedIdentity(t, offset) })
	}
}

func testCopiedIdentity(t *testing.T, clockOffset time.Duration) {
	c := p2ptest.New(t, 4, withDebugLog)
	dir := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(dir, os.DirFS(c.Dir(3))); err != nil {
		t.Fatal(err)
	}
	c.WaitConnected()
	var streams []host.Stream
	for i := range 3 {
		c.Mesh(i).Handle("echo", func(_ context.Context, s host.Stream) {
			defer s.Close()
			_, _ = io.Copy(s, s) // echo until the test closes the stream
		})
		s, err := c.Mesh(3).Dial(t.Context(), c.Mesh(i).ID(), "echo")
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		streams = append(streams, s)
	}
	cfg := p2p.Config{Dir: dir, NoQUIC: true}
	for i := range 3 { // give the clone the members' addresses, because the members reject it and will not share them
		cfg.Bootstrap = append(cfg.Bootstrap, c.Mesh(i).Token().Addresses...)
	}
	withDebugLog(&cfg)
	cfg.Clock = func() time.Time { return time.Now().Add(clockOffset) }
	twin := run(t, cfg)
	retry := time.NewTicker(10 * time.Millisecond)
	defer retry.Stop()
	for i := range 3 {
		deadline := time.Now().Add(p2ptest.Timeout)
		for { // retry until the copy has found the member
			_, err := twin.Dial(t.Context(), c.Mesh(i).ID(), "echo")
			if errors.Is(err, host.ErrDuplicateIdentity) {
				break
			}
			if err == nil || time.Now().After(deadline) {
				t.Fatalf("a node with a copied identity dialed member %d and got error %v, want ErrTwin", i, err)
			}
			<-retry.C
		}
	}
	for i, s := range streams {
		_, err := s.Write([]byte{1})
		if err == nil {
			_, err = s.Read(make([]byte, 1))
		}
		if err != nil {
			t.Errorf("expected the original node's stream to member %d to keep working, but it failed: %v", i, err)
		}
	}
}
