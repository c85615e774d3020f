package validate

import (
	"maps"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/offers/capability"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

// Framework validates a FrameworkInfo.
// Mesos: src/master/validation.cpp, framework::validate.
func Framework(info *mesos.FrameworkInfo) error {
	if n := proto.Size(info); n > maxFrameworkInfo {
		return mesos.Errorf("'FrameworkInfo' has %d bytes; the limit is %d", n, maxFrameworkInfo)
	}
	if err := validateRoles(info); err != nil {
		return err
	}
	if id := info.GetId().GetValue(); id != "" {
		if err := ID(id); err != nil {
			return mesos.Errorf("'FrameworkInfo.id': %v", err)
		}
	}
	for _, role := range slices.Sorted(maps.Keys(info.GetOfferFilters())) {
		if err := validateOfferFilters(info.GetOfferFilters()[role]); err != nil {
			return mesos.Errorf("'FrameworkInfo.offer_filters' of role '%s': %v", role, err)
		}
	}
	if t := info.GetFailoverTimeout(); math.IsNaN(t) || math.Abs(t) > math.MaxInt64/1e9 {
		return mesos.Errorf("The framework failover_timeout (%v) is invalid", t)
	}
	return nil
}

func validateRoles(info *mesos.FrameworkInfo) error {
	if !capability.Of(info).MultiRole {
		if len(info.GetRoles()) > 0 {
			return mesos.Error("'FrameworkInfo.roles' must not be set when the framework is not MULTI_ROLE capable")
		}
		if err := resource.ValidateRole(info.GetRole()); err != nil {
			return mesos.Errorf("'FrameworkInfo.role' is not a valid role: %v", err)
		}
		return nil
	}
	if info.Role != nil {
		return mesos.Error("'FrameworkInfo.role' must not be set when the framework is MULTI_ROLE capable")
	}
	if err := tooMany("FrameworkInfo.roles", len(info.GetRoles()), maxRoles); err != nil {
		return err
	}
	times := map[string]int{}
	var twice []string
	for _, r := range info.GetRoles() {
		if times[r]++; times[r] == 2 {
			twice = append(twice, r)
		}
	}
	if len(twice) > 0 {
		return mesos.Errorf("'FrameworkInfo.roles' contains duplicate items: %s", braces(twice))
	}
	for _, r := range info.GetRoles() {
		if err := resource.ValidateRole(r); err != nil {
			return mesos.Errorf("'FrameworkInfo.roles' contains invalid role: %v", err)
		}
	}
	return nil
}

// WithPossibleRoles returns info with its invalid roles removed, so that the roles pass validation.
func WithPossibleRoles(info *mesos.FrameworkInfo) *mesos.FrameworkInfo {
	if validateRoles(info) == nil {
		return info
	}
	info = proto.CloneOf(info)
	if !capability.Of(info).MultiRole {
		info.Role, info.Roles = new("*"), nil
		return info
	}
	var roles []string
	for _, r := range info.GetRoles() {
		if resource.ValidateRole(r) == nil && len(roles) < maxRoles && !slices.Contains(roles, r) {
			roles = append(roles, r)
		}
	}
	info.Role, info.Roles = nil, roles
	return info
}

// braces formats names as a set: "{ a, b }".
func braces(names []string) string { return "{ " + strings.Join(names, ", ") + " }" }

func validateOfferFilters(f *mesos.OfferFilters) error {
	quantities := f.GetMinAllocatableResources().GetQuantities()
	if err := tooMany("min_allocatable_resources.quantities", len(quantities), maxMinimums); err != nil {
		return err
	}
	for _, q := range quantities {
		if len(q.GetQuantities()) == 0 {
			return mesos.Error("a member of 'min_allocatable_resources.quantities' is empty")
		}
		if _, err := resource.QuantitiesFromProto(q.GetQuantities()); err != nil {
			return mesos.Errorf("'min_allocatable_resources.quantities': %v", err)
		}
	}
	return nil
}

// Subscription checks that the suppressed roles and offer constraints refer only to the framework's own roles.
// Mesos: src/master/master.cpp, createAllocatorFrameworkOptions.
func Subscription(info *mesos.FrameworkInfo, suppressed []string, c *scheduler.OfferConstraints) error {
	roles := capability.Roles(info)
	if strange := resource.RolesWithout(suppressed, roles); len(strange) > 0 {
		slices.Sort(strange)
		return mesos.Errorf("Suppressed roles %s are not contained in the set of roles", braces(slices.Compact(strange)))
	}
	if strange := resource.RolesWithout(slices.Sorted(maps.Keys(c.GetRoleConstraints())), roles); len(strange) > 0 {
		return mesos.Errorf("Offer constraints specify `role_constraints` for a role '%s' not contained in the set of roles", strange[0])
	}
	return nil
}

// FrameworkUpdate checks that an update does not change the immutable fields of a FrameworkInfo.
// Mesos: src/master/validation.cpp, framework::validateUpdate.
func FrameworkUpdate(old, info *mesos.FrameworkInfo) error {
	if (old.Principal == nil) != (info.Principal == nil) || old.GetPrincipal() != info.GetPrincipal() {
		return mesos.Error("Changing framework's principal is not allowed.")
	}
	if old.GetUser() != info.GetUser() {
		return mesos.Errorf("Updating 'FrameworkInfo.user' is unsupported; attempted to update from '%s' to '%s'",
			old.GetUser(), info.GetUser())
	}
	if old.GetCheckpoint() != info.GetCheckpoint() {
		return mesos.Errorf("Updating 'FrameworkInfo.checkpoint' is unsupported; attempted to update from '%t' to '%t'",
			old.GetCheckpoint(), info.GetCheckpoint())
	}
	return nil
}
