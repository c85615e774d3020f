package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

var verbs = map[string]func(args []string) error{
	"args":    func([]string) error { return printLine(strings.Join(os.Args, " ")) },
	"cwd":     func([]string) error { return printResult(os.Getwd()) },
	"id":      id,
	"pid":     func([]string) error { return printLine(fmt.Sprint(os.Getpid())) },
	"env":     func(args []string) error { return printLine(args[0] + "=" + os.Getenv(args[0])) },
	"cat":     cat,
	"ls":      list,
	"write":   func(args []string) error { return os.WriteFile(args[0], []byte(args[1]+"\n"), 0o644) },
	"append":  appendTo,
	"mode":    mode,
	"xattr":   xattr,
	"uncount": uncount,
	"sleep":   func([]string) error { time.Sleep(time.Hour); return nil },
	"exit":    func([]string) error { os.Exit(7); return nil },
	"attempt": attempt,
	"against": against,
}

func main() {
	words := os.Args[1:]
	for len(words) > 0 {
		n := 0
		for n < len(words) && words[n] != "--" {
			n++
		}
		do := verbs[words[0]]
		if do == nil {
			do = func([]string) error { return printLine(strings.Join(os.Args, " ")) }
		}
		if err := do(words[1:n]); err != nil {
			fmt.Println(words[0]+":", err)
		}
		words = words[min(n+1, len(words)):]
	}
}

func printLine(text string) error { fmt.Println(text); return nil }

func printResult(text string, err error) error {
	if err != nil {
		return err
	}
	return printLine(text)
}

func id([]string) error {
	groups, err := os.Getgroups()
	return printResult(fmt.Sprintf("uid=%d gid=%d groups=%v", os.Getuid(), os.Getgid(), groups), err)
}

func cat(args []string) error {
	body, err := os.ReadFile(args[0])
	return printResult(strings.TrimSuffix(string(body), "\n"), err)
}

func list(args []string) error {
	entries, err := os.ReadDir(args[0])
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return printResult(strings.Join(names, " "), err)
}

// appendTo appends a line to a file that other containers may share.
func appendTo(args []string) error {
	f, err := os.OpenFile(args[0], os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = fmt.Fprintln(f, args[1])
	return err
}

func mode(args []string) error {
	info, err := os.Lstat(args[0])
	if err != nil {
		return err
	}
	s := info.Sys().(*syscall.Stat_t) // these containers run only on Linux
	return printLine(fmt.Sprintf("%v %d:%d links=%d", info.Mode(), s.Uid, s.Gid, s.Nlink))
}

// uncount tries both ioctls that would remove a directory from its quota project.
func uncount(args []string) error {
	const setAttributes = 0x401c5820 // FS_IOC_FSSETXATTR
	d, err := os.Open(args[0])
	if err != nil {
		return err
	}
	defer d.Close()
	for _, request := range []uintptr{unix.FS_IOC_SETFLAGS, setAttributes} {
		var none [7]uint32 // no flags, and project 0
		err = errors.Join(err, call(unix.SYS_IOCTL, d.Fd(), request, uintptr(unsafe.Pointer(&none))))
	}
	return err
}

func xattr(args []string) error {
	var value [256]byte
	n, err := syscall.Getxattr(args[0], args[1], value[:])
	return printResult(fmt.Sprintf("%x", value[:max(n, 0)]), err)
}
