package extenderlink

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"muster/node/frameworks/kubernetes/pki"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestRequestsReachTheLatestAuthorizedLeader(t *testing.T) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ca := must(pki.ParseCA(must(pki.GenerateCA("test"))))
	leaders, scheduler := must(net.Listen("tcp", "127.0.0.1:0")), must(net.Listen("tcp", "127.0.0.1:0"))
	proxy := must(NewProxy(ca, slog.New(slog.DiscardHandler)))
	running.Go(func() { _ = proxy.Run(ctx, leaders, scheduler, proxy.Handler()) })

	connect := func(name, group string) (closed chan struct{}) {
		config := must(ca.TLSConfig(pki.Identity{User: name, Groups: []string{group}}))
		config.ServerName, closed = ServerName, make(chan struct{})
		running.Go(func() {
			defer close(closed)
			Serve(ctx, must(tls.Dial("tcp", leaders.Addr().String(), config)),
				http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					fmt.Fprintf(w, "%s %s %s", name, r.URL.Path, must(io.ReadAll(r.Body)))
				}))
		})
		return closed
	}
	expect := func(leader string) {
		t.Helper()
		response := must(http.Post("http://"+scheduler.Addr().String()+"/bind", "", strings.NewReader("pod")))
		defer response.Body.Close()
		if got := string(must(io.ReadAll(response.Body))); got != leader+" /bind pod" {
			t.Errorf("got %s %q, want a response from %s", response.Status, got, leader)
		}
	}
	first := connect("first", pki.AdminGroup)
	expect("first")
	<-connect("kubelet", "system:nodes")
	expect("first")
	connect("second", pki.AdminGroup)
	<-first
	expect("second")
}
