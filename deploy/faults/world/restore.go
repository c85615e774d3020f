package world

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"muster/deploy/testbed"
)

const (
	saveEvery = 5 * time.Second
	savesKept = "3"
	stamp     = "20060102T150405Z" // time format in snapshot file names
)

// backups locates the encrypted snapshots and their key, which survive the loss of the machines.
type backups struct{ dir, key string }

// newBackups creates the snapshot key and returns environment variables that enable snapshots. It uses variables rather
// than flags, because other versions ignore unknown variables but reject unknown flags.
func newBackups(ctx context.Context, cfg Config) (b backups, env []string, err error) {
	b = backups{dir: filepath.Join(cfg.Dir, "snapshots"), key: filepath.Join(cfg.Dir, "snapshots.key")}
	out, err := testbed.Run(ctx, cfg.Muster, "cluster", "snapshot", "key", b.key, "-o", "json")
	if err != nil {
		return b, nil, err
	}
	var pair struct{ Public string }
	if err := json.Unmarshal(out, &pair); err != nil {
		return b, nil, fmt.Errorf("failed to parse the output of muster cluster snapshot key: %w in %s", err, out)
	}
	return b, []string{
		"MUSTER_SNAPSHOT_DIR=" + b.dir, "MUSTER_SNAPSHOT_KEY=" + pair.Public,
		"MUSTER_SNAPSHOT_INTERVAL=" + saveEvery.String(), "MUSTER_SNAPSHOTS_KEPT=" + savesKept,
		"MUSTER_LOST_VOLUMES=replace", // a restore destroys all disks, and the workload never wipes a volume
	}, nil
}

// Restored describes a restore. The snapshot was taken between From and To, and the state was available again at Back.
type Restored struct{ From, To, Back time.Time }

// latest returns the newest snapshot. The state in a snapshot is at least as recent as the time at which the same node
// saved its previous snapshot.
func (b backups) latest() (file string, r Restored, err error) {
	files, err := filepath.Glob(filepath.Join(b.dir, "*.snapshot"))
	if err != nil || len(files) == 0 {
		return "", r, errors.Join(err, errors.New("there is no snapshot"))
	}
	slices.Sort(files) // by node, and then by time
	saver, before := "", time.Time{}
	for _, f := range files {
		node, at, err := savedBy(f)
		if err != nil {
			return "", r, err
		}
		if node != saver {
			saver, before = node, time.Time{}
		}
		if at.After(r.To) {
			file, r = f, Restored{From: before, To: at}
		}
		before = at
	}
	r.To = r.To.Add(time.Second) // file names are truncated to seconds
	return file, r, nil
}

func savedBy(file string) (node string, at time.Time, err error) {
	name := strings.TrimSuffix(filepath.Base(file), ".snapshot")
	i := strings.LastIndex(name, "-")
	at, err = time.Parse(stamp, name[i+1:])
	return name[:max(0, i)], at, err
}

// lose simulates the loss of a machine by killing all its processes and wiping its disk. The replacement machine runs
// the muster version under test.
func (w *World) lose(i int) error {
	w.down[i] = true
	w.Machines[i].Kill()
	w.Machines[i].Muster = w.cfg.Muster
	if err := w.hosts[i].Kill(""); err != nil {
		return err
	}
	// Remove the mounts and cgroups that the simulated machine has left on the real machine.
	if _, err := w.Machines[i].Run(context.Background(), "node", "purge", "--dir", w.Machines[i].Dir); err != nil {
		return err
	}
	if err := unix.Unmount(w.dir(i), unix.MNT_DETACH); err != nil {
		return fmt.Errorf("disk of node %d: %w", i, err)
	}
	return w.disk(i)
}

// Restore restores the newest snapshot on new machines that replace the lost ones. It returns when the lost members are
// removed and the cluster has settled.
func (w *World) Restore(ctx context.Context) (r Restored, err error) {
	file, r, err := w.saved.latest()
	if err != nil {
		return r, err
	}
	first := w.Machines[0]
	if _, err := first.Run(ctx, "cluster", "snapshot", "restore", file, "--key", w.saved.key, "--confirm", "muster", "--dir", first.Dir, "--name", first.Name); err != nil {
		return r, err
	}
	r.Back = time.Now()
	if err := w.startNew(0); err != nil {
		return r, err
	}
	if _, err := w.WaitUntilStable(ctx); err != nil {
		return r, err
	}
	members, err := w.members(ctx)
	if err != nil {
		return r, err
	}
	now, err := first.Members(ctx)
	if err != nil {
		return r, err
	}
	for i := range w.Machines[1:] {
		if err := retry(ctx, func() error { return w.join(ctx, i+1) }); err != nil {
			return r, err
		}
		if err := w.startNew(i + 1); err != nil {
			return r, err
		}
	}
	for _, lost := range members {
		if lost == now.Leader {
			continue
		}
		if err := retry(ctx, func() error { return w.shutOut(ctx, lost) }); err != nil {
			return r, err
		}
	}
	_, err = w.WaitUntilStable(ctx)
	return r, err
}

// retry retries an operator command until it succeeds, because a new cluster may lose its leader on a busy machine.
func retry(ctx context.Context, do func() error) (err error) {
	late := testbed.Await(ctx, "an operator command to succeed after the restore", func() bool {
		err = do()
		return err == nil
	})
	if late != nil {
		return errors.Join(late, err)
	}
	return nil
}

// members returns the peer IDs of all members in the replicated state.
func (w *World) members(ctx context.Context) (peers []string, err error) {
	var all []struct{ Peer string }
	err = w.Machines[0].GetJSON(ctx, "/muster/v1/members", &all)
	for _, m := range all {
		peers = append(peers, m.Peer)
	}
	return peers, err
}

func (w *World) join(ctx context.Context, i int) error {
	out, err := w.Machines[0].Run(ctx, "token", "create", "--role", "any", "-o", "json")
	if err != nil {
		return err
	}
	var token struct{ Token string }
	if err := json.Unmarshal(out, &token); err != nil {
		return fmt.Errorf("failed to parse the output of muster token create: %w in %s", err, out)
	}
	d := w.Machines[i]
	_, err = d.Run(ctx, "join", token.Token, "--dir", d.Dir, "--name", d.Name, "--no-mdns")
	return err
}

// shutOut removes a lost member from the cluster. It also succeeds if an earlier attempt has already removed the
// member.
func (w *World) shutOut(ctx context.Context, peer string) error {
	_, refused := w.Machines[0].Run(ctx, "node", "rm", peer, "--force")
	if refused == nil {
		return nil
	}
	if left, err := w.members(ctx); err != nil || slices.Contains(left, peer) {
		return refused
	}
	return nil
}

func (w *World) startNew(i int) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.start(i)
}
