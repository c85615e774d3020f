package mover

import (
	"context"
	cryptorand "crypto/rand"
	"math/rand/v2"
	"reflect"
	"time"

	"muster/node/frameworks/storage/transfer"
)

// goRuntime implements transfer.Runtime with goroutines and the machine's clock.
type goRuntime struct{}

func (goRuntime) Now() time.Time       { return time.Now() }
func (goRuntime) WallClock() time.Time { return time.Now() }
func (goRuntime) Go(task func())       { go task() }
func (goRuntime) Random(n int64) int64 { return rand.N(n) }
func (goRuntime) NewTicket() string    { return cryptorand.Text() }

func (goRuntime) WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, timeout)
}

func (goRuntime) Wait(ctx context.Context, timeout time.Duration, signals ...transfer.Signal) (transfer.Signal, error) {
	var expired <-chan time.Time
	if timeout != transfer.Forever {
		expired = time.After(timeout)
	}
	var cases []reflect.SelectCase
	for _, s := range signals {
		cases = append(cases, receiveFrom(s))
	}

	chosen, _, _ := reflect.Select(append(cases, receiveFrom(expired), receiveFrom(ctx.Done())))
	if chosen < len(signals) {
		return signals[chosen], nil
	}
	return nil, context.Cause(ctx) // nil after the timeout
}

func receiveFrom(channel any) reflect.SelectCase {
	return reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(channel)}
}
