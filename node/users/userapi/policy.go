package userapi

import (
	"context"
	"fmt"
	"strings"

	"muster/offers/acl"
)

// Label marks the nodes that enforce the roles of users.
const Label = "users"

// policy implements users.Policy.
type policy struct{ Config }

func (p policy) InFile(name string) bool { return p.Callers.Credentials.Has(name) }

// CheckFirst returns an error if adding the first user would leave nodes unprotected or lock out frameworks.
func (p policy) CheckFirst(ctx context.Context, force bool) error {
	var old, frameworks []string
	for _, d := range p.Mesh.Directory().Nodes() {
		if d.Alive && d.Labels[Label] == "" {
			old = append(old, d.Name)
		}
	}
	if len(old) > 0 {
		return fmt.Errorf("upgrade these nodes first, because they would ignore the users: %s", abbreviate(old))
	}
	if force || p.Callers.Enabled() {
		return nil
	}
	v, err := p.Views.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("list the frameworks that would be locked out: %w", err)
	}
	for _, f := range v.Frameworks() {
		if info := f.GetFrameworkInfo(); info.GetPrincipal() != acl.BuiltInPrincipal {
			frameworks = append(frameworks, fmt.Sprintf("%.60q", info.GetName()))
		}
	}
	if len(frameworks) > 0 {
		return fmt.Errorf("the first user makes all nodes require credentials, which would lock out these frameworks: "+
			"%s; stop them first, or use --force and then give them tokens", abbreviate(frameworks))
	}
	return nil
}

// abbreviate joins the first few names of a list.
func abbreviate(names []string) string {
	const shown = 10
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}
