package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// signalError is the cause of a cancellation by a signal. Commands include it in their error messages.
type signalError struct{ signal os.Signal }

func (e signalError) Error() string {
	if e.signal == syscall.SIGTERM {
		return "stopped by SIGTERM"
	}
	return "interrupted"
}

func (signalError) Is(target error) bool { return target == context.Canceled }

// cancelOnSignal returns a context that SIGINT or SIGTERM cancels. It works like signal.NotifyContext, but gives a
// clearer cancellation cause than "terminated signal received".
func cancelOnSignal() (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	go func() {
		select {
		case s := <-signals:
			cancel(signalError{s})
		case <-ctx.Done():
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		cancel(nil)
	}
}
