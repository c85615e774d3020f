package resource

import "strings"

// ParentRole returns the parent of a role, or "" for a top-level role.
func ParentRole(role string) string { return role[:max(0, strings.LastIndexByte(role, '/'))] }

// RolesWithout returns a new slice of the roles that are not in others. It uses a map because pairwise comparison can
// be slow: a framework may have a thousand roles with kilobyte-long names that differ only at the end.
func RolesWithout(roles, others []string) []string {
	in := make(map[string]bool, len(others))
	for _, s := range others {
		in[s] = true
	}
	var out []string
	for _, s := range roles {
		if !in[s] {
			out = append(out, s)
		}
	}
	return out
}
