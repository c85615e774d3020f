package inventory

import (
	"context"
	"math"
	"net/http"
	"os"
	"runtime"
	"strings"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/api/nodetable"
	"muster/node/feature"
)

const checkInterval = 5 * time.Minute

// Run reports this node's facts to each new leader, and whenever they have changed, until ctx is canceled.
func (f *Feature) Run(ctx context.Context) error {
	var sent nodetable.Machine
	var sentIn uint64
	for wait := time.Second; backoff.Sleep(ctx, wait); wait = min(2*wait, checkInterval) {
		m, term := f.cfg.Machine(), f.cfg.Term()
		if term == 0 || term == sentIn && !differs(sent, m) {
			continue
		}
		request := feature.Request{Method: http.MethodPost, Path: reportPath}
		if _, err := feature.Call[struct{}](ctx, f.cfg.Client, request, m); err != nil {
			f.cfg.Log.Debug("failed to report to the inventory", "err", err)
			continue
		}
		sent, sentIn, wait = m, term, checkInterval
	}
	return nil
}

// differs reports whether a change is worth a write. Disk figures must change by 1 % of the disk.
func differs(a, b nodetable.Machine) bool {
	change := max(math.Abs(float64(a.Disk.Used-b.Disk.Used)), math.Abs(float64(a.Disk.Size-b.Disk.Size)))
	return a.Version != b.Version || a.OS != b.OS || change > float64(b.Disk.Size)/100
}

// OSName returns the name and version of this machine's operating system. See os-release(5).
func OSName() string {
	for _, file := range []string{"/etc/os-release", "/usr/lib/os-release"} {
		text, _ := os.ReadFile(file) // both files are optional
		for line := range strings.Lines(string(text)) {
			if name, ok := strings.CutPrefix(line, "PRETTY_NAME="); ok && len(name) <= maxText {
				return strings.Trim(name, "\"'\n")
			}
		}
	}
	return runtime.GOOS
}
