package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/complete"
	"muster/cmd/muster/output"
	"muster/cmd/muster/startupgc"
)

func main() {
	runEmbedded()
	time.AfterFunc(time.Second, startupgc.Restore)
	ctx, stop := cancelOnSignal()
	args := arguments()
	err := execute(ctx, rootFor(args), args)
	stop()
	if status, ok := err.(cli.ExitStatus); ok {
		os.Exit(status.ExitCode())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "muster:", output.EscapeLines(err.Error()))
		os.Exit(exitCode(err))
	}
}

// execute runs a command line.
func execute(ctx context.Context, root *cobra.Command, args []string) error {
	if err := checkSubcommand(root, args); err != nil {
		return err
	}
	if len(args) > 0 && (args[0] == cobra.ShellCompRequestCmd || args[0] == cobra.ShellCompNoDescRequestCmd) {
		complete.Add(root) // it visits every flag, which would delay other commands
	}
	root.SetArgs(args)
	return root.ExecuteContext(ctx)
}

// exitCode returns the error's own exit code, such as that of a command run by `muster task exec`, or else 1.
func exitCode(err error) int {
	var e interface{ ExitCode() int }
	if errors.As(err, &e) {
		return e.ExitCode()
	}
	return 1
}
