package trial

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	ownBinary        = "/proc/self/exe" // valid even after the file has been replaced or deleted
	handoverVariable = "_MUSTER_HANDOVER"
)

var (
	// startEnvironment lacks the variables that the daemon derives from its settings, such as HTTPS_PROXY.
	startEnvironment = os.Environ()
	// parentDeathSignal is set only on the main thread, which runs the initializers. `muster dev` depends on it.
	parentDeathSignal = readParentDeathSignal()
)

func readParentDeathSignal() (signal int32) {
	_, _, _ = unix.Syscall(unix.SYS_PRCTL, unix.PR_GET_PDEATHSIG, uintptr(unsafe.Pointer(&signal)), 0) // cannot fail
	return signal
}

// IsHandedOver reports whether another muster binary has started this process. Call it before Open or Delegate.
func IsHandedOver() bool { return os.Getenv(handoverVariable) != "" }

// receiveHandover describes this process, and reports whether another muster binary has started it.
func receiveHandover() (h handover, inherited bool, err error) {
	text, inherited := os.LookupEnv(handoverVariable)
	if !inherited {
		h.InstalledPath, err = os.Executable()
		return h, false, err
	}
	if err := json.Unmarshal([]byte(text), &h); err != nil {
		return h, true, fmt.Errorf("$%s: %w", handoverVariable, err)
	}
	// Keep the process name for ps and pgrep. The daemon itself does not depend on it.
	_ = os.WriteFile("/proc/self/comm", []byte(filepath.Base(h.InstalledPath)), 0)
	return h, true, os.Unsetenv(handoverVariable)
}

func (h handover) environment() []string {
	const prefix = handoverVariable + "="
	text, _ := json.Marshal(h) // cannot fail for this type
	env := slices.DeleteFunc(slices.Clone(startEnvironment), func(v string) bool { return strings.HasPrefix(v, prefix) })
	return append(env, prefix+string(text))
}

// replaceProcess executes path with this process's ID and arguments. It returns only if that fails.
func replaceProcess(path string, h handover) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	err := unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(parentDeathSignal), 0, 0, 0)
	if err == nil {
		err = syscall.Exec(path, os.Args, h.environment())
	}
	return fmt.Errorf("execute %s: %w", path, err)
}

// execBinary replaces the process with h.Binary. It returns only if that fails or ctx is canceled.
func (s store) execBinary(ctx context.Context, h handover) error {
	f, err := s.openBinary(h.Binary)
	if err != nil {
		return err
	}
	defer f.Close()
	if ctx.Err() != nil { // the next binary would not know about the signal
		return context.Cause(ctx)
	}
	return replaceProcess(f.Name(), h)
}

// openBinary verifies a stored binary. The name of the returned file can be executed while the file is open.
func (s store) openBinary(digest string) (*os.File, error) {
	f, err := os.Open(s.path(binaryPrefix + digest))
	if err != nil {
		return nil, err
	}
	actual, err := digestOf(f)
	if err == nil && actual != digest {
		err = fmt.Errorf("%s is corrupt", f.Name())
	}
	if err == nil {
		err = checkArchitecture(f)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if unix.Access(f.Name(), unix.X_OK) == nil {
		return f, nil
	}
	defer f.Close()
	return copyToMemory(f) // the file system is mounted noexec
}

// checkArchitecture rejects an ELF file for another CPU, which binfmt_misc might otherwise run in an emulator.
func checkArchitecture(f *os.File) error {
	self, err := os.Open(ownBinary)
	if err != nil {
		return err
	}
	defer self.Close()
	const machineOffset = 18 // of e_machine; see elf(5)
	var own, other [machineOffset + 2]byte
	if _, err := self.ReadAt(own[:], 0); err != nil {
		return err
	}
	if _, err := f.ReadAt(other[:], 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if bytes.HasPrefix(other[:], []byte("\x7fELF")) && !bytes.Equal(own[machineOffset:], other[machineOffset:]) {
		return fmt.Errorf("the binary was not built for this node's architecture, %s", runtime.GOARCH)
	}
	return nil
}

func copyToMemory(f *os.File) (*os.File, error) {
	fd, err := unix.MemfdCreate("muster", unix.MFD_CLOEXEC|unix.MFD_EXEC)
	if errors.Is(err, unix.EINVAL) { // Linux before 6.3
		fd, err = unix.MemfdCreate("muster", unix.MFD_CLOEXEC)
	}
	if err != nil {
		return nil, fmt.Errorf("%s is not executable, and copying it to memory failed: %w", f.Name(), err)
	}
	memory := os.NewFile(uintptr(fd), fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), fd))
	if _, err := io.Copy(memory, io.NewSectionReader(f, 0, math.MaxInt64)); err != nil {
		return nil, errors.Join(err, memory.Close())
	}
	return memory, nil
}
