package service

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
)

var secretKinds = []catalog.Kind{catalog.Secret, catalog.Config}

// addAssumeFlags adds --secret and --config to a command that has --dry-run.
func addAssumeFlags(c *cobra.Command) {
	for _, kind := range secretKinds {
		c.Flags().StringArray(string(kind), nil,
			fmt.Sprintf("with --dry-run, plan as if this %s had a new value; can be repeated", kind))
		cli.RequireDryRun(c, string(kind))
	}
}

// assumeParameters returns the query parameters for --secret and --config, each with a leading ampersand.
func assumeParameters(c *cobra.Command, home definition.Home) (query string, err error) {
	for _, kind := range secretKinds {
		names, err := c.Flags().GetStringArray(string(kind))
		if err != nil {
			return "", err
		}
		for _, name := range names {
			if name, err = catalog.CleanName(home.Path(name)); err != nil {
				return "", fmt.Errorf("--%s: %w", kind, err)
			}
			query += "&assume=" + url.QueryEscape(catalog.Reference{Kind: kind, Name: name}.String())
		}
	}
	return query, nil
}

// checkRollbackHasEffect returns an error if a service's latest version only selected a new value of a secret or config.
// A rollback of the service would change nothing, because it keeps the current values.
func checkRollbackHasEffect(ctx context.Context, nodes *client.Client, service, latest, previous string) error {
	var now, before definition.App
	for version, into := range map[string]*definition.App{latest: &now, previous: &before} {
		path := serviceclient.AppPath(service) + "/versions/" + url.PathEscape(version) + serviceclient.WithPods
		if err := nodes.GetJSON(ctx, path, into); err != nil {
			return err
		}
	}
	var advice error
	for i, entries := range [][2]map[string]definition.Secret{{now.Secrets, before.Secrets}, {now.Configs, before.Configs}} {
		for _, name := range slices.Sorted(maps.Keys(entries[0])) {
			s, old := entries[0][name], entries[1][name]
			if old.Resolved == 0 || old.Resolved == s.Resolved {
				continue
			}
			advice = fmt.Errorf("the last change was a new value of the %s %s, which a rollback of the service keeps: "+
				"run `muster %[1]s rollback %[2]s %[3]d`, or name an earlier VERSION", secretKinds[i], s.Source, old.Resolved)
			old.Resolved = s.Resolved
			entries[1][name] = old
		}
	}
	if !now.Equal(&before) {
		return nil
	}
	return advice
}
