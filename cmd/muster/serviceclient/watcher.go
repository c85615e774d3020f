package serviceclient

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

const maxQueryLength = 4000 // bytes; proxies reject much longer URLs

// Deployments returns the running deployments, except those that wait only for the ignored services.
func Deployments(c *cobra.Command, nodes *client.Client, ignored []string) (list []marathon.Deployment, err error) {
	err = nodes.GetJSON(c.Context(), "/v2/deployments", &list)
	return slices.DeleteFunc(list, func(d marathon.Deployment) bool {
		if !includesAny(d, ignored) {
			return false
		}
		apps, err := getApps(c, nodes, servicesOf(d))
		return err == nil && waitsOnlyFor(d, apps, ignored)
	}), err
}

func servicesOf(d marathon.Deployment) []string { return slices.Concat(d.AffectedApps, d.AffectedPods) }

func includesAny(d marathon.Deployment, ids []string) bool {
	return slices.ContainsFunc(servicesOf(d), func(id string) bool { return slices.Contains(ids, id) })
}

func waitsOnlyFor(d marathon.Deployment, apps appsByID, ids []string) bool {
	blocks := func(id string) bool { return !slices.Contains(ids, id) && (apps[id] == nil || !fullyReady(apps[id])) }
	return includesAny(d, ids) && d.CurrentStep >= d.TotalSteps && !slices.ContainsFunc(servicesOf(d), blocks)
}

// appsByID has an entry for each requested service. It is nil if the leader has reported that the service does not exist.
type appsByID map[string]*marathon.App

// getApps reads services with their tasks and assessments. The IDs must be absolute.
func getApps(c *cobra.Command, nodes *client.Client, ids []string) (appsByID, error) {
	switch len(ids) {
	case 0:
		return nil, nil
	case 1:
		a, err := GetApp(c, nodes, ids[0])
		if cli.HasStatus(err, http.StatusNotFound) {
			err = nil
		}
		return appsByID{ids[0]: a}, err
	}
	apps, prefix := appsByID{}, ids[0]
	for _, id := range ids {
		apps[id] = nil
		for !strings.HasPrefix(id, prefix) {
			prefix = prefix[:len(prefix)-1]
		}
	}
	// The filters only shorten the response.
	query := url.Values{"pods": {"true"}, "embed": {"apps.failures", "apps.assessment"}, "id": {prefix}, "exactId": ids}
	if len(query.Encode()) > maxQueryLength {
		query.Del("exactId")
	}
	var list struct{ Apps []*marathon.App }
	if err := nodes.GetJSON(c.Context(), "/v2/apps?"+query.Encode(), &list); err != nil {
		return nil, err
	}
	for _, a := range list.Apps {
		if _, requested := apps[a.ID]; requested {
			apps[a.ID] = a
		}
	}
	return apps, nil
}
