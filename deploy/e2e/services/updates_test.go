package services

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/deploy/e2e"
)

// slowBody yields two bytes per second.
type slowBody struct{}

func (slowBody) Read(p []byte) (int, error) {
	time.Sleep(time.Second / 2)
	return copy(p, "x"), nil
}

// uploadSlowly sends a request that takes longer than an update with the default shutdown delay.
func uploadSlowly(t *testing.T, c *http.Client, url string) {
	const size = 20
	request, err := http.NewRequest(http.MethodPost, url, io.LimitReader(slowBody{}, size))
	if err != nil {
		t.Error(err)
		return
	}
	request.ContentLength = size
	if got := e2e.BodyOrError(c.Do(request)); got != strings.Repeat("x", size) {
		t.Errorf("upload to %s: %s", url, got)
	}
}

// changeUnderLoad calls change with the numbers from 1 to n, and fails if any request to UpdatedServices is lost.
func changeUnderLoad(t *testing.T, n int, change func(*testing.T, *e2e.Machine, int)) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartReachableMachines(t, []string{"--ingress"}, nil, nil)
	e2e.DeployVersion(t, all[0], 0)
	clients := map[string]*http.Client{
		"http://bridged.muster": e2e.ClientByName(t, all[1]),
		"http://host.muster":    e2e.ClientByName(t, all[2]),
		"http://shop.test":      e2e.IngressClient(t, all[0], nil),

		"http://" + all[1].Address + ":8080": {Timeout: e2e.Timeout, Transport: &http.Transport{DisableKeepAlives: true}},
	}
	e2e.Await(t, "all instances to listen", func() bool {
		return strings.Count(all[0].HTTPGet("/tasks"), "listening_ports") == 2*len(e2e.UpdatedServices)
	})
	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer stop()
	for url, c := range clients {
		e2e.AwaitBody(t, c, url, "")
		load.Go(func() { e2e.PostSteadily(ctx, t, c, url) })
	}
	byName := clients["http://bridged.muster"]
	e2e.AwaitBody(t, byName, "http://"+e2e.BodyOrError(byName.Get("http://bridged.muster/hostname"))+".muster", "")
	for i := 1; i <= n; i++ {
		if i%20 == 1 {
			for url, c := range clients {
				load.Go(func() { uploadSlowly(t, c, url) })
			}
		}
		began := time.Now()
		change(t, all[0], i)
		t.Logf("change %d took %v", i, time.Since(began).Round(time.Millisecond))
	}
}

func TestUpdatesLoseNoRequest_Long(t *testing.T) { changeUnderLoad(t, 2, e2e.DeployVersion) }
