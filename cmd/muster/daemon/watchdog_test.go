package daemon

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestWatchdogExpiresOnlyForHungDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var responds, stalled atomic.Bool
		var timeout, last atomic.Int64 // systemd's state, in microseconds
		w := watchdog{waitsForDisk: stalled.Load, notify: func(message string) error {
			var usec int64
			if _, err := fmt.Sscanf(message, "WATCHDOG_USEC=%d", &usec); err == nil {
				timeout.Store(usec)
			}
			last.Store(time.Now().UnixMicro())
			return nil
		}}
		stop := w.start(t.Context(), func(ctx context.Context) error {
			for !responds.Load() && ctx.Err() == nil {
				time.Sleep(time.Second)
			}
			return ctx.Err()
		})
		check := func(phase string, responding, diskStalled, want bool) {
			responds.Store(responding)
			stalled.Store(diskStalled)
			time.Sleep(2 * watchdogTimeout)
			if got := timeout.Load() > 0 && time.Now().UnixMicro()-last.Load() > timeout.Load(); got != want {
				t.Errorf("%s: expired = %t, want %t", phase, got, want)
			}
		}
		check("long start", false, false, false)
		check("running", true, false, false)
		check("stalled disk", false, true, false)
		check("hung", false, false, true)
		stop()
		check("another binary", false, false, false)
	})
}

func TestWatchdogIsDisabledThroughTheSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	manager, err := net.ListenPacket("unixgram", path)
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	if newWatchdog(true, nil).notify != nil {
		t.Error("a daemon on trial uses the watchdog")
	}
	newWatchdog(false, nil).start(t.Context(), func(context.Context) error { return context.Canceled })()
	message := make([]byte, 100)
	if n, _, err := manager.ReadFrom(message); err != nil || string(message[:n]) != "WATCHDOG_USEC=0" {
		t.Errorf("received %q, %v", message[:n], err)
	}
}
