package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"muster/deploy/testbed"
	"muster/node/volumes/s3/s3test"
)

// The volume of the backup rows has incompressible files.
const (
	backedUpFiles    = 100
	backedUpFileSize = 1 << 20 // bytes
	backedUpService  = `{"id": "db", "cmd": "exec sleep 86400", "cpus": 0.1, "mem": 32,
		"container": {"volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 200}}]}}`
)

// withBackedUpVolume runs a node whose service db has a filled volume. scratch is a temporary directory.
func withBackedUpVolume(ctx context.Context, m *machine, do func(d *testbed.Machine, scratch string) error) (err error) {
	scratch, err := os.MkdirTemp("", "muster-backup-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()

	file := filepath.Join(scratch, "db.json")
	if err := os.WriteFile(file, []byte(backedUpService), 0o600); err != nil {
		return err
	}
	return withClusterOf(ctx, m, testbed.Config{Nodes: 1}, func(c *testbed.Cluster) error {
		d := c.Machines[0]
		if _, err := d.Run(ctx, "service", "run", file, "--api", d.API()); err != nil {
			return err
		}
		if err := overwriteFiles(d, backedUpFiles, backedUpFileSize); err != nil {
			return err
		}
		return do(d, scratch)
	})
}

// overwriteFiles writes size random bytes to the beginning of count files in a node's volume.
func overwriteFiles(d *testbed.Machine, count, size int) error {
	root, err := os.OpenRoot(volumeOn(d))
	if err != nil {
		return err
	}
	defer root.Close()

	data := make([]byte, size)
	for n := range count {
		f, err := root.OpenFile(strconv.Itoa(n), os.O_WRONLY|os.O_CREATE, 0o600)
		if err != nil {
			return err
		}
		rand.Read(data)
		_, err = f.Write(data)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// backupTraffic measures the bytes that an S3 server sends and receives for a backup, relative to the backup's size.
func backupTraffic(ctx context.Context, m *machine) (o outcome, err error) {
	store, stop := s3test.Listen()
	defer stop()

	err = withBackedUpVolume(ctx, m, func(d *testbed.Machine, scratch string) error {
		secret := filepath.Join(scratch, "s3.env")
		if err := os.WriteFile(secret, []byte(store.Credentials), 0o600); err != nil {
			return err
		}
		if _, err := d.Run(ctx, "secret", "set", "s3", "--from-file", secret, "--api", d.API()); err != nil {
			return err
		}
		out, err := d.Run(ctx, "volume", "backup", "db", "s3://backups", "--secret", "s3", "-o", "json", "--api", d.API())
		if err != nil {
			return err
		}
		var backup struct{ Bytes int64 }
		if err := json.Unmarshal(out, &backup); err != nil {
			return err
		}

		up, down := store.Received.Load(), store.Sent.Load()
		o.samples = []float64{float64(up+down) / float64(backup.Bytes)}
		o.notes = []string{fmt.Sprintf("a backup of %d bytes uploaded %d and downloaded %d", backup.Bytes, up, down)}
		return nil
	})
	return o, err
}

// resticUploads measures what the restic example adds to its repository after 1% of a volume's files have changed, in
// percent of the volume. restic never rewrites a file of its repository, so that is what it would upload.
func resticUploads(ctx context.Context, m *machine) (o outcome, err error) {
	for _, program := range []string{"restic", "zstd"} {
		if _, err := exec.LookPath(program); err != nil {
			return o, cannot("%s is missing: run deploy/deps.sh bench", program)
		}
	}
	muster, err := filepath.Abs(m.muster)
	if err != nil {
		return o, err
	}

	err = withBackedUpVolume(ctx, m, func(d *testbed.Machine, scratch string) error {
		if err := os.Symlink(muster, filepath.Join(scratch, "muster")); err != nil {
			return err
		}
		r := resticExample{d, scratch}
		if err := r.run(ctx, "restic", "init"); err != nil {
			return err
		}
		first, err := r.backUpAfterWrites(ctx, 0, 0)
		if err != nil {
			return err
		}
		for range 3 {
			percent, err := r.backUpAfterWrites(ctx, backedUpFiles/100, backedUpFileSize)
			if err != nil {
				return err
			}
			o.samples = append(o.samples, percent)
		}
		scattered, err := r.backUpAfterWrites(ctx, backedUpFiles, backedUpFileSize/100)
		o.notes = []string{fmt.Sprintf("the first night: %.1f%%; with 1%% of every file changed: %.1f%%", first, scattered)}
		return err
	})
	return o, err
}

// resticExample runs deploy/examples/restic against a node.
type resticExample struct {
	node *testbed.Machine
	dir  string // has the repository and a link to muster
}

func (r resticExample) repository() string { return filepath.Join(r.dir, "repository") }

func (r resticExample) run(ctx context.Context, command ...string) error {
	environment := []string{
		"PATH=" + r.dir + ":" + os.Getenv("PATH"), "MUSTER_API=" + r.node.API(), "RESTIC_REPOSITORY=" + r.repository(),
		"RESTIC_PASSWORD=bench", "RESTIC_CACHE_DIR=" + filepath.Join(r.dir, "cache"),
	}
	return runProgram(ctx, "env", append(environment, command...)...)
}

// backUpAfterWrites calls overwriteFiles, and returns the repository's growth in percent of the volume.
func (r resticExample) backUpAfterWrites(ctx context.Context, count, size int) (float64, error) {
	if err := overwriteFiles(r.node, count, size); err != nil {
		return 0, err
	}
	before, err := r.repositorySize()
	if err != nil {
		return 0, err
	}
	if err := r.run(ctx, "deploy/examples/restic/muster-restic", "backup", "db"); err != nil {
		return 0, err
	}
	after, err := r.repositorySize()
	return 100 * float64(after-before) / (backedUpFiles * backedUpFileSize), err
}

func (r resticExample) repositorySize() (bytes int64, err error) {
	err = filepath.Walk(r.repository(), func(_ string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			bytes += info.Size()
		}
		return err
	})
	return bytes, err
}
