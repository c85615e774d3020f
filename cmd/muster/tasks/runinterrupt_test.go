//go:build unix

package tasks

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
	"time"
)

func TestSecondInterruptEndsRun(t *testing.T) {
	const apiVariable = "MUSTER_TEST_INTERRUPTED_API"
	if api := os.Getenv(apiVariable); api != "" { // this is the child process
		ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt)
		defer stop()
		t.Log(runAgainst(ctx, api))
		return
	}
	// A shell starts a background job with SIGINT ignored. The child inherits that unless this process handles it.
	_, stop := signal.NotifyContext(t.Context(), os.Interrupt)
	defer stop()
	subscribing := make(chan struct{}, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // the server notices a disconnect only after the body
		subscribing <- struct{}{}
		<-r.Context().Done()
	}))
	defer server.Close()
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), apiVariable+"="+server.URL)
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan error, 1)
	go func() { exited <- child.Wait() }()
	var again <-chan time.Time // repeats the signal, because the kernel merges pending ones
	var first time.Time
	for {
		select {
		case <-subscribing:
			again, first = time.Tick(10*time.Millisecond), time.Now()
		case <-again:
			_ = child.Process.Signal(os.Interrupt) // the child may have exited
		case err := <-exited:
			if child.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGINT {
				t.Errorf("run ignored the repeated interrupts and exited with %v", err)
			}
			if took := time.Since(first); took < 500*time.Millisecond {
				t.Errorf("run exited after %v, so it would take a duplicated signal for a second interrupt", took)
			}
			return
		}
	}
}
