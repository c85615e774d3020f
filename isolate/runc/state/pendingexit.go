package state

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// pendingExit is the name of the memfd that holds an exit record until it is on disk. keep.c has the same name.
const pendingExit = "exit.json"

// HoldExit makes an exit record available to Shim.PendingExit, until the returned file is closed.
func HoldExit(e *ExitRecord) (*os.File, error) {
	fd, err := unix.MemfdCreate(pendingExit, unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), pendingExit)
	if err := json.NewEncoder(f).Encode(e); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// PendingExit returns the exit record that the shim is trying to write. It returns nil if there is none, or if the shim
// has exited.
func (s *Shim) PendingExit() *ExitRecord {
	proc := fmt.Sprintf("/proc/%d", s.PID)
	e := readHeldExit(proc)
	if e == nil {
		e = readExitArguments(proc)
	}
	if unix.PidfdSendSignal(int(s.File.Fd()), 0, nil, 0) != nil { // the PID may have been reused
		return nil
	}
	return e
}

func readHeldExit(proc string) *ExitRecord {
	files, _ := filepath.Glob(proc + "/fd/*") // the pattern is valid
	for _, path := range files {
		if name, err := os.Readlink(path); err == nil && name == "/memfd:"+pendingExit+" (deleted)" {
			if e, err := read[ExitRecord](Dir(proc+"/fd"), filepath.Base(path)); err == nil {
				return e
			}
		}
	}
	return nil
}

// readExitArguments reads the status from a keeper that has no memfd, and cannot be replaced while its container runs.
// After a failed write, it executes "muster-shim end DIRECTORY CODE SIGNAL".
func readExitArguments(proc string) *ExitRecord {
	line, err := os.ReadFile(proc + "/cmdline")
	args := strings.Split(string(line), "\x00")
	if err != nil || len(args) < 5 || args[1] != "end" {
		return nil
	}
	code, codeErr := strconv.Atoi(args[3])
	signal, signalErr := strconv.Atoi(args[4])
	if codeErr != nil || signalErr != nil {
		return nil
	}
	return &ExitRecord{Code: code, Signal: signal, At: time.Now()}
}
