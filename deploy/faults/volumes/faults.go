package main

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
)

// fault breaks a machine, and returns the function that repairs it.
type fault func(ctx context.Context, m *machine) (repair func() error, err error)

var faults = map[string]fault{"none": nil, "crash": crash, "partition": partition, "full": fill, "power": cutPower}

func crash(_ context.Context, m *machine) (func() error, error) {
	m.daemon.Kill()
	return m.daemon.Start, nil
}

// partition cuts a machine off from the other machines and from the S3 server.
func partition(_ context.Context, m *machine) (func() error, error) {
	others := []netip.Addr{netip.MustParseAddr(gateway)}
	for slot := range machineCount {
		if addressOf(slot) != m.address {
			others = append(others, addressOf(slot))
		}
	}
	return func() error { return m.Partition(nil, nil) }, m.Partition(others, others)
}

func fill(_ context.Context, m *machine) (func() error, error) {
	free, err := fillDisk(m.disk, m.image())
	return func() error {
		if err := free(); err != nil || !m.daemonExited() {
			return err
		}
		return m.daemon.Start()
	}, err
}

// cutPower also reports whether the cut has lost a write that was not synced.
func cutPower(ctx context.Context, m *machine) (func() error, error) {
	canary := func() string { return filepath.Join(m.disk, "lost+found", "canary") }
	if err := errors.Join(os.WriteFile(canary(), []byte("unsynced"), 0o600), m.powerOff()); err != nil {
		return nil, err
	}
	return func() error {
		if err := m.powerOn(ctx); err != nil {
			return err
		}
		if text, err := os.ReadFile(canary()); err != nil || string(text) != "unsynced" {
			logf("%s has lost an unsynced write, as intended", m.Name)
		}
		return errors.Join(os.RemoveAll(canary()), m.daemon.Start())
	}, nil
}
