package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"muster/deploy/testbed"
	"muster/telemetry/profiling"
)

// footprintGauge names one measurement of a footprint.
type footprintGauge string

const (
	leaderMemory   footprintGauge = "leader's private memory (MB)"
	followerMemory footprintGauge = "largest follower's private memory (MB)"
	leaderFiles    footprintGauge = "leader's open files"
	directoryNodes footprintGauge = "nodes in the longest node list"
	raftLogSize    footprintGauge = "Raft log (MB)"
	snapshotSize   footprintGauge = "Raft snapshots (MB)"
	sandboxSize    footprintGauge = "sandboxes, kept for gc_delay (MB)"
	stateSize      footprintGauge = "largest Raft snapshot (MB)"
	daemonLogSize  footprintGauge = "daemon's log (MB)"
	journalSize    footprintGauge = "agent's journal (MB)"
	otherDataSize  footprintGauge = "data directory without Raft and sandboxes (MB)"
)

// footprint is the resource usage of a cluster without tasks. Disk usage is that of the leader.
type footprint map[footprintGauge]float64

// footprintSettle is long enough for a daemon to become idle and return its free memory.
const footprintSettle = 25 * time.Second

func measureFootprint(ctx context.Context, c churnCluster) (footprint, error) {
	if err := testbed.Pause(ctx, footprintSettle); err != nil {
		return nil, err
	}
	f := footprint{}
	for _, d := range c.Machines {
		memory, err := statusMB(fmt.Sprintf("/proc/%d/status", d.PID()), "RssAnon")
		if err != nil {
			return nil, err
		}
		if d == c.leader {
			f[leaderMemory] = memory
		} else {
			f[followerMemory] = max(f[followerMemory], memory)
		}
		var members testbed.Members
		if timeout := testbed.Await(ctx, "the node list of "+d.Name, func() bool {
			members, err = d.Members(ctx)
			return err == nil && members.Leader != ""
		}); timeout != nil {
			return nil, errors.Join(timeout, err)
		}
		if members.Term != c.term {
			return nil, errors.New("an election has reset the leader's memory: run the benchmark on an idle machine")
		}
		f[directoryNodes] = max(f[directoryNodes], float64(len(members.Nodes)))
	}
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", c.leader.PID()))
	f[leaderFiles] = float64(len(files))
	return f, errors.Join(err, f.addDiskUsage(c.leader.Dir))
}

// addDiskUsage adds the blocks that are allocated in a data directory.
func (f footprint) addDiskUsage(dir string) error {
	return fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if errors.Is(err, fs.ErrNotExist) { // the daemon is running
			return nil
		} else if err != nil {
			return err
		}
		gauge := otherDataSize
		switch {
		case strings.HasPrefix(path, "quorum/log/"):
			gauge = raftLogSize
		case strings.HasPrefix(path, "quorum/snapshots/"):
			gauge = snapshotSize
		case strings.HasPrefix(path, "agent/slaves/"):
			gauge = sandboxSize
		}
		size := float64(info.Sys().(*syscall.Stat_t).Blocks) * 512 / 1e6
		f[gauge] += size
		switch { // parts of the gauges above
		case gauge == snapshotSize:
			f[stateSize] = max(f[stateSize], size)
		case strings.HasPrefix(path, "daemon.log"):
			f[daemonLogSize] += size
		case path == "agent/checkpoint/journal":
			f[journalSize] += size
		}
		return nil
	})
}

// saveChurnProfiles saves the daemons' profiles next to their profiling sockets, if profiling is enabled.
func saveChurnProfiles(c churnCluster, prefix string) error {
	dir := os.Getenv(profiling.DirVariable)
	if dir == "" {
		return nil
	}
	for _, d := range c.Machines {
		for _, kind := range []string{"heap", "goroutine"} {
			p, err := profiling.Start(dir, d.PID(), kind)
			if err != nil {
				return fmt.Errorf("%w: build muster with -tags profiling", err)
			}
			if err := p.Save(filepath.Join(dir, prefix+"-"+d.Name+"."+kind)); err != nil {
				return err
			}
		}
	}
	return nil
}
