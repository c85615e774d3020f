package validate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/resource"
)

// These are the largest amounts allowed in a quota: one exabyte (in MB) for mem and disk, and one trillion for other
// resources.
const (
	exabyte  = 1 << 40
	trillion = 1e12
)

// ErrOvercommitted is returned when a SET_QUOTA call requests guarantees that exceed the cluster's capacity.
const ErrOvercommitted = mesos.Error("Quota guarantees overcommit the cluster (use 'force' to bypass this check)")

// QuotaCheck holds the cluster state against which a quota change is validated.
type QuotaCheck struct {
	Quotas   []*quota.QuotaConfig                         // current quotas, sorted by role
	Capacity func() resource.Quantities                   // total of all registered agents, whether connected or not
	Consumed func() func(role string) resource.Quantities // returns a role's quota usage, excluding offers
}

// ValidateChange validates a quota call and returns the resulting quotas. If any quota is invalid, the whole call
// fails.
func (c *QuotaCheck) ValidateChange(call *master.Call) ([]*quota.QuotaConfig, error) {
	switch call.GetType() {
	case master.Call_SET_QUOTA:
		return c.setQuota(call.GetSetQuota().GetQuotaRequest())
	case master.Call_REMOVE_QUOTA:
		return c.removeQuota(call.GetRemoveQuota().GetRole())
	}
	update := call.GetUpdateQuota()
	configs := update.GetQuotaConfigs()
	err := c.validateQuotas(configs)
	if err == nil && !update.GetForce() {
		err = c.validateConsumption(configs)
	}
	if err == nil && !update.GetForce() {
		if err = c.validateCapacity(configs); err != nil {
			err = mesos.Errorf("%v (use 'force' flag to bypass this check)", err)
		}
	}
	return configs, prefixed("Invalid QuotaConfig: ", err)
}

// setQuota handles SET_QUOTA, which applies only to a role without a quota. It sets both the guarantee and the limit to
// the requested amount. Mesos: src/master/quota_handler.cpp, QuotaHandler::set.
func (c *QuotaCheck) setQuota(req *quota.QuotaRequest) ([]*quota.QuotaConfig, error) {
	config, err := quotaRequest(req)
	configs := []*quota.QuotaConfig{config}
	if err == nil {
		err = c.validateQuotas(configs)
	}
	if err == nil && c.has(config.GetRole()) {
		err = mesos.Errorf("Cannot set quota for role '%s' which already has quota", config.GetRole())
	}
	if err != nil {
		return nil, prefixed("Failed to validate set quota request: ", err)
	}
	if strings.Contains(config.GetRole(), "/") {
		return nil, mesos.Errorf("Setting quota on nested role '%s' is not supported by SET_QUOTA: use UPDATE_QUOTA", config.GetRole())
	}
	if err := c.validateCapacity(configs); err != nil && !req.GetForce() {
		return nil, fmt.Errorf("%w: %w", ErrOvercommitted, err)
	}
	return configs, nil
}

// removeQuota handles REMOVE_QUOTA.
// Mesos: src/master/quota_handler.cpp, QuotaHandler::remove.
func (c *QuotaCheck) removeQuota(role string) ([]*quota.QuotaConfig, error) {
	if !c.has(role) {
		return nil, mesos.Errorf("Failed to remove quota: Role '%s' has no quota set", role)
	}
	none := []*quota.QuotaConfig{{Role: new(role)}}
	return none, prefixed("Failed to remove quota: ", c.validateQuotas(none))
}

func (c *QuotaCheck) has(role string) bool {
	return slices.ContainsFunc(c.Quotas, func(q *quota.QuotaConfig) bool { return q.GetRole() == role })
}

// validateQuotas validates each new quota, and checks that the new quotas are consistent with the quotas of other
// roles. Mesos: src/master/quota.cpp, validate.
func (c *QuotaCheck) validateQuotas(configs []*quota.QuotaConfig) error {
	seen := map[string]bool{}
	for _, q := range configs {
		if err := validateQuota(q); err != nil {
			return err
		}
		if seen[q.GetRole()] {
			return mesos.Errorf("Role '%s' is named twice", q.GetRole())
		}
		seen[q.GetRole()] = true
	}
	return validateTree(c.guarantees(configs))
}

func validateQuota(c *quota.QuotaConfig) error {
	if c.GetRole() == "" {
		return mesos.Error("'QuotaConfig.role' must be set")
	}
	if err := resource.ValidateRole(c.GetRole()); err != nil {
		return mesos.Errorf("Invalid 'QuotaConfig.role': %v", err)
	}
	err := cmp.Or(validateAmounts("guarantee", c.GetGuarantees()), validateAmounts("limit", c.GetLimits()))
	if guarantees, limits := resource.QuantitiesOf(c.GetGuarantees()), resource.LimitsOf(c.GetLimits()); err == nil && !limits.Contains(guarantees) {
		err = mesos.Errorf("'QuotaConfig.guarantees' %s is not contained within the 'QuotaConfig.limits' %s", guarantees, limits)
	}
	return prefixed("Role '"+c.GetRole()+"': ", err)
}

func validateAmounts(what string, amounts map[string]*mesos.Value_Scalar) error {
	for _, name := range slices.Sorted(maps.Keys(amounts)) {
		most, text := float64(trillion), "1 trillion"
		if name == "mem" || name == "disk" {
			most, text = exabyte, "1 exabyte"
		}
		v := amounts[name].GetValue()
		if v > most {
			return mesos.Errorf("Invalid 'QuotaConfig.%ss': {'%s': %v} is invalid: values greater than %s (%.0f) are not supported",
				what, name, v, text, most)
		}
		if _, err := resource.QuantitiesFromProto(map[string]*mesos.Value_Scalar{name: amounts[name]}); err != nil {
			return mesos.Errorf("Invalid %s configuration {'%s': %v}: %v", what, name, v, err)
		}
	}
	return nil
}

// guarantees returns the guarantees of each role as they would be after configs is applied.
func (c *QuotaCheck) guarantees(configs []*quota.QuotaConfig) map[string]resource.Quantities {
	guarantees := map[string]resource.Quantities{}
	for _, q := range slices.Concat(c.Quotas, configs) {
		guarantees[q.GetRole()] = resource.QuantitiesOf(q.GetGuarantees())
	}
	return guarantees
}

// validateTree checks that each role's guarantees are at least the sum of the guarantees of its child roles. Mesos:
// src/master/quota_handler.cpp, QuotaTree.
func validateTree(byRole map[string]resource.Quantities) error {
	children := map[string]resource.Quantities{}
	for role, guarantees := range byRole {
		if parent := resource.ParentRole(role); parent != "" {
			children[parent] = children[parent].Add(guarantees)
		}
	}
	for _, role := range slices.Sorted(maps.Keys(children)) {
		if own := byRole[role]; !own.Contains(children[role]) {
			return mesos.Errorf("Invalid quota configuration. Parent role '%s' with guarantees (%s) does not contain the sum of "+
				"its children's guarantees (%s)", role, own, children[role])
		}
	}
	return nil
}

// validateCapacity checks that the cluster's capacity covers all guarantees.
func (c *QuotaCheck) validateCapacity(configs []*quota.QuotaConfig) error {
	var total resource.Quantities
	for role, q := range c.guarantees(configs) {
		if !strings.Contains(role, "/") { // a top-level role's guarantees include those of its descendants
			total = total.Add(q)
		}
	}
	if capacity := c.Capacity(); !capacity.Contains(total) {
		return mesos.Errorf("total quota guarantees '%s' exceed cluster capacity '%s'", total, capacity)
	}
	return nil
}

// validateConsumption checks that no role already consumes more than its new limits.
func (c *QuotaCheck) validateConsumption(configs []*quota.QuotaConfig) error {
	consumed := c.Consumed()
	for _, q := range configs {
		limits := resource.LimitsOf(q.GetLimits())
		if has := consumed(q.GetRole()); !limits.Contains(has) {
			return mesos.Errorf("Role '%s' is already consuming '%s'; this is more than the requested limits '%s' "+
				"(use 'force' flag to bypass this check)", q.GetRole(), has, limits)
		}
	}
	return nil
}

// quotaRequest converts a legacy QuotaRequest to a QuotaConfig.
// Mesos: src/master/quota.cpp, validation::quotaInfo.
func quotaRequest(req *quota.QuotaRequest) (*quota.QuotaConfig, error) {
	if req.GetRole() == "" {
		return nil, mesos.Error("QuotaInfo must specify a role")
	}
	if len(req.GetGuarantee()) == 0 {
		return nil, mesos.Error("QuotaInfo with empty 'guarantee'")
	}
	amounts := map[string]*mesos.Value_Scalar{}
	for _, r := range req.GetGuarantee() {
		switch {
		case len(r.GetReservations()) > 0 || r.Reservation != nil || r.GetRole() != "" && r.GetRole() != "*":
			return nil, mesos.Error("QuotaInfo must not contain any ReservationInfo")
		case r.Disk != nil:
			return nil, mesos.Error("QuotaInfo must not contain DiskInfo")
		case r.Revocable != nil:
			return nil, mesos.Error("QuotaInfo must not contain RevocableInfo")
		case r.GetType() != mesos.Value_SCALAR || r.Scalar == nil:
			return nil, mesos.Error("QuotaInfo must not include non-scalar resources")
		case amounts[r.GetName()] != nil:
			return nil, mesos.Errorf("QuotaInfo contains duplicate resource name '%s'", r.GetName())
		}
		amounts[r.GetName()] = r.GetScalar()
	}
	return &quota.QuotaConfig{Role: req.Role, Guarantees: amounts, Limits: amounts}, nil
}
