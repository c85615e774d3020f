package fsuser

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moby/sys/user"
)

// Lookup resolves "user" or "user:group", by name or number, in the host's user database. "" means root, as in
// isolate.Spec.
func Lookup(spec string) (User, error) { return machine.lookup(spec) }

// Exists reports whether the host has a user with this name. It does not accept numeric user IDs.
func Exists(name string) bool { return machine.known(name) }

var machine = &accounts{etc: "/etc", getent: "getent"}

const (
	getentTimeout = 5 * time.Second
	// getentTTL is how long a getent result is cached. Starting one task takes several lookups.
	getentTTL = 10 * time.Second
)

// accounts looks up users and groups. muster is statically linked and cannot load NSS modules. It therefore reads
// /etc/passwd and /etc/group itself, and runs getent(1) for the other sources in nsswitch.conf, such as LDAP.
type accounts struct {
	etc, getent string

	mu      sync.Mutex
	cache   map[[2]string]func() (string, error) // getent results by database and key
	expires time.Time                            // when the whole cache expires

	last atomic.Pointer[resolution] // the most recent successful result of resolve
}

// resolution is the result of looking up a user in the given contents of the databases.
type resolution struct {
	spec, passwd, groups string

	user User
	name string // of the user's entry in passwd; "" if there is none
}

func (a *accounts) known(name string) bool {
	passwd, _ := a.entries("passwd", name) // treat a failing source as having no users; Lookup reports the failure
	if r := a.last.Load(); r != nil && r.name != "" && r.name == name && r.passwd == passwd {
		return true
	}
	_, found := findUser(passwd, func(u user.User) bool { return u.Name == name })
	return found
}

func (a *accounts) lookup(spec string) (User, error) {
	name, group, _ := strings.Cut(spec, ":")
	passwd, passwdErr := a.entries("passwd", name)
	groups, groupErr := a.entries("group", group)
	r, err := a.resolve(spec, passwd, groups)
	if err != nil {
		return User{}, fmt.Errorf("user %q: %w", spec, errors.Join(err, passwdErr, groupErr))
	}
	u := r.user
	u.Groups = slices.Clone(u.Groups)
	if r.name != "" && group == "" && u.UID != 0 {
		u.Groups = a.addGroups(u.Groups, r.name)
	}
	return u, nil
}

// resolve finds a user in the given contents of the databases. Parsing them costs much more than reading them, and each
// task needs several lookups of one user, so resolve reuses its last result while all arguments are the same.
func (a *accounts) resolve(spec, passwd, groups string) (*resolution, error) {
	if r := a.last.Load(); r != nil && r.spec == spec && r.passwd == passwd && r.groups == groups {
		return r, nil
	}

	found, err := user.GetExecUser(spec, &user.ExecUser{}, strings.NewReader(passwd), strings.NewReader(groups))
	if err != nil {
		return nil, err
	}
	name, _, _ := strings.Cut(spec, ":")
	entry, _ := findUser(passwd, func(e user.User) bool { return e.Name == name || strconv.Itoa(e.Uid) == name })

	r := &resolution{
		spec: spec, passwd: passwd, groups: groups,
		user: User{UID: found.Uid, GID: found.Gid, Groups: found.Sgids},
		name: entry.Name,
	}
	a.last.Store(r)
	return r, nil
}

func findUser(passwd string, matches func(user.User) bool) (user.User, bool) {
	found, err := user.ParsePasswdFilter(strings.NewReader(passwd), matches)
	if err != nil || len(found) == 0 {
		return user.User{}, false
	}
	return found[0], true
}

// addGroups adds the user's groups from NSS sources other than the local files. If those sources are unreachable, the
// user keeps only the local groups, as on a normal login.
func (a *accounts) addGroups(groups []int, name string) []int {
	if !a.hasOtherSources("group") && !a.hasOtherSources("initgroups") {
		return groups
	}
	line, _ := a.query("initgroups", name)
	for field := range strings.FieldsSeq(strings.TrimPrefix(line, name)) {
		if gid, err := strconv.Atoi(field); err == nil && !slices.Contains(groups, gid) {
			groups = append(groups, gid)
		}
	}
	return groups
}

// entries returns the content of /etc/passwd or /etc/group. If the file has no entry for key, the entry from other NSS
// sources is appended. The returned text is usable even if the error is not nil.
func (a *accounts) entries(database, key string) (string, error) {
	file, err := os.ReadFile(a.etc + "/" + database)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	text := string(file)
	if key == "" || hasEntry(text, key) || !a.hasOtherSources(database) {
		return text, nil
	}
	entry, err := a.query(database, key)
	return text + "\n" + entry, err
}

// hasEntry reports whether the content of a passwd or group file has an entry whose name or numeric ID equals key.
func hasEntry(text, key string) bool {
	for line := range strings.Lines(text) {
		if f := strings.Split(strings.TrimSpace(line), ":"); len(f) > 2 && (f[0] == key || f[2] == key) {
			return true
		}
	}
	return false
}

// hasOtherSources reports whether nsswitch.conf lists any source besides the local file for a database.
func (a *accounts) hasOtherSources(database string) bool {
	text, err := os.ReadFile(a.etc + "/nsswitch.conf")
	if err != nil {
		return false // without nsswitch.conf, the C library also uses only the files
	}
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		if name, sources, _ := strings.Cut(line, ":"); strings.TrimSpace(name) == database {
			return slices.ContainsFunc(strings.Fields(sources), func(s string) bool { return s != "files" })
		}
	}
	return false
}

// query runs getent and returns its output, or "" if there is no entry for key. Concurrent queries for the same key
// share one getent process.
func (a *accounts) query(database, key string) (string, error) {
	a.mu.Lock()
	if now := time.Now(); now.After(a.expires) {
		a.cache, a.expires = map[[2]string]func() (string, error){}, now.Add(getentTTL)
	}
	result := a.cache[[2]string{database, key}]
	if result == nil {
		result = sync.OnceValues(func() (string, error) { return a.runGetent(database, key) })
		a.cache[[2]string{database, key}] = result
	}
	a.mu.Unlock()
	return result()
}

func (a *accounts) runGetent(database, key string) (string, error) {
	if strings.HasPrefix(key, "-") {
		return "", nil // getent would parse the key as an option
	}
	ctx, cancel := context.WithTimeout(context.Background(), getentTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, a.getent, database, key)
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	const notFound = 2 // getent's exit status
	if exit := (*exec.ExitError)(nil); err == nil || errors.As(err, &exit) && exit.ExitCode() == notFound {
		return string(out), nil
	}
	return "", fmt.Errorf("getent %s: %w", database, errors.Join(err, ctx.Err()))
}
