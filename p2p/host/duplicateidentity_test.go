package host_test

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"muster/p2p/host"
	"muster/p2p/host/hosttest"
)

func TestOlderProcessWinsOnlyIfItIsAlive(t *testing.T) {
	for _, alive := range []bool{false, true} {
		m := listening(t)
		newer := hosttest.Connect(t, m.Host)
		newer.Authenticate(m.founding)
		greet := func(v *hosttest.Client, process int64, uptime time.Duration, responds bool) error {
			h := hello(m.founding.ClusterID, v.Certificate)
			h.Process, h.Uptime = process, uptime
			v.SetStreamHandler(host.HelloProtocol, func(s network.Stream) {
				defer s.Close()
				var request host.Hello
				if responds && host.ReadFrame(s, host.MaxHello, &request) == nil && request.Joining {
					if err := host.WriteFrame(s, host.MaxHello, h); err != nil {
						t.Error(err)
					}
				}
			})
			s := v.Open(host.HelloProtocol)
			var response host.Hello
			err := errors.Join(host.WriteFrame(s, host.MaxHello, h), host.ReadFrame(s, host.MaxHello, &response))
			if response.Refusal != nil {
				return response.Refusal.Err()
			}
			if err = errors.Join(err, host.WriteFrame(s, host.MaxHello, host.Hello{})); err == nil {
				_, err = io.ReadAll(s)
			}
			return err
		}
		twin := func() *hosttest.Client {
			h, err := host.NewLibp2p(host.Libp2pConfig{Key: newer.Key, Transports: host.Transports{TCP: true}})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { h.Close() })
			v := *newer
			v.Host = h
			v.Reconnect()
			return &v
		}
		if err := greet(newer, 2, time.Second, true); err != nil {
			t.Fatal(err)
		}
		if err := greet(twin(), 1, time.Hour, alive); (err == nil) != alive {
			t.Errorf("alive %t: the older process got %v", alive, err)
		}
		if err := greet(twin(), 2, time.Second, true); errors.Is(err, host.ErrDuplicateIdentity) != alive {
			t.Errorf("alive %t: the newer process got %v", alive, err)
		}
	}
}
