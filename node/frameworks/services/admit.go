package services

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/node/frameworks/app"
)

// admit returns why a change must be rejected, or nil. Deploy and Plan both call it. c holds the requested services
// with their versions and service ports; an unchanged one is the current definition itself. The groups are as they
// will be after the change. admit must not modify the Scheduler.
func (s *Scheduler) admit(c Change) error {
	if err := s.checkServiceCycles(c); err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(c)) {
		if err := checkResident(s.App(id), c[id]); err != nil {
			return err
		}
	}
	return nil
}

// invalid returns a validation error for one field.
func invalid(path, format string, args ...any) error {
	return app.Errors{{Path: path, Errors: []string{fmt.Sprintf(format, args...)}}}
}

// withGroupRole returns a definition with the role that its top-level group enforces. A service that is older than
// the enforcement may keep its role. Marathon: util/RoleSettings.scala.
func (s *Scheduler) withGroupRole(next *app.App) (*app.App, error) {
	top, _, nested := strings.Cut(strings.TrimPrefix(next.ID, "/"), "/")
	if !nested || !s.groups["/"+top].EnforceRole || next.Role == top {
		return next, nil
	}
	if before := s.App(next.ID); before != nil && before.Role == next.Role {
		return next, nil
	}
	if isDefault := next.Role == "*" || next.Resident() && next.Role == "services"; !isDefault {
		return nil, invalid("/role", "%s must have the role %q, which its group enforces, not %q", next.ID, top, next.Role)
	}
	out := *next
	out.Role = top
	return &out, nil
}
