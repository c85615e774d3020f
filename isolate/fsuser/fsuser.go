package fsuser

import (
	"fmt"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// User is a user on the host.
type User struct {
	UID, GID int
	Groups   []int // supplementary groups
}

// Nobody is a user that can read only world-readable files.
var Nobody = User{UID: 65534, GID: 65534}

// Do calls f on a dedicated thread that has the user's file permissions, and returns f's error. If the user is the
// daemon's own user, f is called directly. Any goroutine that f starts has the daemon's permissions. A panic in f is
// returned as an error, because f handles untrusted data.
func (u User) Do(f func() error) error {
	if u.UID == os.Geteuid() {
		return callRecovering(f)
	}
	ended := make(chan error, 1)
	go func() {
		// Never unlock the thread, so that it is discarded with its credentials when this goroutine exits.
		runtime.LockOSThread()
		if err := u.become(); err != nil {
			ended <- err
			return
		}
		ended <- callRecovering(f)
	}()
	return <-ended
}

func callRecovering(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return f()
}

// become switches the file system credentials of the calling thread only. It uses raw system calls, because package
// syscall would change all threads. Changing the fsuid also drops the capabilities that override file permissions; see
// credentials(7) and capabilities(7).
func (u User) become() error {
	groups := make([]uint32, len(u.Groups), len(u.Groups)+1)
	for i, g := range u.Groups {
		groups[i] = uint32(g)
	}
	at := unsafe.Pointer(unsafe.SliceData(append(groups, 0)))
	if _, _, errno := unix.RawSyscall(unix.SYS_SETGROUPS, uintptr(len(groups)), uintptr(at), 0); errno != 0 {
		return fmt.Errorf("set the groups of user %d: %w", u.UID, errno)
	}
	if _, err := unix.SetfsgidRetGid(u.GID); err != nil {
		return fmt.Errorf("switch to group %d: %w", u.GID, err)
	}
	if _, err := unix.SetfsuidRetUid(u.UID); err != nil {
		return fmt.Errorf("switch to user %d: %w", u.UID, err)
	}
	// setfsuid and setfsgid do not report failure, so read the values back.
	if uid, _ := unix.SetfsuidRetUid(-1); uid != u.UID {
		return fmt.Errorf("switch to user %d: %w", u.UID, unix.EPERM)
	}
	if gid, _ := unix.SetfsgidRetGid(-1); gid != u.GID {
		return fmt.Errorf("switch to group %d: %w", u.GID, unix.EPERM)
	}
	return nil
}
