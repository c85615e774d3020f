package main

import (
	"context"
	"errors"
	"os"
	"syscall"
	"testing"
)

func TestSignalCancelsWithAReadableCause(t *testing.T) {
	for s, want := range map[syscall.Signal]string{syscall.SIGINT: "interrupted", syscall.SIGTERM: "stopped by SIGTERM"} {
		ctx, stop := cancelOnSignal()
		if err := syscall.Kill(os.Getpid(), s); err != nil {
			t.Fatal(err)
		}
		<-ctx.Done()
		stop()
		if cause := context.Cause(ctx); cause.Error() != want || !errors.Is(cause, context.Canceled) {
			t.Errorf("%v: got the cause %q, want %q, matching context.Canceled", s, cause, want)
		}
	}
}
