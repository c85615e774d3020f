package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"muster/node/feature"
	"muster/offers/acl"
	"muster/offers/acl/mask"
	"muster/offers/mesos"
	"muster/offers/view"
)

// Visibility decides which frameworks, tasks and executors a caller may view. The decision is based on the Unix user
// that each of them runs as, or on the caller's group.
// Mesos: src/authorizer/local/authorizer.cpp, LocalAuthorizerObjectApprover.
type Visibility struct {
	rules *acl.Rules
	who   string
}

// Visibility returns the viewing permissions of the request's principal.
func (c Config) Visibility(r *http.Request) Visibility {
	return Visibility{c.ACLs, feature.Principal(r)}
}

var _ view.Visibility = Visibility{}

// Allows reports whether the caller may perform an action on an object.
func (s Visibility) Allows(do acl.Action, object string) bool {
	return s.rules.Allows(s.who, do, object)
}

func (s Visibility) Framework(f *mesos.FrameworkInfo) bool {
	if g, _ := s.rules.Grant(s.who); g.Group != "" {
		return f.GetPrincipal() == acl.BuiltInPrincipal || g.CoversFramework(f)
	}
	return s.Allows(acl.ViewFrameworks, f.GetUser())
}

func (s Visibility) Task(f *mesos.FrameworkInfo, t *mesos.Task) bool {
	if g, _ := s.rules.Grant(s.who); g.Group != "" {
		return g.CoversTask(f, t.GetTaskId().GetValue())
	}
	return s.Allows(acl.ViewTasks, cmp.Or(t.GetUser(), f.GetUser()))
}

func (s Visibility) Executor(f *mesos.FrameworkInfo, e *mesos.ExecutorInfo) bool {
	if g, _ := s.rules.Grant(s.who); g.Group != "" {
		return g.CoversTask(f, e.GetExecutorId().GetValue())
	}
	return s.Allows(acl.ViewExecutors, ExecutorUser(f, e))
}

// ExecutorUser returns the user that an executor runs as.
func ExecutorUser(f *mesos.FrameworkInfo, e *mesos.ExecutorInfo) string {
	return cmp.Or(e.GetCommand().GetUser(), f.GetUser())
}

// Unrestricted reports whether the caller may view all objects.
func (s Visibility) Unrestricted() bool {
	return !slices.ContainsFunc([]acl.Action{acl.ViewFlags, acl.ViewFrameworks, acl.ViewTasks, acl.ViewExecutors}, func(do acl.Action) bool {
		return !s.rules.AllowsAll(s.who, do)
	})
}

// Masked reports whether the caller gets masked tasks and executors. That is independent of Unrestricted.
func (s Visibility) Masked() bool { return mask.Applies(s.rules, s.who) }

// Filter returns v filtered to the objects that the caller may view, and masked if necessary.
func (s Visibility) Filter(v *view.View) *view.View {
	if !s.Unrestricted() {
		v = v.Filter(s)
	}
	if s.LimitedToGroup() {
		v = v.HideReservations(s.HidesReservation)
	}
	if s.Masked() {
		v = v.Masked()
	}
	return v
}

// LimitedToGroup reports whether the caller is a user who is limited to a group.
func (s Visibility) LimitedToGroup() bool {
	g, _ := s.rules.Grant(s.who)
	return g.Group != ""
}

// HidesReservation reports whether a resource is reserved for anything outside the caller's group.
func (s Visibility) HidesReservation(r *mesos.Resource) bool {
	g, _ := s.rules.Grant(s.who)
	inGroup := func(l *mesos.Label) bool {
		return l.GetKey() == "marathon_task_id" && g.Covers("/"+strings.ReplaceAll(l.GetValue(), "_", "/"))
	}
	last := r.LastReservation()
	return g.Group != "" && last != nil && !slices.ContainsFunc(last.GetLabels().GetLabels(), inGroup)
}

// VisibleTo returns v filtered to the objects that a principal may view. It returns v itself if nothing is hidden.
func VisibleTo(rules *acl.Rules, principal string, v *view.View) *view.View {
	return Visibility{rules, principal}.Filter(v)
}

// VisibleFlags returns the daemon's settings, or nil if the caller may not view them.
func (c Config) VisibleFlags(r *http.Request) map[string]string {
	if !c.Visibility(r).Allows(acl.ViewFlags, "") {
		return nil
	}
	return c.Flags
}

// Authorize returns a 403 error unless the ACLs allow the caller to perform the action on the given objects. If no
// objects are given, the caller needs permission for all objects.
func (c Config) Authorize(r *http.Request, do acl.Action, objects ...string) error {
	if err := c.ACLs.Authorize(feature.Principal(r), do, objects...); err != nil {
		return Errorf(http.StatusForbidden, "%v", err)
	}
	return nil
}

// AuthorizeMetrics returns a 403 error if the caller is limited to a group, because metrics describe all groups.
func (c Config) AuthorizeMetrics(r *http.Request) error {
	if g, _ := c.ACLs.Grant(feature.Principal(r)); g.Group != "" {
		return Errorf(http.StatusForbidden, "You are limited to group %s, so you may not read metrics", g.Group)
	}
	return nil
}

// RequireEndpointACL wraps h so that it requires the get_endpoints ACL for path.
func (c Config) RequireEndpointACL(path string, h Handler) Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if err := c.Authorize(r, acl.GetEndpoints, path); err != nil {
			return err
		}
		return h(w, r)
	}
}

// GroupEntry returns an error unless a user in a group may enter the containers and the sandbox of an executor.
type GroupEntry func(ctx context.Context, group, framework, executor string) error

// Authorize returns a 403 error if e is nil or denies the entry.
func (e GroupEntry) Authorize(r *http.Request, group, framework, executor string) error {
	if e == nil {
		return Errorf(http.StatusForbidden, "This API is closed to users that are limited to a group")
	}
	return e(r.Context(), group, framework, executor)
}
