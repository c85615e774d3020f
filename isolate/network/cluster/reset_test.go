package cluster_test

import (
	"errors"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/network/cluster"
)

func TestResetWakesClientsThatWaitForALostServer(t *testing.T) {
	a, b := newPair(t)
	b.container("lost")
	b.container("kept")
	a.spec.VIPs = []cluster.VIP{vip("10.214.0.1", "10.213.2.2:80"), vip("10.214.0.2", "10.213.2.3:80")}
	a.apply()
	client := a.container("client")
	open := func(from place, to, want string) socket {
		s := from.connect("tcp", to)
		if got := s.exchange(want); got != want {
			t.Fatalf("from %s to %s: got %q, want %q", from.name, to, got, want)
		}
		return s
	}
	kept := open(client, "10.214.0.2:8000", "kept to 10.213.1.2")
	lost := map[string]socket{
		"from a container": open(client, "10.214.0.1:8000", "lost to 10.213.1.2"),
		"without a VIP":    open(client, "10.213.2.2:80", "lost to 10.213.1.2"),
		"from the host":    open(a.place, "10.214.0.1:8000", "lost to 10.213.1.1"),
		"dual-stack":       client.connectDualStack("10.214.0.1:8000"),
	}
	if got := lost["dual-stack"].exchange(""); got != "lost to 10.213.1.2" {
		t.Fatalf("the dual-stack socket got %q", got)
	}
	a.do(func() error {
		return a.ResetConnections([]string{client.namespace, t.TempDir() + "/exited"},
			func(f cluster.Flow) bool { return f.Server == ip("10.213.2.2") && f.ServerPort == 80 })
	})
	for name, s := range lost {
		must(t, s.SetDeadline(time.Now().Add(10*time.Second)))
		if _, err := s.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNABORTED) {
			t.Errorf("%s: the waiting client got %v, want an aborted connection", name, err)
		}
	}
	if got := kept.exchange(""); got != "kept to 10.213.1.2" {
		t.Errorf("the connection to another server got %q", got)
	}
}

// connectDualStack connects an IPv6 socket to an IPv4 address.
func (p place) connectDualStack(to string) socket {
	p.t.Helper()
	var fd int
	p.do(func() (err error) {
		fd, err = unix.Socket(unix.AF_INET6, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		return err
	})
	must(p.t, unix.Connect(fd, &unix.SockaddrInet6{Addr: endpoint(to).Addr().As16(), Port: int(endpoint(to).Port())}))
	must(p.t, unix.SetNonblock(fd, true))
	s := socket{File: os.NewFile(uintptr(fd), to)}
	p.t.Cleanup(func() { s.Close() })
	return s
}
