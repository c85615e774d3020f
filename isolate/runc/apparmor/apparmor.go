package apparmor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"time"
)

// Profile is the name of the containers' profile.
const Profile = "muster-container"

// abiFile has the features of the policy ABI 3.0. AppArmor installs it since that version.
const abiFile = "/etc/apparmor.d/abi/3.0"

// source returns the text of the profile, with an ABI if the host has that file.
//
// The kernel mediates the kinds of access that the ABI knows, and rules allows all of them. Without an ABI, the parser
// uses the features that the distribution pins, which may include newer kinds such as user namespaces. Parsers before
// 3.0 know none of those. AppArmor: parser/parser_yacc.y.
func source(abiFile string) string {
	if _, err := os.Stat(abiFile); err != nil {
		return rules
	}
	return `abi "` + abiFile + `",` + "\n" + rules
}

// rules is the profile itself. The rule "file" makes programs inherit it.
const rules = "profile " + Profile + ` flags=(attach_disconnected,mediate_deleted) {
  capability,
  change_profile,
  dbus,
  file,
  mount,
  network,
  pivot_root,
  ptrace,
  remount,
  signal,
  umount,
  unix,
}
`

const (
	parser      = "apparmor_parser"
	loadTimeout = time.Minute
	// retryInterval is how long Ensure repeats the result of a failed attempt.
	retryInterval = time.Minute
)

// Needed reports whether the kernel enforces AppArmor, and containers would be unconfined without the profile. If this
// process is confined, containers inherit its profile.
func Needed() bool {
	enabled, err := os.ReadFile("/sys/module/apparmor/parameters/enabled")
	if err != nil || !bytes.HasPrefix(enabled, []byte("Y")) {
		return false
	}
	label, err := os.ReadFile(labelFile())
	text := strings.TrimSpace(string(label))
	return err == nil && (text == "unconfined" || strings.HasSuffix(text, " (unconfined)"))
}

// labelFile returns the file that has the AppArmor label of the calling thread.
func labelFile() string {
	const own = "/proc/thread-self/attr/apparmor/current"
	if _, err := os.Stat(own); errors.Is(err, fs.ErrNotExist) {
		return "/proc/thread-self/attr/current"
	}
	return own
}

// HostHasProfiles reports whether the kernel has any profile. It fails if securityfs is not mounted.
func HostHasProfiles() (bool, error) {
	list, err := os.Open("/sys/kernel/security/apparmor/profiles")
	if err != nil {
		return false, err
	}
	defer list.Close()
	_, err = list.Read(make([]byte, 1))
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	return err == nil, err
}

// IsLoaded reports whether a process can enter the profile. Unlike reading the list of profiles, this takes constant
// time. Linux: security/apparmor/lsm.c, apparmor_setprocattr.
func IsLoaded() bool {
	runtime.LockOSThread() // a thread can write only to its own file
	defer runtime.UnlockOSThread()
	return os.WriteFile(labelFile(), []byte("permprofile "+Profile), 0) == nil
}

// Loader loads the profile into the kernel. It writes no file, so each daemon must load it again. The zero value is
// ready to use, and safe for concurrent use.
type Loader struct {
	mu       sync.Mutex // serializes the runs of the parser
	err      error      // of the last attempt
	failedAt time.Time
	replaced bool // a load has succeeded, so the kernel does not have another daemon's version
}

// Load loads the profile, or replaces an older version without disturbing the processes that use it.
func (l *Loader) Load() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.load()
}

// IsCurrent reports whether the kernel has this daemon's version of the profile.
func (l *Loader) IsCurrent() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.replaced && IsLoaded()
}

// Ensure loads the profile if it is missing, as it is after aa-remove-unknown or aa-teardown.
func (l *Loader) Ensure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil && time.Since(l.failedAt) < retryInterval {
		return l.err
	}
	if IsLoaded() {
		return nil
	}
	return l.load()
}

func (l *Loader) load() error {
	err := runParser()
	l.replaced = l.replaced || err == nil
	l.err = nil
	if err != nil && !IsLoaded() { // an earlier daemon's version is better than none
		l.err = err
		l.failedAt = time.Now()
	}
	return err
}

func runParser() error {
	path, err := exec.LookPath(parser)
	if err != nil {
		path, err = exec.LookPath("/sbin/" + parser)
	}
	if err != nil {
		return errors.New(parser + " is not installed")
	}
	ctx, cancel := context.WithTimeout(context.Background(), loadTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, "--replace", "--skip-cache")
	cmd.Stdin = strings.NewReader(source(abiFile))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", parser, err, strings.Join(strings.Fields(string(out)), " "))
	}
	return nil
}
