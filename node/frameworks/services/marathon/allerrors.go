package marathon

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
)

// collectErrors returns the validation errors of a request's services, together with the violations of the group's
// policy that the next attempt would meet. parsed holds the definitions that could be decoded, even invalid ones.
func (a *API) collectErrors(
	r *http.Request, s *services.Scheduler, parsed services.Change, rejected map[string]error,
) error {
	var all []error
	parsed = maps.Clone(parsed)
	for _, id := range slices.Sorted(maps.Keys(rejected)) {
		err := rejected[id]
		if len(rejected) > 1 || len(parsed) > 1 {
			err = definition.WithID(id, err)
		}
		all = append(all, err)
	}

	// The policy builds sample tasks, whose number only validation limits for a pod.
	maps.DeleteFunc(parsed, func(id string, next *definition.App) bool { return rejected[id] != nil && isPod(next) })
	a.applyGroupDefaults(r, s, parsed)
	err := a.confineUpdate(r, s, services.Update{Services: parsed})
	if err == nil {
		err = errors.Join(missingSources(s, a.grant(r).Group, parsed)...)
	}
	if err != nil {
		for _, line := range strings.Split(err.Error(), "\n") {
			all = append(all, invalid("/", "%s", line))
		}
	}
	return definition.Join(all...)
}

// missingSources returns the secrets and configs that the caller must create before a rejected request can succeed.
func missingSources(s *services.Scheduler, callerGroup string, c services.Change) (all []error) {
	for _, id := range slices.Sorted(maps.Keys(c)) {
		if !isFromRequest(c[id]) {
			continue
		}
		for _, err := range s.Policy().MissingSources(callerGroup, c[id]) {
			all = append(all, fmt.Errorf("%s: %w", id, err))
		}
	}
	return all[:min(len(all), maxFieldErrors)]
}
