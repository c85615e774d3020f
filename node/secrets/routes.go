package secrets

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/node/secrets/catalog"
	"muster/node/secrets/routesecret"
	"muster/offers/registry"
)

// CheckForRoute returns an error unless a route can use a version of a secret now. Version 0 is the current version.
// The caller checks the scope.
func (s *Store) CheckForRoute(name string, version int, use catalog.RouteUse) error {
	content, err := s.Content(catalog.Secret, name, version)
	if err != nil {
		return err
	}
	if err := checkRouteValue(content[0].Data, use); err != nil {
		return fmt.Errorf("secret %s is unusable: %w", name, err)
	}
	return nil
}

// checkRouteValue checks only the form of a certificate if the use has no host.
func checkRouteValue(value []byte, use catalog.RouteUse) error {
	if use.Field == catalog.PasswordField {
		_, err := routesecret.ParsePasswords(value)
		return err
	}

	c, err := routesecret.ParseCertificate(value)
	if err != nil || use.Host == "" {
		return err
	}
	if err := c.CheckHost(use.Host); err != nil {
		return err
	}
	return c.CheckValidity(time.Now())
}

// checkRoutes rejects a request that would give a route an unusable value. next is the result of the request.
//
// A release may change a secret together with the routes that use it, so the service scheduler checks that combination
// instead. A staged value only needs the right form here, and an undo must be able to select any earlier version.
func (s *Store) checkRoutes(next record, r catalog.SetRequest, uses []catalog.Use) (err error) {
	isUsed := slices.ContainsFunc(uses, func(u catalog.Use) bool { return len(u.Routes) > 0 })
	if !isUsed || (r.Version != 0 && r.NoRestart) {
		return nil
	}

	content := r.Files
	if r.Version != 0 {
		content, err = s.content(next.IDs[r.Version])
		if err != nil {
			return err
		}
	}
	for _, u := range uses {
		for _, use := range u.Routes {
			host := use.Host
			if r.Stage {
				use.Host = ""
			}
			if err := checkRouteValue(content[0].Data, use); err != nil {
				return fmt.Errorf("%w: %v uses %v as the %s for %s, and this value is unusable: %w",
					ErrInvalid, u.Consumer, next.Item, use.Field, host, err)
			}
		}
	}
	return nil
}

// ChangesSecret reports whether an operation may have changed the current value of a secret whose clean name matches,
// or made it readable.
func ChangesSecret(op *registry.Op, matches func(name string) bool) bool {
	return ChangesKeyring(op) || slices.ContainsFunc(op.UpdatedEntries(), func(e *registry.Entry) bool {
		name, isSecret := strings.CutPrefix(e.GetKey(), recordKey(catalog.Secret, "/"))
		return e.GetStore() == StoreName && isSecret && matches("/"+name)
	})
}
