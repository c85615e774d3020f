package masterapi

import "testing"

func TestOldestOperatorStreamIsEvicted(t *testing.T) {
	var s subscribers
	first, leaveFirst := s.join(t.Context())
	second, leaveSecond := s.join(t.Context())
	for range maxSubscribers - 1 {
		_, leave := s.join(t.Context())
		defer leave()
	}
	if first.Err() == nil || second.Err() != nil {
		t.Fatal("expected only the oldest operator stream to be evicted")
	}
	leaveFirst()
	leaveSecond()
	if len(s.list) != maxSubscribers-1 {
		t.Fatalf("got %d operator streams, want %d", len(s.list), maxSubscribers-1)
	}
}
