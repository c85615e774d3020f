package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

const (
	machineCount = 3
	s3Address    = gateway + ":9000"
)

//go:embed writer.sh
var writerScript []byte

// instance names a writer as SERVICE-INDEX.
type instance string

// instances are the writers with persistent volumes and backups.
var instances = []instance{"db-0", "files-0", "files-1"}

// args returns the arguments that select the instance in a command.
func (i instance) args() string { return strings.Replace(string(i), "-", " --index ", 1) }

func addressOf(slot int) netip.Addr { return netip.AddrFrom4([4]byte{198, 18, 0, byte(slot + 1)}) }

// startS3 serves the directory s3, in which each object is a file.
func (t *trial) startS3() (stop func(), err error) {
	if err := os.MkdirAll(t.path("s3/backups"), 0o755); err != nil {
		return nil, err
	}
	server := exec.Command(t.rclone, "serve", "s3", t.path("s3"), "--addr", s3Address, "--auth-key", "faults,password",
		"--config", "", "--log-file", t.path("s3.log"))
	return func() { _, _ = server.Process.Kill(), server.Wait() }, server.Start() // Wait only reports the signal
}

// newMachine puts a machine with an empty disk into a slot.
func (t *trial) newMachine(slot int, binary string) (*machine, error) {
	t.counts["machines"]++
	host, err := hosts.New(t.dir, fmt.Sprintf("node%d", t.counts["machines"]))
	if err != nil {
		return nil, err
	}
	daemon, err := testbed.NewMachine(host, t.dir, binary)
	if err != nil {
		return nil, errors.Join(err, host.Release())
	}
	m := &machine{Host: host, dir: t.dir, address: addressOf(slot), daemon: daemon}
	t.machines[slot] = m
	return m, formatDisk(m.image())
}

// addMachine starts a new machine. The first one creates the cluster.
func (t *trial) addMachine(ctx context.Context, slot int, binary string) error {
	m, err := t.newMachine(slot, binary)
	if err != nil {
		return err
	}
	m.daemon.Args = m.daemonFlags()
	if err := m.powerOn(ctx); err != nil {
		return err
	}
	if t.token == "" {
		created, err := m.daemon.Init(ctx, false)
		if err != nil {
			return err
		}
		t.token, t.console = created.Token, m
	} else if err := retry(ctx, func() error {
		_, err := m.run(ctx, binary, "join", t.token, "--no-mdns")
		return err
	}); err != nil {
		return err
	}
	return m.daemon.Start()
}

// servicesFile takes the directory of the journal, that of PostgreSQL, the number of files, and further fields.
const servicesFile = `
- id: /db
  cmd: exec sh side/writer.sh db-$MUSTER_INSTANCE data %[2]s
  user: nobody
  cpus: 1
  mem: 512
  maxLaunchDelaySeconds: 5
  container: &volumes
    volumes:
    - {containerPath: data, mode: RW, persistent: {size: 150}}
    - {containerPath: side, mode: RW, hostPath: %[1]s}
  %[4]s
- id: /files
  cmd: SEED_FILES=%[3]d exec sh side/writer.sh files-$MUSTER_INSTANCE data
  instances: 2
  cpus: 1
  mem: 256
  maxLaunchDelaySeconds: 5
  upgradeStrategy: {minimumHealthCapacity: 0, maximumOverCapacity: 0}
  container: *volumes
  %[4]s
`

const backupField = `backup: {schedule: "* * * * *", to: "s3://backups/all", keep: 1, secret: s3, unencrypted: true}`

func (t *trial) runServices(ctx context.Context, fields ...string) error {
	text := fmt.Appendf(nil, servicesFile, t.path("side"), t.postgres, t.files, strings.Join(fields, "\n  "))
	if err := os.WriteFile(t.path("services.yaml"), text, 0o644); err != nil {
		return err
	}
	// The last release does not know backup.unencrypted, and needs no such field.
	return t.insist(ctx, "service run --allow-unknown-fields %s", t.path("services.yaml"))
}

// deploy creates the cluster and starts the writers.
func (t *trial) deploy(ctx context.Context) error {
	for slot := range machineCount {
		if err := t.addMachine(ctx, slot, t.from); err != nil {
			return err
		}
	}
	const credentials = "AWS_ACCESS_KEY_ID=faults\nAWS_SECRET_ACCESS_KEY=password\nAWS_ENDPOINT_URL=http://" + s3Address
	if err := errors.Join(os.WriteFile(t.path("side/writer.sh"), writerScript, 0o644),
		os.WriteFile(t.path("s3.env"), []byte(credentials), 0o600)); err != nil {
		return err
	}
	if err := t.insist(ctx, "secret set s3 --from-file %s", t.path("s3.env")); err != nil {
		return err
	}
	if err := t.insist(ctx, "cluster snapshot key %s", t.path(snapshotKey)); err != nil {
		return err
	}
	if err := t.deployCompose(ctx); err != nil {
		return err
	}
	// Backups begin once the volumes have data, so that none is empty.
	for _, backup := range []string{"", backupField} {
		if err := t.runServices(ctx, backup); err != nil {
			return err
		}
		if err := t.settle(ctx); err != nil {
			return err
		}
	}
	return t.saveSnapshot(ctx)
}
