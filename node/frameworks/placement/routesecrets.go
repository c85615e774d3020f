package placement

import (
	"fmt"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
	"muster/offers/tenant"
)

// routeSecret is a route's reference to a secret. Unlike other references, it names no version and reaches no task.
type routeSecret struct {
	catalog.RouteUse
	index  int    // of the route in the field expose
	source string // as in the definition
}

func (r routeSecret) path() string { return fmt.Sprintf("/expose(%d)/%s", r.index, r.Field) }
func (r routeSecret) name() string { return itemName(definition.Secret{Source: r.source}) }

// routeSecretsOf returns the references of a definition, which may be nil.
func routeSecretsOf(a *definition.App) (all []routeSecret) {
	if a == nil {
		return nil
	}
	for i, e := range a.Expose {
		if e.CertificateSecret != "" {
			use := catalog.RouteUse{Field: catalog.CertificateField, Host: e.Host}
			all = append(all, routeSecret{use, i, e.CertificateSecret})
		}
		if e.PasswordSecret != "" {
			use := catalog.RouteUse{Field: catalog.PasswordField, Host: e.Host}
			all = append(all, routeSecret{use, i, e.PasswordSecret})
		}
	}
	return all
}

// CheckRouteSecrets returns an error unless the secrets that a service's routes name exist, admit the service, and have
// usable values. The error is a definition.Errors.
//
// It does not read a value that an accepted definition uses in the same way, unless that value is assumed to change. An
// expired certificate or a locked store therefore blocks no update and no rollback. The accepted definitions may be
// nil.
func (p Policy) CheckRouteSecrets(a *definition.App, c catalog.Consumer, accepted ...*definition.App) error {
	var checked []routeSecret
	for _, earlier := range accepted {
		checked = append(checked, routeSecretsOf(earlier)...)
	}

	var errs []error
	for _, r := range routeSecretsOf(a) {
		version, isAssumed := p.assumedVersion(r.name())
		isChecked := slices.ContainsFunc(checked, func(o routeSecret) bool {
			return o.RouteUse == r.RouteUse && o.name() == r.name()
		})
		needsValue := version != 0 || (!isAssumed && !isChecked)

		_, _, err := p.findItem(catalog.Secret, r.source, c)
		if err == nil && needsValue {
			err = p.CheckRouteValue(r.name(), version, r.RouteUse)
		}
		if err != nil {
			errs = append(errs, invalid(r.path(), "%v", err))
		}
	}
	return definition.Join(errs...)
}

// assumedVersion reports whether WithNextVersion has changed a secret. The version is the stored one that has the new
// value, or 0 if the value is unknown.
func (p Policy) assumedVersion(name string) (version int, isAssumed bool) {
	for c, ok := p.Cluster.(assumedSecret); ok; c, ok = c.Cluster.(assumedSecret) {
		if c.item.Kind == catalog.Secret && c.item.Name == name {
			return c.valueOf, true
		}
	}
	return 0, false
}

// AddRouteUses adds the uses of secrets by a service's routes to its result of SecretUses. A rollback may restore the
// earlier definitions, which may be nil. They keep a secret from being removed, but do not restrict its value.
func (p Policy) AddRouteUses(
	uses []catalog.Use, c catalog.Consumer, change *catalog.Item, a *definition.App, earlier ...*definition.App,
) []catalog.Use {
	confined := func(group string) bool { return p.CheckTasksConfined(group, c.Service, a) == nil }
	for i, def := range append([]*definition.App{a}, earlier...) {
		for _, r := range routeSecretsOf(def) {
			at := slices.IndexFunc(uses, func(u catalog.Use) bool {
				return u.Kind == catalog.Secret && u.Name == r.name()
			})
			if at < 0 {
				at = len(uses)
				uses = append(uses, catalog.Use{Consumer: c, Kind: catalog.Secret, Name: r.name(), Confined: confined})
			}
			if i > 0 {
				continue
			}

			u := &uses[at]
			u.Routes = append(u.Routes, r.RouteUse)
			if change == nil || change.Kind != catalog.Secret || change.Name != u.Name {
				continue
			}
			if err := change.CheckScope(c); err != nil {
				u.Broken = err.Error()
			}
		}
	}
	return uses
}

// reviewRouteSecrets denies the secrets of other groups. CheckRouteSecrets checks the scopes.
func reviewRouteSecrets(r *tenant.Review, a *definition.App) {
	for _, s := range routeSecretsOf(a) {
		r.CheckItem("expose."+string(s.Field), s.source, true) // a route never reads a node's secret_dir
	}
}

// expandRouteSecrets is like expandSources, for the routes of a definition.
func (d GroupDefaults) expandRouteSecrets(a *definition.App) []definition.Expose {
	previous := routeSecretsOf(d.Previous)
	expand := func(source string) string {
		if source == "" || slices.ContainsFunc(previous, func(r routeSecret) bool { return r.source == source }) {
			return source
		}
		return d.Home.Absolute(source)
	}

	routes := slices.Clone(a.Expose)
	for i, e := range routes {
		routes[i].CertificateSecret = expand(e.CertificateSecret)
		routes[i].PasswordSecret = expand(e.PasswordSecret)
	}
	return routes
}
