package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"golang.org/x/sys/unix"
)

// Linux: include/uapi/linux/ext4.h.
const (
	ext4Shutdown   = 0x8004587d // EXT4_IOC_SHUTDOWN
	ext4NoLogFlush = 2          // EXT4_GOING_FLAGS_NOLOGFLUSH
)

// formatDisk creates a sparse image without reserved blocks, so that it can be full for root too.
func formatDisk(image string) error {
	out, err := exec.Command("mkfs.ext4", "-q", "-m0", "-Elazy_journal_init", image, "4G").CombinedOutput()
	if err != nil {
		return fmt.Errorf("format %s: %w: %s", image, err, out)
	}
	return nil
}

// openDisk opens a directory, and verifies that it is on the given image and not on a real disk.
func openDisk(dir, image string) (*os.File, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	var st unix.Stat_t
	statErr := unix.Fstat(int(f.Fd()), &st)
	device := fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev))
	backing, err := os.ReadFile(device + "/loop/backing_file")
	if strings.TrimSpace(string(backing)) != image {
		return nil, errors.Join(fmt.Errorf("%s is not on the image %s", dir, image), statErr, err, f.Close())
	}
	return f, nil
}

// shutDownDisk stops a file system without writing its dirty pages or its journal.
func shutDownDisk(dir, image string) error {
	disk, err := openDisk(dir, image)
	if err != nil {
		return err
	}
	defer disk.Close()
	return os.NewSyscallError("shut down ext4", unix.IoctlSetPointerInt(int(disk.Fd()), ext4Shutdown, ext4NoLogFlush))
}

// fillDisk allocates all free blocks until free is called. The image stays sparse.
func fillDisk(dir, image string) (free func() error, err error) {
	disk, err := openDisk(dir, image)
	if err != nil {
		return nil, err
	}
	defer disk.Close()
	fd, err := unix.Openat(int(disk.Fd()), ".", unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, fmt.Errorf("fill %s: %w", image, err)
	}
	if err := unix.Fallocate(fd, 0, 0, 8<<30); !errors.Is(err, unix.ENOSPC) { // ext4 keeps a partial allocation
		return nil, errors.Join(fmt.Errorf("fill %s: got %v, expected ENOSPC", image, err), unix.Close(fd))
	}
	return func() error { return unix.Close(fd) }, nil
}
