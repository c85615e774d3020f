package compose

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/service"
	"muster/node/frameworks/app"
	"muster/node/frameworks/services/marathon"
	"muster/node/secrets/catalog"
)

// warnIfMoved warns if a container that Docker would have kept has started on another node. Both states may be nil.
func warnIfMoved(c *cobra.Command, before, after *marathon.App) {
	if before == nil || after == nil || before.ContainerDigest() != after.ContainerDigest() {
		return
	}
	replicas, agents := before.Instances, service.FileAgents(after)
	if s, stopped := suspensionOf(before); stopped {
		replicas = s.Instances
	}
	left := func(agent string) bool { return !slices.Contains(agents, agent) }
	if after.Running+after.Staged+len(after.Exited) >= replicas && slices.ContainsFunc(service.FileAgents(before), left) {
		warnf(c, "%s: a container has moved to another node, and has lost its files outside volumes",
			after.Labels[translate.ServiceLabel])
	}
}

// warnOfRerun warns that a job gets a new container, whereas Docker would start the previous one again.
func warnOfRerun(c *cobra.Command, j *job) {
	if j.lastRun() != nil {
		warnf(c, "%s: a job runs in a new container, without the files that its last run wrote outside volumes",
			j.Labels[translate.ServiceLabel])
	}
}

// deferrableItems returns the changed items, as KIND:NAME, whose services all get new containers anyway. A restart for
// the item would stop the containers first in order to keep their files, even with the order start-first.
func (u *update) deferrableItems(items []catalog.SetResult) (keys []string, err error) {
	if !slices.ContainsFunc(items, func(item catalog.SetResult) bool { return len(item.Restarts) > 0 }) {
		return nil, nil
	}
	changes, err := u.serviceChanges(items)
	recreated := map[string]bool{}
	for _, c := range changes {
		var before, after app.App
		err = errors.Join(err, convert(c.Before, &before), convert(c.After, &after))
		recreated[c.ID] = before.ContainerDigest() != after.ContainerDigest()
	}
	for _, item := range items {
		if len(item.Restarts) > 0 && !slices.ContainsFunc(item.Restarts, func(id string) bool { return !recreated[id] }) {
			keys = append(keys, string(item.Kind)+":"+item.Name)
		}
	}
	return keys, err
}
