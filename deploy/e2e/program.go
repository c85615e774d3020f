package e2e

import (
	"bytes"
	"os/exec"
	"strings"
	"sync"
	"testing"
)

// Program is a muster command that runs in the background.
type Program struct {
	t              *testing.T
	Cmd            *exec.Cmd
	Stdout, Stderr Buffer
	Done           chan struct{}
}

// StartCLI starts `muster args…`.
func StartCLI(t *testing.T, args ...string) *Program {
	t.Helper()
	return StartProgram(t, Binary, args...)
}

// StartProgram starts a binary in the background, and kills it when the test ends.
func StartProgram(t *testing.T, muster string, args ...string) *Program {
	t.Helper()
	return startProgram(t, exec.Command(muster, args...))
}

func startProgram(t *testing.T, cmd *exec.Cmd) *Program {
	t.Helper()
	p := &Program{t: t, Cmd: cmd, Done: make(chan struct{})}
	p.Cmd.Stdout, p.Cmd.Stderr = &p.Stdout, &p.Stderr
	if err := p.Cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = p.Cmd.Wait() // the exit code is read later, by Wait
		close(p.Done)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited
		<-p.Done
	})
	return p
}

// Wait waits for the program to exit and returns its exit code.
func (p *Program) Wait() int {
	p.t.Helper()
	Await(p.t, strings.Join(p.Cmd.Args, " "), func() bool {
		select {
		case <-p.Done:
			return true
		default:
			return false
		}
	})
	return p.Cmd.ProcessState.ExitCode()
}

// Buffer is a bytes.Buffer that is safe for concurrent use.
type Buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}
