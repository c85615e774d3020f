package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/telemetry"
)

// serveExports points the commands at a server that has a usage history and the snapshot "state".
func serveExports(t *testing.T) (history string) {
	history = strings.Join(telemetry.CSVHeader, ",") + "\nt1,1\n"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/usage/history") {
			fmt.Fprint(w, history)
			return
		}
		fmt.Fprint(w, `{"registry": "c3RhdGU="}`)
	}))
	t.Cleanup(server.Close)
	t.Setenv("MUSTER_API", server.URL)
	t.Chdir(t.TempDir())
	return history
}

func TestCommandsWriteToAPipeInsteadOfReplacingIt(t *testing.T) {
	history := serveExports(t)
	if err := unix.Mkfifo("pipe", 0o600); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"task usage export --node n1 --file pipe":  history,
		"cluster snapshot save pipe --unencrypted": "state",
	} {
		reader, err := os.OpenFile("pipe", os.O_RDONLY|unix.O_NONBLOCK, 0)
		if err != nil {
			t.Fatal(err)
		}
		r := runInScript(t, line)
		got, err := io.ReadAll(reader)
		reader.Close()
		if r.err != nil || err != nil || string(got) != want {
			t.Fatalf("%s: read %q and %v after %+v", line, got, err, r)
		}
	}
}

func TestSnapshotCanBeSavedThroughALinkToStandardOutput(t *testing.T) {
	serveExports(t)
	stdout, err := os.Create(filepath.Join(t.TempDir(), "redirected"))
	if err != nil {
		t.Fatal(err)
	}
	defer stdout.Close()
	if err := os.Symlink(stdout.Name(), "stdout"); err != nil {
		t.Fatal(err)
	}
	stdin, err := os.Open(stdout.Name())
	if err != nil {
		t.Fatal(err)
	}
	defer stdin.Close()

	previous := os.Stdout
	os.Stdout = stdout
	err = runWithStreams(t, "cluster snapshot save stdout --unencrypted", stdin, stdout, io.Discard)
	os.Stdout = previous

	got, readErr := os.ReadFile(stdout.Name())
	if err != nil || readErr != nil || string(got) != "state" {
		t.Errorf("got %q, with the errors %v and %v", got, err, readErr)
	}
}

func TestSnapshotNeedsEitherAKeyOrARefusal(t *testing.T) {
	serveExports(t)
	if r := runInScript(t, "cluster snapshot key key"); r.err != nil {
		t.Fatal(r.err)
	}
	for flags, want := range map[string]string{"": "needs a key", " --key key --unencrypted": "cannot be combined"} {
		r := runInScript(t, "cluster snapshot save file"+flags)
		if r.err == nil || !strings.Contains(r.err.Error(), want) {
			t.Errorf("%q: got %v, want %q", flags, r.err, want)
		}
		if _, err := os.Stat("file"); err == nil {
			t.Fatalf("%q: the snapshot was saved", flags)
		}
	}
}
