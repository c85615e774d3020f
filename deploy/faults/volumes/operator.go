package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/deploy/faults/oracle"
	"muster/deploy/testbed"
	"muster/isolate/lib/backoff"
	"muster/node/client"
)

// recoveryTimeout is how long the cluster may take to accept a command, or to run all writers after a fault.
const recoveryTimeout = 2 * time.Minute

// command runs and logs a muster command. Its arguments are separated by spaces.
func (t *trial) command(ctx context.Context, format string, args ...any) (string, error) {
	line := fmt.Sprintf(format, args...)
	out, err := t.console.run(ctx, t.console.daemon.Muster, strings.Fields(line)...)
	if err != nil {
		logf("muster %s: %v", line, err)
		return out, fmt.Errorf("muster %s: %w", line, err)
	}
	logf("muster %s: ok", line)
	return out, nil
}

// try runs a command that may fail because of a fault, and reports whether it succeeded.
func (t *trial) try(ctx context.Context, format string, args ...any) bool {
	_, err := t.command(ctx, format, args...)
	if t.counts["commands"]++; err != nil {
		t.counts["commands-failed"]++
	}
	return err == nil
}

// insist repeats a command until it succeeds.
func (t *trial) insist(ctx context.Context, format string, args ...any) error {
	return retry(ctx, func() error {
		_, err := t.command(ctx, format, args...)
		return err
	})
}

func retry(ctx context.Context, do func() error) error {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	retry := backoff.Backoff{Min: 200 * time.Millisecond, Max: 3 * time.Second}
	for {
		if err := do(); err == nil || testbed.Pause(ctx, retry.Next()) != nil {
			return err
		}
	}
}

// tryPost is like try for a request without a body.
func (t *trial) tryPost(ctx context.Context, path string) {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	api, err := t.api().Client(client.Config{})
	if err == nil {
		defer api.Close()
		err = api.SendJSON(ctx, http.MethodPost, path, nil, nil)
	}

	t.counts["commands"]++
	if err != nil {
		t.counts["commands-failed"]++
		logf("%v", err)
		return
	}
	logf("POST %s: ok", path)
}

// api returns the node on the operator's machine.
func (t *trial) api() *testbed.Machine {
	return &testbed.Machine{IP: "127.0.0.1", Host: t.console.Host, Token: t.console.daemon.Token}
}

func (t *trial) get(ctx context.Context, path string, into any) error {
	return retry(ctx, func() error { return t.api().GetJSON(ctx, path, into) })
}

// item has the fields of a move or a volume that the operator uses.
type item struct {
	ID, ServiceID, Host, Phase, State string
	InstanceID, RetainedInstanceID    string
	Index, CopyOf                     int
	Time, StartedAt                   time.Time
	Diverged                          bool
	Transfer                          struct{ BackupTime time.Time }
	Volumes                           []struct{ PersistenceID string }
}

func (it item) instance() instance { return instance(fmt.Sprintf("%s-%d", it.ServiceID[1:], it.Index)) }
func (it item) isActive() bool     { return it.Phase != "switched" && it.Phase != "failed" }

// list returns the cluster's "moves" or "volumes".
func (t *trial) list(ctx context.Context, what string) (items []item, err error) {
	var response map[string]json.RawMessage
	if err := t.get(ctx, "/v2/"+what+"?groupVolumes=true", &response); err != nil {
		return nil, err
	}
	err = json.Unmarshal(response[what], &items)
	return items, err
}

// awaitAgent waits until a machine's agent is registered.
func (t *trial) awaitAgent(ctx context.Context, m *machine) error {
	type agent struct {
		Hostname string
		Active   bool
	}
	return retry(ctx, func() error {
		var list struct{ Slaves []agent }
		if err := t.get(ctx, "/slaves", &list); err != nil || !slices.Contains(list.Slaves, agent{m.Name, true}) {
			return errors.Join(fmt.Errorf("%s has not registered", m.Name), err)
		}
		return nil
	})
}

// settle waits until no move is active and every writer has acknowledged a new write.
func (t *trial) settle(ctx context.Context) error {
	var before oracle.Data
	err := retry(ctx, func() error {
		if len(t.journal.read().Violations) > 0 {
			return nil
		}
		if at := slices.IndexFunc(t.machines[:], (*machine).daemonExited); at >= 0 {
			return fmt.Errorf("the daemon of %s has exited", t.machines[at].Name)
		}
		moves, err := t.list(ctx, "moves")
		if err != nil || slices.ContainsFunc(moves, item.isActive) {
			before = nil
			return errors.Join(err, fmt.Errorf("moves have not finished: %+v", moves))
		}
		volumes, err := t.list(ctx, "volumes")
		for _, i := range instances { // a task that the scheduler has lost track of also writes
			if !slices.ContainsFunc(volumes, func(v item) bool { return v.instance() == i && v.State == "in use" }) {
				return errors.Join(err, fmt.Errorf("%s has no volume in use", i))
			}
		}
		if before == nil {
			before = t.journal.read().Acknowledged()
		}
		for _, i := range append([]instance{composeWriter}, instances...) {
			if len(before.Missing(t.journal.current(i))) == 0 {
				return fmt.Errorf("%s does not write", i)
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("the cluster did not recover: %w", err)
	}
	for _, i := range instances {
		t.journal.record("settle", i, nil)
	}
	return nil
}

// printStatus prints the cluster's own view of a failure.
func (t *trial) printStatus(ctx context.Context) {
	t.printCommands(ctx,
		"status", "service list", "service volumes", "service move db", "service move files",
		"cluster recovery", "doctor",
		"service logs db --stderr", "service logs files --stderr", "service logs shop/writer --stderr")
}

func (t *trial) printCommands(ctx context.Context, lines ...string) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	for _, line := range lines {
		out, _ := t.command(ctx, "%s", line) // command logs the error
		fmt.Print(out)
	}
}
