package publish

import (
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

type busySockets struct {
	sockets
	attempts int
}

func (s *busySockets) Listen(string, string) (net.Listener, error) {
	s.attempts++
	return nil, syscall.EADDRINUSE
}

func TestForwarderDoesNotRetrySSHPortAfterConflict(t *testing.T) {
	cfg, s := Config{Dir: filepath.Join(t.TempDir(), "missing")}, &busySockets{}
	expect := func(when string, f *forwarder, attempts int) {
		t.Helper()
		if err := f.openSocket(t.Context(), socketKey{port: SSHPort}); err == nil || s.attempts != attempts {
			t.Fatalf("%s: got %v after %d attempts, want %d", when, err, s.attempts, attempts)
		}
	}
	f := newForwarder(cfg, s, nil)
	expect("at first", f, 1)
	if err := os.Mkdir(cfg.Dir, 0o700); err != nil {
		t.Fatal(err)
	}
	expect("after a failed write", f, 1)
	expect("after a restart", newForwarder(cfg, s, nil), 1)
	if err := os.Remove(filepath.Join(cfg.Dir, sshConflictFile)); err != nil {
		t.Fatal(err)
	}
	expect("without the record", f, 2)
}
