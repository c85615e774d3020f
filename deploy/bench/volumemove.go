package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/deploy/testbed"
	"muster/node/client"
)

const (
	movedFiles    = 2
	movedFileSize = 1 << 30 // bytes
	minRsyncRatio = 1.3
	sshd          = "/usr/sbin/sshd"
)

// movedService fills its volume and then rewrites 1 % of its 8 KB pages, scattered over the files, about once a second.
// It logs the time after each batch of pages. On a volume that is already full, it only logs.
const movedService = `
use Time::HiRes qw(time sleep);
my ($count, $size, @files, @pages) = @ARGV;
my $first = !-e "data/full";
for my $n (1 .. $count) {
	system("head -c $size /dev/urandom > data/$n") == 0 or die if $first;
	open($files[$n], "+<", "data/$n") or die;
	push @pages, [$files[$n], 8192 * (100 * $_ + int rand 100)] for 0 .. $size / 819200 - 1;
}
system("touch data/full; sync -f data") if $first;
open(my $log, ">>", "shared/times") or die;
for (my $n = 0; ; sleep 0.02) {
	for (1 .. ($first ? @pages / 40 : 0)) {
		my ($file, $offset) = @{$pages[$n++ % @pages]};
		sysseek($file, $offset, 0) and syswrite($file, pack("Q", $n) x 1024) or die;
	}
	syswrite($log, time . " $first\n");
}`

// volumeMove measures for how long moving a changing volume stops its service. The goal also requires the copy to
// keep up with rsync over SSH, which copies the same volume first.
func volumeMove(ctx context.Context, m *machine) (o outcome, err error) {
	for _, program := range []string{"rsync", "ssh", sshd, "perl"} {
		if _, err := exec.LookPath(program); err != nil {
			return o, cannot("%s is missing: run deploy/deps.sh bench", program)
		}
	}
	shared, err := os.MkdirTemp("", "muster-move-")
	if err != nil {
		return o, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(shared)) }()
	cfg := testbed.Config{Nodes: 3, Args: []string{"--host-path-volumes", shared}}
	err = withClusterOf(ctx, m, cfg, func(c *testbed.Cluster) error {
		source, err := startMovedService(ctx, c, shared)
		if err != nil {
			return err
		}
		target, err := c.Other(source)
		if err != nil {
			return err
		}
		rsync, err := timeRsync(ctx, volumeOn(source), shared)
		if err != nil {
			return err
		}
		began := time.Now()
		if _, err := source.Run(ctx, "service", "move", "db", "--to", target.Name, "--api", source.API()); err != nil {
			return err
		}
		whole := time.Since(began)
		var all struct {
			Moves []struct {
				Transfer struct{ Bytes, Seconds float64 }
			}
		}
		if err := source.GetJSON(ctx, "/v2/moves", &all); err != nil || len(all.Moves) != 1 {
			return errors.Join(err, errors.New("the move is not listed"))
		}
		downtime, err := awaitDowntime(ctx, filepath.Join(shared, "times"))
		if err != nil {
			return err
		}
		if err := runProgram(ctx, "diff", "-r", volumeOn(source), volumeOn(target)); err != nil {
			return fmt.Errorf("the copy differs: %w", err)
		}
		copied := all.Moves[0].Transfer
		rate, rsyncRate := copied.Bytes/copied.Seconds, movedFiles*movedFileSize/rsync.Seconds()
		o.samples, o.missed = []float64{downtime}, rate < minRsyncRatio*rsyncRate
		o.notes = []string{
			fmt.Sprintf("first pass, verified and synced: %.0f MB/s; rsync over SSH: %.0f MB/s; %.2f × (goal: %v ×)",
				rate/1e6, rsyncRate/1e6, rate/rsyncRate, minRsyncRatio),
			fmt.Sprintf("the whole move took %.1f s", whole.Seconds()),
		}
		return nil
	})
	return o, err
}

// volumeOn returns the directory of the only volume on a node, or "".
func volumeOn(d *testbed.Machine) string {
	found, _ := filepath.Glob(filepath.Join(d.Dir, "*", "volumes", "roles", "*", "*")) // the pattern is valid
	return strings.Join(found, "")
}

func startMovedService(ctx context.Context, c *testbed.Cluster, shared string) (*testbed.Machine, error) {
	api, err := c.Machines[0].Client(client.Config{})
	if err != nil {
		return nil, err
	}
	defer api.Close()
	err = api.SendJSON(ctx, http.MethodPost, "/v2/apps", map[string]any{
		"id": "db", "cpus": 1, "mem": 3000, "env": map[string]string{"PROGRAM": movedService},
		"cmd": fmt.Sprint(`exec perl -e "$PROGRAM" `, movedFiles, " ", movedFileSize),
		"container": map[string]any{"volumes": []map[string]any{
			{"containerPath": "data", "mode": "RW", "persistent": map[string]int{"size": 2200}},
			{"containerPath": "shared", "mode": "RW", "hostPath": shared},
		}},
	}, nil)
	if err == nil {
		err = testbed.AwaitFor(ctx, 5*time.Minute, "the service to fill its volume", func() bool {
			_, err := os.Stat(filepath.Join(shared, "times"))
			return err == nil
		})
	}
	if err != nil {
		return nil, err
	}
	return c.Machines[slices.IndexFunc(c.Machines, func(d *testbed.Machine) bool { return volumeOn(d) != "" })], nil
}

// awaitDowntime returns the seconds between the last log line of the first instance and the first line of the next.
func awaitDowntime(ctx context.Context, log string) (seconds float64, err error) {
	err = testbed.Await(ctx, "the moved service to run", func() bool {
		text, _ := os.ReadFile(log) // a failure ends in a timeout
		last := 0.0
		for line := range strings.Lines(string(text)) {
			stamp, first, _ := strings.Cut(line, " ")
			at, _ := strconv.ParseFloat(stamp, 64) // the service writes whole lines
			if first == "\n" {
				seconds = at - last
				return true
			}
			last = at
		}
		return false
	})
	return seconds, err
}

// timeRsync copies a directory through an SSH server of its own, which listens on the loopback interface.
func timeRsync(ctx context.Context, from, scratch string) (took time.Duration, err error) {
	key, to := filepath.Join(scratch, "key"), filepath.Join(scratch, "rsync")
	if err := runProgram(ctx, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key); err != nil {
		return 0, err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	address := l.Addr().(*net.TCPAddr)
	if err := errors.Join(l.Close(), os.MkdirAll("/run/sshd", 0o755)); err != nil { // sshd needs that directory
		return 0, err
	}
	server := exec.CommandContext(ctx, sshd, "-D", "-f", os.DevNull, "-h", key, "-o", "ListenAddress="+address.String(),
		"-o", "AuthorizedKeysFile="+key+".pub", "-o", "StrictModes=no", "-o", "PidFile=none",
		"-o", "AuthenticationMethods=publickey")
	if err := server.Start(); err != nil {
		return 0, err
	}
	defer func() { _, _ = server.Process.Kill(), server.Wait() }() // Wait reports the signal
	if err := testbed.Await(ctx, "sshd", func() bool {
		c, err := net.Dial("tcp", address.String())
		return err == nil && c.Close() == nil
	}); err != nil {
		return 0, err
	}
	ssh := fmt.Sprint("ssh -F /dev/null -o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=no ",
		"-o UserKnownHostsFile=/dev/null -i ", key, " -p ", address.Port)
	began := time.Now()
	if err := runProgram(ctx, "rsync", "-a", "--fsync", "-e", ssh, from+"/", "127.0.0.1:"+to); err != nil {
		return 0, err
	}
	return time.Since(began), os.RemoveAll(to)
}

func runProgram(ctx context.Context, program string, args ...string) error {
	if out, err := exec.CommandContext(ctx, program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", program, err, out)
	}
	return nil
}
