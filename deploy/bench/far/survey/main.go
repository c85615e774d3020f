package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"syscall"

	"muster/deploy/bench/far"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "survey:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) (err error) {
	muster := flag.String("muster", "bin/muster", "path of the muster binary to measure")
	verbose := flag.Bool("v", false, "print each request to standard error")
	flag.Parse()

	s := far.Survey{Repository: ".", Requests: io.Discard}
	if *verbose {
		s.Requests = os.Stderr
	}
	if s.Muster, err = filepath.Abs(*muster); err != nil {
		return err
	}
	if s.Only, err = regexp.Compile(flag.Arg(0)); err != nil {
		return err
	}
	return s.Run(ctx, os.Stdout)
}
