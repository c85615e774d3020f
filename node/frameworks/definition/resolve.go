package definition

import (
	"path"
	"slices"
)

// ResolveContext holds the cluster state that Resolve needs to complete a definition.
type ResolveContext struct {
	// Previous is the definition that is being replaced, or nil.
	Previous *App
	// Exists reports whether a service or group will exist after the change. It may be nil.
	Exists func(id string) bool
	// DefaultNetwork is the network to use when a definition requests a container network without naming it.
	DefaultNetwork string
}

// unresolved records the defaults that the parser chose and that Resolve may replace.
type unresolved struct {
	role bool // true if the definition does not set a role
	// dependencies has one element per entry of App.Dependencies. The element is the entry resolved against the app
	// itself, or "" if the entry is absolute.
	dependencies []string
}

// completeDependencies resolves relative dependencies against the app's group, as Marathon does.
func (a *App) completeDependencies() {
	for i, d := range a.Dependencies {
		a.Dependencies[i] = Path(d, path.Dir(a.ID)+"/")
		if path.IsAbs(d) {
			continue
		}
		if a.unresolved.dependencies == nil {
			a.unresolved.dependencies = make([]string, len(a.Dependencies))
		}
		a.unresolved.dependencies[i] = Path(d, a.ID+"/")
	}
}

// Resolve fills in the defaults that depend on the cluster, and returns the resulting App or Errors. If there is
// nothing to resolve, it returns the receiver unchanged.
func (a *App) Resolve(c ResolveContext) (*App, error) {
	var v violations
	unnamed := slices.IndexFunc(a.Networks, func(n Network) bool { return n.Mode == ContainerNetwork && n.Name == "" })
	if unnamed < 0 && !a.unresolved.role && a.unresolved.dependencies == nil {
		return a, nil
	}
	next := *a
	next.unresolved = unresolved{}
	// Volumes are reserved for a role, so a service with volumes keeps its role unless the definition sets one
	// explicitly.
	if p := c.Previous; a.unresolved.role && p != nil && p.IsResident() && a.IsResident() {
		next.Role = p.Role
		next.validateRoles(&v)
	}
	next.Dependencies = a.resolveDependencies(c)
	if unnamed >= 0 {
		if c.DefaultNetwork == "" {
			v.add(item("/networks", unnamed)+"/name", "is required, because the cluster has no default network")
		}
		next.Networks = slices.Clone(a.Networks)
		next.Networks[unnamed].Name = c.DefaultNetwork
		next.validateNetworks(&v)
	}
	return &next, v.err()
}

// resolveDependencies chooses between the two meanings that the manual gives a relative dependency. Marathon resolves
// it against the app's group. Resolved against the app itself, "../db" names a sibling.
//
// The second rule applies only if the path that it yields exists. In addition, either the path from Marathon's rule must
// not exist, or the previous definition must have used the second rule.
func (a *App) resolveDependencies(c ResolveContext) []string {
	if c.Exists == nil {
		return a.Dependencies
	}
	out := slices.Clone(a.Dependencies)
	for i, other := range a.unresolved.dependencies {
		if other == "" || !c.Exists(other) {
			continue
		}
		p := c.Previous
		used := p != nil && slices.Contains(p.Dependencies, other) && !slices.Contains(p.Dependencies, out[i])
		if used || !c.Exists(out[i]) {
			out[i] = other
		}
	}
	return out
}
