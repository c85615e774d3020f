package trial

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// runTrial connects a daemon that tries the settings "new" to a supervisor, and returns the cause of the rollback.
func runTrial(t *testing.T, h Health, test ContainerTest) (cause string) {
	from, to := io.Pipe()
	d := &Daemon{self: handover{OnTrial: true}, supervisor: to, state: state{setup: setup{Settings: []byte("old")}}}
	d.change.Store(&staged{Kind: Settings, Timeout: time.Minute, Settings: []byte("new")})
	c := &child{reports: make(chan report), exited: make(chan struct{})}
	defer close(c.exited)
	defer from.Close()
	go c.readReports(from)
	go func() {
		time.Sleep(time.Second) // the daemon starts, in virtual time
		to.CloseWithError(d.WatchHealth(t.Context(), func() Health { return h }, test))
	}()
	if err := c.awaitHealth(t.Context(), time.Minute); err != nil {
		return err.Error()
	}
	return ""
}

func TestTrialFailsIfOnlyThePreviousSetupStartsContainers(t *testing.T) {
	const broken = "the new daemon failed: it cannot start containers"
	hangs := errors.New("hangs")
	for name, c := range map[string]struct {
		next, previous error
		notReady, want string
	}{
		"works":               {},
		"broken":              {next: ErrContainers, want: broken},
		"broken before":       {next: ErrContainers, previous: ErrContainers},
		"unknown before":      {next: ErrContainers, previous: io.EOF, want: broken},
		"hangs":               {next: hangs, want: "have not finished"},
		"hung before":         {next: hangs, previous: hangs},
		"broken, slow before": {next: ErrContainers, previous: hangs, want: "have not finished"},
		"offline":             {notReady: NoLeader, want: NoLeader},
		"broken and offline":  {next: ErrContainers, notReady: NoLeader, want: broken},
	} {
		synctest.Test(t, func(t *testing.T) {
			cause := runTrial(t, Health{NotReady: c.notReady}, func(ctx context.Context, binary string, settings []byte) error {
				result := c.next
				if string(settings) == "old" && binary == fmt.Sprintf("/proc/%d/exe", os.Getppid()) {
					result = c.previous
				}
				if result == hangs {
					<-ctx.Done()
				}
				return result
			})
			if !strings.Contains(cause, c.want) || (cause == "") != (c.want == "") {
				t.Errorf("%s: got the cause %q, want %q", name, cause, c.want)
			}
			if got := LostContact(cause + "\nlog: " + NoLeader); got != (c.want == NoLeader) {
				t.Errorf("%s: LostContact(%q) = %v", name, cause, got)
			}
		})
	}
}

func TestTrialRepeatsAFailedContainerTest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next := ErrContainers
		cause := runTrial(t, Health{}, func(context.Context, string, []byte) (result error) {
			result, next = next, nil
			return result
		})
		if cause != "" {
			t.Errorf("a single failure caused a rollback: %s", cause)
		}
	})
}
