package app

import (
	"fmt"

	"muster/offers/resource"
)

// validateRoles applies the master's rules for role names. The scheduler subscribes with the roles of all services,
// so the master would reject the whole subscription because of one invalid role.
func (a *App) validateRoles(e *Errors) {
	if err := resource.ValidateRole(a.Role); err != nil {
		e.add("/role", "%v", err)
	}
	path := "/acceptedResourceRoles"
	if a.Pod != nil {
		path = "/scheduling/placement" + path
	}
	for i, role := range a.AcceptedResourceRoles {
		if err := resource.ValidateRole(role); err != nil {
			e.add(fmt.Sprintf("%s(%d)", path, i), "%v", err)
		}
	}
}
