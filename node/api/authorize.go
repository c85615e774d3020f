package api

import (
	"cmp"
	"net/http"
	"slices"

	"muster/node/leader"
	"muster/offers/acl"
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
	return Visibility{c.ACLs, leader.Principal(r)}
}

var _ view.Reader = Visibility{}

// Allows reports whether the caller may perform an action on an object.
func (s Visibility) Allows(do acl.Action, object string) bool {
	return s.rules.Allows(s.who, do, object)
}

func (s Visibility) Framework(f *mesos.FrameworkInfo) bool {
	if g, _ := s.rules.Grant(s.who); g.Group != "" {
		return f.GetPrincipal() == acl.Services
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

// All reports whether the caller may view everything.
func (s Visibility) All() bool {
	return !slices.ContainsFunc([]acl.Action{acl.ViewFlags, acl.ViewFrameworks, acl.ViewTasks, acl.ViewExecutors}, func(do acl.Action) bool {
		return !s.rules.Unlimited(s.who, do)
	})
}

// Of returns v filtered to the objects that the caller may view.
func (s Visibility) Of(v *view.View) *view.View {
	if s.All() {
		return v
	}
	return v.SeenBy(s)
}

// VisibleTo returns v filtered to the objects that a principal may view. It returns v itself if nothing is hidden.
func VisibleTo(rules *acl.Rules, principal string, v *view.View) *view.View {
	return Visibility{rules, principal}.Of(v)
}

// VisibleFlags returns the daemon's settings, or nil if the caller may not view them.
func (c Config) VisibleFlags(r *http.Request) map[string]string {
	if !c.Visibility(r).Allows(acl.ViewFlags, "") {
		return nil
	}
	return c.Flags
}

// May returns a 403 error unless the ACLs allow the caller to perform the action on the given objects. If no objects
// are given, the caller needs permission for all objects.
func (c Config) May(r *http.Request, do acl.Action, objects ...string) error {
	if err := c.ACLs.Authorize(leader.Principal(r), do, objects...); err != nil {
		return Refuse(http.StatusForbidden, "%v", err)
	}
	return nil
}

// Authorized wraps h so that it requires the get_endpoints ACL for path.
func (c Config) Authorized(path string, h Handler) Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if err := c.May(r, acl.GetEndpoints, path); err != nil {
			return err
		}
		return h(w, r)
	}
}
