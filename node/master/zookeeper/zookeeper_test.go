package zookeeper

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"muster/offers/mesos"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestParseAcceptsMesosURLs(t *testing.T) {
	for text, want := range map[string]string{
		"zk://a:2181/mesos": "zk://a:2181/mesos", " zk://a:2181,b:2182/x/y/\n": "zk://a:2181,b:2182/x/y", "zk://ops:s3cr@t@a,b/mesos": "zk://a:2181,b:2181/mesos",
		"zk://[::1]:2181/mesos": "zk://[::1]:2181/mesos", "zk://[::1]/mesos": "zk://[::1]:2181/mesos",
	} {
		if p, err := Parse(text); err != nil || p.String() != want {
			t.Errorf("Parse(%q) = %v, %v; want %s", text, p, err, want)
		}
	}
	for text, why := range map[string]string{
		"": "does not begin with zk://", "a:2181/mesos": "does not begin with zk://", "zk://a:2181": "no path", "zk://a:2181/": "no path", "zk:///mesos": "no server",
		"zk://a,,b/mesos": "an empty one", "zk://ops@a/mesos": "not user:secret", "zk://:2181/mesos": "not host:port",
	} {
		if p, err := Parse(text); err == nil || !strings.Contains(err.Error(), why) || !strings.Contains(err.Error(), "zk://host:2181,host:2181/mesos") {
			t.Errorf("Parse(%q) = %v, %v; want an error with %q and an example URL", text, p, err, why)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("zk://u:p@a:1,b:2/x")
	f.Fuzz(func(t *testing.T, text string) {
		p, err := Parse(text)
		if err != nil {
			return
		}
		if again, err := Parse(p.String()); err != nil || again.Path != p.Path || !slices.Equal(again.Servers, p.Servers) {
			t.Errorf("%q is formatted as %q, which parses as %q (error %v); want the same servers and path",
				text, p, again, err)
		}
	})
}

// TestUnresponsiveServerDoesNotBlockShutdown uses a server that accepts connections and never responds.
func TestUnresponsiveServerDoesNotBlockShutdown(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	asked := make(chan struct{})
	go func() {
		if c, err := l.Accept(); err == nil {
			close(asked)
			defer c.Close()
			_, _ = c.Read(make([]byte, 1)) // wait for the client's request
			_, _ = l.Accept()
		}
	}()
	a := New(Location{Servers: []string{l.Addr().String()}, Path: "/mesos"}, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		a.Run(ctx, &mesos.MasterInfo{})
	}()
	<-asked
	if a.State().Registered {
		t.Error("State() reports the leader as registered although ZooKeeper has not responded")
	}
	cancel()
	select {
	case <-ended:
	case <-time.After(30 * time.Second): // the ZooKeeper client alone would take a minute
		t.Error("shutdown is still blocked by the unresponsive ZooKeeper server after 30s")
	}
	_ = l.Close() // the test is over
}

func TestServersThatDoNotResolveAreSkipped(t *testing.T) {
	lookup := func(_ context.Context, host string) ([]string, error) {
		if host == "good" {
			return []string{"10.0.0.1", "fd00::1"}, nil
		}
		return nil, &net.DNSError{Name: host, Err: "no such host"}
	}
	got, err := resolve(t.Context(), []string{"gone:1", "good:2"}, lookup)
	if err != nil || !slices.Equal(got, []string{"10.0.0.1:2", "[fd00::1]:2"}) {
		t.Errorf("resolved servers = %v, %v; want 10.0.0.1:2 and [fd00::1]:2", got, err)
	}
	if _, err := resolve(t.Context(), []string{"gone:1"}, lookup); err == nil || !strings.Contains(err.Error(), "gone") {
		t.Errorf("no server resolves: got %v, want an error that names one", err)
	}
}
