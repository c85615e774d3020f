package runc_test

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"muster/isolate"
)

func (b *bench) attachOutput(id isolate.ID) isolate.Output {
	b.t.Helper()
	out, err := b.AttachOutput(b.t.Context(), id)
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { out.Close() })
	return out
}

func (b *bench) attachInput(id isolate.ID) isolate.Input {
	b.t.Helper()
	in, err := b.AttachInput(b.t.Context(), id)
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { in.Close() })
	return in
}

// all reads the output until the container exits.
func (b *bench) all(out isolate.Output) (stdout, stderr string) {
	b.t.Helper()
	for {
		p, err := out.Next()
		switch {
		case err == io.EOF:
			return stdout, stderr
		case err != nil:
			b.t.Fatalf("after %q %q: %v", stdout, stderr, err)
		case p.Stderr:
			stderr += string(p.Data)
		default:
			stdout += string(p.Data)
		}
	}
}

func TestAttachToInputAndOutput(t *testing.T) {
	b := newBench(t)
	spec := b.shell("cat; echo bad >&2; exit 3")
	spec.Streams = true
	b.start(spec)
	first, second := b.attachOutput(spec.ID), b.attachOutput(spec.ID)
	in := b.attachInput(spec.ID)
	if _, err := b.AttachInput(t.Context(), spec.ID); !errors.Is(err, isolate.ErrInputAttached) {
		t.Errorf("second writer: got %v, want ErrInputTaken", err)
	}
	big := strings.Repeat("x", 300<<10)
	if _, err := in.Write([]byte(big)); err != nil {
		t.Fatal(err)
	}
	if err := in.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	seen := make(chan [2]string, 1)
	go func() {
		stdout, stderr := b.all(second)
		seen <- [2]string{stdout, stderr}
	}()
	stdout, stderr := b.all(first)
	if other := <-seen; stdout != big || stderr != "bad\n" || other != [2]string{stdout, stderr} {
		t.Errorf("attached clients got unexpected output: %d bytes and stderr %q; the second client got %d bytes",
			len(stdout), stderr, len(other[0]))
	}
	if exit := b.wait(spec); exit.Code != 3 {
		t.Errorf("got exit %+v, want code 3", exit)
	}
	if got := b.output(spec); got != big+"bad\n" && got != big {
		t.Errorf("unexpected stored output of %d bytes", len(got))
	}
	if _, err := b.AttachOutput(t.Context(), spec.ID); !errors.Is(err, isolate.ErrNotAttachable) {
		t.Errorf("attach to an exited container: got %v, want ErrNotAttachable", err)
	}
}

func TestCommandHasResizableTerminal(t *testing.T) {
	b := newBench(t)
	spec := b.shell("read line; stty size; tty; echo got $line; sleep 1000 & wait")
	spec.Terminal = true
	b.start(spec)
	out, in := b.attachOutput(spec.ID), b.attachInput(spec.ID)
	if err := in.Resize(33, 77); err != nil {
		t.Fatal(err)
	}
	if _, err := in.Write([]byte("hello\n")); err != nil {
		t.Fatal(err)
	}
	text := ""
	for !strings.Contains(text, "got hello") {
		p, err := out.Next()
		if err != nil {
			t.Fatalf("after %q: %v", text, err)
		}
		text += string(p.Data)
	}
	if !strings.Contains(text, "33 77\r\n") || !strings.Contains(text, "/dev/pts/0") {
		t.Errorf("seen: %q", text)
	}
	if _, err := in.Write([]byte{3}); err != nil { // Ctrl-C, which works because this is the controlling terminal
		t.Fatal(err)
	}
	b.all(out)
	if exit := b.wait(spec); exit.Signal != 2 && exit.Code != 130 {
		t.Errorf("got exit %+v, want SIGINT or code 130", exit)
	}
}

func TestDebugContainerHoldsItsOutputForItsReader(t *testing.T) {
	b := newBench(t)
	parent := b.shell("exec sleep 1000")
	b.start(parent)
	for _, terminal := range []bool{false, true} {
		spec := b.debug(parent, "echo early; test -t 0 && echo terminal; exit 4")
		spec.Sandbox, spec.Streams, spec.Terminal = "", !terminal, terminal
		b.start(spec)
		time.Sleep(50 * time.Millisecond) // wait longer than the command takes to run
		stdout, _ := b.all(b.attachOutput(spec.ID))
		if !strings.HasPrefix(stdout, "early") || strings.Contains(stdout, "terminal") != terminal {
			t.Errorf("terminal %v: unexpected output %q", terminal, stdout)
		}
		if exit := b.wait(spec); exit.Code != 4 {
			t.Errorf("terminal %v: got exit %+v, want code 4", terminal, exit)
		}
	}
}

func TestContainerWithoutStreamsIsNotAttachable(t *testing.T) {
	b := newBench(t)
	spec := b.shell("exec sleep 1000")
	b.start(spec)
	if _, err := b.AttachOutput(t.Context(), spec.ID); !errors.Is(err, isolate.ErrNotAttachable) {
		t.Errorf("attach: %v", err)
	}
}

// If a debug container exits before any client has read its output, the exit is recorded promptly. The driver does not
// wait for the timeout after which it would kill the shim.
func TestUnreadDebugContainerExitsWithParent(t *testing.T) {
	b := newBench(t)
	parent := b.shell("exec sleep 1000")
	b.start(parent)
	spec := b.debug(parent, "echo unread; exec sleep 1000")
	spec.Sandbox, spec.Streams = "", true
	b.start(spec)
	if err := b.Destroy(t.Context(), parent.ID); err != nil {
		t.Fatal(err)
	}
	if exit := b.wait(spec); exit.Lost || exit.Signal != 9 {
		t.Errorf("got exit %+v, want SIGKILL", exit)
	}
}
