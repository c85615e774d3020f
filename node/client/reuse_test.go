package client_test

import (
	"net/http"
	"sync"
	"testing"

	"muster/node/client"
)

func TestBurstsOfCallsReuseConnections(t *testing.T) {
	const burst = 16
	var arrived sync.WaitGroup
	clients := make(chan string, 2*burst)
	c := serve(t, client.Config{}, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		clients <- r.RemoteAddr
		arrived.Done()
		arrived.Wait()
	}))
	connections := map[string]bool{}
	for range 2 {
		arrived.Add(burst)
		var calls sync.WaitGroup
		for range burst {
			calls.Go(func() {
				if err := c.Upload(t.Context(), http.MethodPut, "/", nil); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
		for range burst {
			connections[<-clients] = true
		}
	}
	if len(connections) != burst {
		t.Errorf("two bursts of %d calls used %d connections", burst, len(connections))
	}
}
