package runc

import (
	"errors"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
)

// A starter that is still running would prevent the removal of the shims' cgroup.
func TestCloseWaitsForStarterThatTimerIsStopping(t *testing.T) {
	const slowStarter = "#!/bin/sh\nread request <&3; sleep 0.2; exit\n"
	p, err := newProgram(strings.NewReader(slowStarter))
	if err != nil {
		t.Fatal(err)
	}
	s, err := p.launch(state.Dir(filepath.Join(t.TempDir(), "container")), false)
	if err != nil {
		t.Fatal(err)
	}
	p.idle = append(p.idle, s)
	go p.stopIdleStarters(time.Now())
	if _, err := io.Copy(io.Discard, s.conn); !errors.Is(err, net.ErrClosed) {
		t.Fatalf("got %v, want the driver to close the starter's socket", err)
	}
	if err := p.close(); err != nil {
		t.Fatal(err)
	}
	if err := unix.Kill(s.pid, 0); !errors.Is(err, unix.ESRCH) {
		t.Errorf("the starter still exists after close (error %v)", err)
	}
}
