package userapi

import (
	"context"
	"fmt"
	"strings"

	"muster/offers/acl"
)

// Label is published by every node. A leader of 0.7.0 adds no first user while a node lacks it.
const Label = "users"

// policy implements users.Policy.
type policy struct{ Config }

func (p policy) InFile(name string) bool { return p.Callers.Credentials.Has(name) }

// CheckFirst returns an error if adding the first user would lock out frameworks.
func (p policy) CheckFirst(ctx context.Context, force bool) error {
	if force || p.Callers.Enabled() {
		return nil
	}
	v, err := p.Views.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("list the frameworks that would be locked out: %w", err)
	}
	var frameworks []string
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
