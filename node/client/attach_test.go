package client_test

import (
	"io"
	"net/http"
	"testing"

	"muster/node/client"
	"muster/offers/mesos"
)

func TestInputConnectionIsNotReused(t *testing.T) {
	c := serve(t, client.Config{}, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err != nil || !r.Close {
			t.Errorf("got the error %v and Close=%v", err, r.Close)
		}
	}))
	in, err := c.AttachInput(t.Context(), &mesos.ContainerID{Value: new("c")})
	if err == nil {
		err = in.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
}
