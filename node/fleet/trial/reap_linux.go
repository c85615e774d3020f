package trial

import (
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// reapChildren reaps the current children of this process in the background, as they exit. They are shims and network
// processes from before an exec, so nothing else waits for them. Later children are left to the code that starts them.
func reapChildren(log *slog.Logger) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		log.Warn("failed to list the previous daemon's child processes", "err", err)
	}
	exits := make(chan os.Signal, 1)
	signal.Notify(exits, unix.SIGCHLD)
	var children []int
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil && !reap(pid) {
			children = append(children, pid)
		}
	}
	go func() {
		defer signal.Stop(exits)
		for len(children) > 0 {
			<-exits
			children = slices.DeleteFunc(children, reap)
		}
	}()
}

// reap reaps pid if it has exited. It returns false if pid is a child that is still running.
func reap(pid int) bool {
	reaped, err := unix.Wait4(pid, nil, unix.WNOHANG, nil)
	return err != nil || reaped == pid
}
