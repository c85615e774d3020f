package executor

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
)

func TestRepairDeletesOnlySuspectState(t *testing.T) {
	s, err := lockState(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	const images, valid, torn = "containerd/db", "kubelet/allocated_pods_state", "kubelet/cpu_manager_state"
	const data, log = "kubelet/pods/a/volumes/x_state", "log/pods/a/0.log"
	for name, content := range map[string]string{images: "", valid: "{}", torn: "{", data: "", log: "", intactMarker: ""} {
		if err := writeFile(s.path(name), []byte(content)); err != nil {
			t.Fatal(err)
		}
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	for _, ctx := range []context.Context{canceled, t.Context()} {
		if err := s.suspect(ctx, os.ErrInvalid); !errors.Is(err, os.ErrInvalid) {
			t.Fatalf("got %v, want the step's error", err)
		}
		if err := s.repair(slog.New(slog.DiscardHandler)); err != nil {
			t.Fatal(err)
		}
		intact := ctx == canceled
		for name, want := range map[string]bool{images: intact, valid: intact, torn: false, data: true, log: true} {
			if _, err := os.Stat(s.path(name)); (err == nil) != want {
				t.Errorf("intact %t: %s exists: %t, want %t", intact, name, err == nil, want)
			}
		}
	}
}

func TestTwoNodesNeverShareTheState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, err := lockState(t.Context(), t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		defer first.Close()
		if _, err := lockState(t.Context(), first.Name()); err == nil {
			t.Error("a second node has locked the state")
		}
	})
}

func TestRestartReleasesAddressesButContinuesAfterTheLast(t *testing.T) {
	s, err := lockState(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	dir := s.path(filepath.Base(ipamDir) + "/muster/")
	lease, last := filepath.Join(dir, "10.1.0.2"), filepath.Join(dir, "last_reserved_ip.0")
	if err := errors.Join(writeFile(lease, nil), writeFile(last, nil), s.repair(slog.New(slog.DiscardHandler))); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]bool{lease: false, last: true} {
		if _, err := os.Stat(file); (err == nil) != want {
			t.Errorf("%s exists: %t, want %t", file, err == nil, want)
		}
	}
}
