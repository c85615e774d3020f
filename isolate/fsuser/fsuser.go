package fsuser

import (
	"fmt"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// User is a user of the machine.
type User struct {
	UID, GID int
	Groups   []int // the others
}

// Nobody may read what everybody may.
var Nobody = User{UID: 65534, GID: 65534}

// Do calls f on a thread of its own that has the file rights of u, and returns what f
// does. It does not change to the daemon's own user. What f starts in other goroutines
// has the daemon's rights. A panic in f is an error: what f reads is a stranger's.
func (u User) Do(f func() error) error {
	if u.UID == os.Geteuid() {
		return guarded(f)
	}
	ended := make(chan error, 1)
	go func() {
		// Never unlocked: the thread ends with this goroutine, and its rights with it.
		runtime.LockOSThread()
		if err := u.become(); err != nil {
			ended <- err
			return
		}
		ended <- guarded(f)
	}()
	return <-ended
}

func guarded(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return f()
}

// become changes the calling thread alone: the raw calls do, where those of package
// syscall change all threads. With the user go the capabilities that override the
// rights of files (credentials(7), capabilities(7)).
func (u User) become() error {
	groups := make([]uint32, len(u.Groups), len(u.Groups)+1)
	for i, g := range u.Groups {
		groups[i] = uint32(g)
	}
	at := unsafe.Pointer(unsafe.SliceData(append(groups, 0)))
	if _, _, errno := unix.RawSyscall(unix.SYS_SETGROUPS, uintptr(len(groups)), uintptr(at), 0); errno != 0 {
		return fmt.Errorf("take the groups of user %d: %w", u.UID, errno)
	}
	if _, err := unix.SetfsgidRetGid(u.GID); err != nil {
		return fmt.Errorf("take group %d: %w", u.GID, err)
	}
	if _, err := unix.SetfsuidRetUid(u.UID); err != nil {
		return fmt.Errorf("take user %d: %w", u.UID, err)
	}
	// These two calls tell of no failure but by what they leave.
	if uid, _ := unix.SetfsuidRetUid(-1); uid != u.UID {
		return fmt.Errorf("take user %d: %w", u.UID, unix.EPERM)
	}
	if gid, _ := unix.SetfsgidRetGid(-1); gid != u.GID {
		return fmt.Errorf("take group %d: %w", u.GID, unix.EPERM)
	}
	return nil
}
