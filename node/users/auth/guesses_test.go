package auth

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestParallelWrongPasswordsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file, err := read([]byte("ops right\nweb right"))
		if err != nil {
			t.Fatal(err)
		}
		c := &Authenticator{Credentials: file}
		login := func(from, name, password string) error {
			r := &http.Request{RemoteAddr: from, Header: http.Header{}}
			r.SetBasicAuth(name, password)
			_, err := c.Authenticate(r)
			return err
		}
		const client, neighbor = "[2001:db8::1]:1", "[2001:db8::2]:1"
		var requests sync.WaitGroup
		for i := range 500 {
			requests.Go(func() {
				if login(client, "ops", strconv.Itoa(i)) == nil {
					t.Error("a wrong password was accepted")
				}
			})
		}
		requests.Wait()
		right, wrong := fmt.Sprint(login(neighbor, "ops", "right")), fmt.Sprint(login(client, "unknown", "wrong"))
		if right != wrong || !strings.Contains(right, "too many") {
			t.Errorf("over the limit: got %q and %q, want the same rejection", right, wrong)
		}
		if login(client, "web", "right") != nil || login("192.0.2.1:1", "ops", "right") != nil {
			t.Error("another principal or another address is locked out")
		}
		<-time.After(failureWindow)
		if err := login(client, "ops", "right"); err != nil {
			t.Errorf("a minute later: %v", err)
		}
	})
}

func TestGuessLimitHoldsForManySources(t *testing.T) {
	var g guessLimit
	for i := range 2 * maxSources {
		g.accept(strconv.Itoa(i), "ops", false)
	}
	if accepted := g.accept("new", "ops", true); accepted || len(g.failures) > maxSources+1 {
		t.Errorf("accepted = %v with %d counters, want false with at most %d", accepted, len(g.failures), maxSources+1)
	}
}
