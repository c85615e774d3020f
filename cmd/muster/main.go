package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
	"time"

	"muster/cmd/muster/embedded"
	"muster/cmd/muster/output"
)

func main() {
	embedded.Main()
	// Most commands are over before there is garbage worth the while.
	usual := debug.SetGCPercent(400)
	time.AfterFunc(time.Second, func() { debug.SetGCPercent(usual) })
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	c := root()
	err := misnamed(c, os.Args[1:])
	if err == nil {
		err = c.ExecuteContext(ctx)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "muster:", output.EscapeLines(err.Error()))
		os.Exit(exitCode(err))
	}
}

// exitCode is 1 but for errors that bring their own, such as that of a task run here.
func exitCode(err error) int {
	var e interface{ ExitCode() int }
	if errors.As(err, &e) {
		return e.ExitCode()
	}
	return 1
}
