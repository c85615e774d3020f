package api

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"testing"
)

func TestClientThatSendsItsWholeBodyFirstGetsAnEarlyResponse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error)
	go func() { served <- Serve(ctx, l, http.NotFoundHandler(), 4, nil, nil) }()
	defer func() {
		stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	}()
	body := make([]byte, 32<<20) // more than the sockets buffer
	for _, connection := range []string{"close", "keep-alive"} {
		t.Run(connection, func(t *testing.T) {
			c, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			const request = "POST / HTTP/1.1\r\nHost: a\r\nConnection: %s\r\nContent-Length: %d\r\n\r\n%s"
			if _, err := fmt.Fprintf(c, request, connection, len(body), body); err != nil {
				t.Fatal(err)
			}
			response, err := http.ReadResponse(bufio.NewReader(c), nil)
			if err != nil || response.StatusCode != http.StatusNotFound {
				t.Fatalf("got %v, %v; want status 404", response, err)
			}
		})
	}
}
