package files

import (
	"net/http"
	"path"
	"regexp"

	"golang.org/x/sys/unix"

	"muster/node/api"
	"muster/offers/acl"
)

// authorize returns a 403 error unless the ACLs allow the caller to access t.
func (f *Files) authorize(t target) error {
	if f.rules == nil {
		return nil
	}
	do, objects := acl.AccessLogs, []string(nil)
	if !t.log {
		if err := f.authorizeUser(t); err != nil {
			return err
		}
		do = acl.AccessSandboxes
		if user := f.sandboxes.SandboxUser(t.framework, t.executor); user != "" {
			objects = append(objects, user)
		}
	}
	if err := f.rules.Authorize(f.principal, do, objects...); err != nil {
		return api.Errorf(http.StatusForbidden, "%v", err)
	}
	return nil
}

// logPath matches the paths in a sandbox that a viewer may open: the logs, and the directories that lead to them. Other
// files may hold secrets.
var logPath = regexp.MustCompile(`^(\.|tasks(/[^/]+)?|(tasks/[^/]+/)?std(out|err)(\.[^/]*)?)$`)

// authorizeUser applies the limits of a user's role and group to a path in a sandbox.
func (f *Files) authorizeUser(t target) error {
	g, _ := f.rules.Grant(f.principal)
	if g.Group != "" && !g.CoversTask(f.sandboxes.SandboxFramework(t.framework, t.executor), t.executor) {
		return api.Errorf(http.StatusForbidden, "The sandbox is not that of a task in group %s", g.Group)
	}
	if logPath.MatchString(t.inside) {
		return nil
	}
	if g.Role == acl.Viewer {
		return api.Errorf(http.StatusForbidden, "Viewers may read only stdout and stderr in a sandbox")
	}
	if g.Group != "" {
		return f.entry.Authorize(f.request, g.Group, t.framework, t.executor)
	}
	return nil
}

// restriction returns the open flags that keep a viewer, or a user in a group, from reading another file under a name
// that matches logPath. A log must not be a link. The other paths must be directories, but may be symlinks, as the
// agent's tasks/ID are.
func (f *Files) restriction(t target) uint64 {
	switch g, _ := f.rules.Grant(f.principal); {
	case g.Role != acl.Viewer && (g.Group == "" || !logPath.MatchString(t.inside)):
		return 0
	case t.inside == "." || t.inside == "tasks" || path.Dir(t.inside) == "tasks":
		return unix.O_DIRECTORY
	}
	return unix.O_NOFOLLOW
}
