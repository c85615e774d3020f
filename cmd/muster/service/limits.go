package service

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/tenant"
)

// fetchQuota returns the quota that selects a service's default limits. It returns nil if there is none, or if the
// cluster does not report it.
func fetchQuota(c *cobra.Command, nodes *client.Client, a *definition.App) tenant.Quota {
	hasLimits := func(c definition.PodContainer) bool { return c.ResourceLimits != nil }
	if !slices.ContainsFunc(placement.Containers(a), hasLimits) {
		return nil
	}
	var list []tenant.Status
	if err := nodes.GetJSON(c.Context(), tenant.Path, &list); err != nil {
		return nil
	}

	all := tenant.Groups{}
	for _, g := range list {
		all[g.ID] = g.Settings
	}
	return all.QuotasOf(a.ID).Lowest()
}

// limitRows returns a row for each container that has limits, with the values that a new instance gets.
func limitRows(a *definition.App, quota tenant.Quota) (rows [][]string) {
	for _, c := range placement.Containers(a) {
		limits := placement.LimitsUnder(quota, c.Resources, c.ResourceLimits)
		if limits == nil || *limits == (definition.Limits{}) {
			continue
		}

		text := strings.TrimSpace(describeLimit("cpus", limits.CPUs) + " " + describeLimit("mem", limits.Mem))
		if c.Name != "" {
			text = c.Name + ": " + text
		}
		if *limits != *c.ResourceLimits {
			text += " (with the defaults of a group that has a quota)"
		}
		rows = append(rows, []string{"limits", text})
	}
	return rows
}

func describeLimit(resource string, limit *definition.Limit) string {
	switch {
	case limit == nil:
		return ""
	case *limit == definition.Unlimited:
		return resource + ":unlimited"
	}
	return fmt.Sprintf("%s:%g", resource, *limit)
}
