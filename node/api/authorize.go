package api

import (
	"cmp"
	"net/http"
	"slices"

	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/view"
)

// Sight is what a caller may see of what frameworks run, by the users that it runs as.
// Mesos: src/authorizer/local/authorizer.cpp, LocalAuthorizerObjectApprover.
type Sight struct {
	rules *acl.Rules
	who   string
}

// Sight is that of who makes a request.
func (c Config) Sight(r *http.Request) Sight { return Sight{c.ACLs, Principal(r)} }

var _ view.Reader = Sight{}

// Allows reports whether the caller may do something to an object.
func (s Sight) Allows(do acl.Action, object string) bool { return s.rules.Allows(s.who, do, object) }

func (s Sight) Framework(f *mesos.FrameworkInfo) bool {
	return s.Allows(acl.ViewFrameworks, f.GetUser())
}

func (s Sight) Task(f *mesos.FrameworkInfo, t *mesos.Task) bool {
	return s.Allows(acl.ViewTasks, cmp.Or(t.GetUser(), f.GetUser()))
}

func (s Sight) Executor(f *mesos.FrameworkInfo, e *mesos.ExecutorInfo) bool {
	return s.Allows(acl.ViewExecutors, ExecutorUser(f, e))
}

// ExecutorUser is who an executor runs as.
func ExecutorUser(f *mesos.FrameworkInfo, e *mesos.ExecutorInfo) string {
	return cmp.Or(e.GetCommand().GetUser(), f.GetUser())
}

// All reports whether nothing is hidden.
func (s Sight) All() bool {
	return !slices.ContainsFunc([]acl.Action{acl.ViewFlags, acl.ViewFrameworks, acl.ViewTasks, acl.ViewExecutors}, func(do acl.Action) bool {
		return !s.rules.Unlimited(s.who, do)
	})
}

// Of is a view of the cluster as far as the caller may see it.
func (s Sight) Of(v *view.View) *view.View {
	if s.All() {
		return v
	}
	return v.SeenBy(s)
}

// Seen is a view of the cluster as far as a principal may see it: v itself, if that is all.
func Seen(rules *acl.Rules, principal string, v *view.View) *view.View {
	return Sight{rules, principal}.Of(v)
}

// VisibleFlags are the daemon's settings, if the caller may see them.
func (c Config) VisibleFlags(r *http.Request) map[string]string {
	if !c.Sight(r).Allows(acl.ViewFlags, "") {
		return nil
	}
	return c.Flags
}

// May refuses what the ACLs do not allow the caller. Without objects it is about all there are.
func (c Config) May(r *http.Request, do acl.Action, objects ...string) error {
	if err := c.ACLs.Authorize(Principal(r), do, objects...); err != nil {
		return Refuse(http.StatusForbidden, "%v", err)
	}
	return nil
}

// Authorized serves a path that get_endpoints is about.
func (c Config) Authorized(path string, h Handler) Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if err := c.May(r, acl.GetEndpoints, path); err != nil {
			return err
		}
		return h(w, r)
	}
}
