package engine

import (
	"reflect"
	"sync"
	"testing"

	"github.com/tailscale/wireguard-go/tai64n"
)

func TestNodeWhoseClockWasSetBackGetsASession(t *testing.T) {
	r := newRig(t)
	a, b := r.publicNode(), r.publicNode()
	r.start()
	// WireGuard's clock cannot be replaced, so make node a remember a handshake from the future.
	handshake := reflect.ValueOf(a.tunnel.device.Load().LookupPeer(b.Key)).Elem().FieldByName("handshake")
	mu := (*sync.RWMutex)(handshake.FieldByName("mutex").Addr().UnsafePointer())
	mu.Lock()
	*(*tai64n.Timestamp)(handshake.FieldByName("lastTimestamp").Addr().UnsafePointer()) = tai64n.Timestamp{0x7f}
	mu.Unlock()

	client, server := b.connect(a)
	transfer(t, client, server, 10<<10)
}
