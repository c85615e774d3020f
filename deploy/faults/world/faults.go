package world

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"muster/deploy/faults/history"
	"muster/deploy/faults/schedule"
)

// Do executes one step of a schedule.
func (w *World) Do(s schedule.Step) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch s.Event.Kind {
	case schedule.Kill, schedule.KillAll:
		return w.each(s, w.kill, w.start)
	case schedule.Freeze:
		return w.each(s, func(i int) error { return w.signal(i, syscall.SIGSTOP) }, func(i int) error { return w.signal(i, syscall.SIGCONT) })
	case schedule.Partition, schedule.DropInbound, schedule.DropOutbound, schedule.PartitionPair:
		w.cut = cuts{}
		if !s.EndsFault {
			w.cut = cuts{nodes: s.Event.Nodes, in: s.Event.Kind != schedule.DropOutbound, out: s.Event.Kind != schedule.DropInbound, among: s.Event.Kind == schedule.PartitionPair}
		}
		return w.filter()
	case schedule.Blackout:
		if w.cut = (cuts{}); !s.EndsFault {
			w.cut = cuts{nodes: s.Event.Nodes, in: true, out: true}
		}
		return errors.Join(w.filter(), w.each(s, w.powerCycle, w.start))
	case schedule.Readdress:
		return w.readdress()
	case schedule.FillDisk:
		return w.each(s, w.fill, w.drain)
	case schedule.Drift:
		return w.each(s, w.startDrift, w.endDrift)
	case schedule.Upgrade:
		return w.upgrade(s.Node)
	case schedule.Restore: // the caller ends this fault by calling World.Restore
		return w.each(s, w.lose, func(int) error { return nil })
	}
	return fmt.Errorf("no such fault: %s", s.Event.Kind)
}

// each applies a step to every node that the fault affects. It calls begin if the step starts the fault, and end if the
// step ends it.
func (w *World) each(s schedule.Step, begin, end func(int) error) error {
	do := begin
	if s.EndsFault {
		do = end
	}
	var errs []error
	for _, i := range s.Event.Nodes {
		errs = append(errs, do(i))
	}
	return errors.Join(errs...)
}

func (w *World) kill(i int) error {
	w.down[i] = true
	w.Machines[i].Kill()
	return nil
}

// powerCycle kills all processes on a machine, including its tasks, and starts the daemon again.
func (w *World) powerCycle(i int) error {
	return errors.Join(w.kill(i), w.hosts[i].Kill(""), w.start(i))
}

func (w *World) start(i int) error {
	if w.Machines[i].Running() {
		return nil
	}
	w.lives[i]++
	w.down[i] = false
	return w.Machines[i].Start()
}

// signal sends a signal to a daemon. It skips a daemon that has exited; the TakeExited method reports such exits.
func (w *World) signal(i int, s syscall.Signal) error {
	if !w.Machines[i].Running() {
		return nil
	}
	return w.Machines[i].Signal(s)
}

// upgrade stops a daemon gracefully and starts the other version.
func (w *World) upgrade(i int) error {
	d := w.Machines[i]
	w.down[i] = true
	if err := d.Stop(); err != nil {
		return err
	}
	if w.cfg.UpgradeBinary != "" {
		if d.Muster == w.cfg.UpgradeBinary {
			d.Muster = w.cfg.Muster
		} else {
			d.Muster = w.cfg.UpgradeBinary
		}
	}
	return w.start(i)
}

// filter makes every host's packet filter match the current partition.
func (w *World) filter() error {
	var errs []error
	for i, h := range w.hosts {
		var from, to []netip.Addr
		if slices.Contains(w.cut.nodes, i) {
			for j := range w.hosts {
				if j == i || slices.Contains(w.cut.nodes, j) != w.cut.among {
					continue
				}
				if w.cut.in {
					from = append(from, w.address(j))
				}
				if w.cut.out {
					to = append(to, w.address(j))
				}
			}
		}
		errs = append(errs, h.Partition(from, to))
	}
	return errors.Join(errs...)
}

// readdress changes the NAT router's public address, as an ISP might.
func (w *World) readdress() error {
	if w.router == nil {
		return nil
	}
	w.natted = w.natted%100 + 1
	if err := w.router.SetAddress("out", w.address(w.cfg.Nodes-1).String()+"/24"); err != nil {
		return err
	}
	return w.filter()
}

func (w *World) ballast(i int) string { return filepath.Join(w.dir(i), "ballast") }

// fill uses up all free space on the node's disk.
func (w *World) fill(i int) error {
	w.full[i] = true
	f, err := os.OpenFile(w.ballast(i), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil && !errors.Is(err, syscall.ENOSPC) {
		return err
	}
	if err != nil {
		return nil // the disk is already full
	}
	defer f.Close()
	for size := 1 << 20; size >= 1<<12; size /= 2 {
		for err = nil; err == nil; {
			_, err = f.Write(make([]byte, size))
		}
		if !errors.Is(err, syscall.ENOSPC) {
			return err
		}
	}
	return nil
}

// drain frees the disk space, and restarts the daemon if the full disk made it exit.
func (w *World) drain(i int) error {
	w.full[i] = false
	if err := os.Remove(w.ballast(i)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if w.down[i] { // the daemon was killed by another fault, whose end restarts it
		return nil
	}
	return w.start(i)
}

// Heal ends all active faults.
func (w *World) Heal() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cut = cuts{}
	errs := []error{w.filter()}
	for i := range w.Machines {
		w.down[i] = false
		errs = append(errs, w.drain(i), w.signal(i, syscall.SIGCONT), w.endDrift(i))
	}
	return errors.Join(errs...)
}

// RestartCount returns how many times the node has been restarted.
func (w *World) RestartCount(i int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lives[i]
}

// TakeExited returns the daemons that exited on their own since the last call. It restarts those whose disk is not
// full.
func (w *World) TakeExited() (out []history.Died, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, d := range w.Machines {
		if w.down[i] || d.Running() {
			continue
		}
		if w.full[i] {
			if w.ended[i] != w.lives[i]+1 {
				w.ended[i] = w.lives[i] + 1
				out = append(out, history.Died{Node: i, Full: true, Last: d.LogTail(3000)})
			}
			continue
		}
		out = append(out, history.Died{Node: i, Last: d.LogTail(3000)})
		err = errors.Join(err, w.start(i))
	}
	return out, err
}
