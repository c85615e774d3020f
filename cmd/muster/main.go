package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/startupgc"
)

func main() {
	runEmbedded()
	time.AfterFunc(time.Second, startupgc.Restore)
	ctx, stop := cancelOnSignal()
	c := rootFor(os.Args[1:])
	err := checkSubcommand(c, os.Args[1:])
	if err == nil {
		err = c.ExecuteContext(ctx)
	}
	stop()
	if status, ok := err.(cli.ExitStatus); ok {
		os.Exit(status.ExitCode())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "muster:", output.EscapeLines(err.Error()))
		os.Exit(exitCode(err))
	}
}

// exitCode returns the error's own exit code, such as that of a command run by `muster task exec`, or else 1.
func exitCode(err error) int {
	var e interface{ ExitCode() int }
	if errors.As(err, &e) {
		return e.ExitCode()
	}
	return 1
}
