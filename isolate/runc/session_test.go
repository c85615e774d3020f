package runc

import (
	"errors"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
	"muster/isolate/session"
)

func TestRunSessionUsesTheEntrypoint(t *testing.T) {
	above := &state.Task{Entrypoint: []string{"entry"}, Args: []string{"entry", "serve"}}
	for args, want := range map[string]string{"/": "entry serve", "/ migrate": "entry migrate"} {
		task := &state.Task{Path: session.Run, Args: strings.Fields(args)}
		if _, err := resolveBuiltIn(task, above); err != nil || strings.Join(task.Args, " ") != want {
			t.Errorf("got %q and %v, want %q", task.Args, err, want)
		}
	}
	if _, err := resolveBuiltIn(&state.Task{Path: session.Run, Args: []string{"", "x"}}, &state.Task{}); err == nil {
		t.Error("a command ran without the unknown entrypoint")
	}
}

func TestContainerUserCannotBeAnAliasOfRoot(t *testing.T) {
	root := t.TempDir()
	err := errors.Join(os.Mkdir(root+"/etc", 0o700), os.WriteFile(root+"/etc/passwd", []byte("ann:x:0:0::/:\n"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	if who, err := lookupContainerUser(root, "ann"); err == nil {
		t.Errorf("got %+v", who)
	}
}

func TestContainerUserLookupStaysInTheContainer(t *testing.T) {
	root, outside := t.TempDir(), t.TempDir()+"/passwd"
	err := errors.Join(os.WriteFile(outside, []byte("ann:x:7:8::/:\n"), 0o600), os.Mkdir(root+"/etc", 0o700),
		os.Symlink(outside, root+"/etc/passwd"), unix.Mkfifo(root+"/pipe", 0o600))
	if err != nil {
		t.Fatal(err)
	}
	if who, err := lookupContainerUser(root, "ann"); err == nil {
		t.Errorf("found %+v outside the container", who)
	}
	if _, err := readContainerFile(root, "pipe"); err == nil {
		t.Error("a named pipe was opened")
	}
}
