package releases

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"muster/deploy/e2e"
	"muster/offers/extension/composelabel"
)

// A view reduces the responses of a section to what is stored, by dropping what changes when a cluster restarts.
// written is the time of the fixture. A view does not modify its input.
type view struct {
	of func(responses any, written time.Time) any
	// lifetime is set for records that the cluster deletes after some time. Older fixtures no longer have them.
	lifetime time.Duration
	// inSnapshot is set if a new cluster has the same content after a snapshot is restored.
	inSnapshot bool
}

const day = 24 * time.Hour

// views has an entry for each of fixture.Sections.
var views = map[string]view{
	"files":       {of: one(all)},
	"ports":       {of: each(openPorts)},
	"members":     {of: records("nodes", "name", only("peer hostname zone agent_id confined"))},
	"assignments": {of: records("", "name", all)},
	"agents":      {of: records("slaves", "hostname", agent)},
	"settings":    {of: each(storedSettings)},
	"flags":       {of: each(settingsThatOpenPorts)},
	"profiles":    {of: records("", "name", all), inSnapshot: true},
	"rollouts":    {of: records("", "kind", only("state"))},
	"ca":          {of: one(all), inSnapshot: true},
	"join tokens": {of: records("", "id", unlessExpiring), inSnapshot: true},

	"users":          {of: records("", "name", all), inSnapshot: true},
	"logins":         {of: each(only("name role group")), inSnapshot: true},
	"credentials":    {of: records("", "id", unlessExpiringCredential), inSnapshot: true},
	"token policy":   {of: one(all), inSnapshot: true},
	"single sign-on": {of: records("", "name", all), inSnapshot: true},
	"group settings": {of: records("", "id", without("used")), inSnapshot: true},

	"quotas":      {of: records("configs", "role", all), inSnapshot: true},
	"weights":     {of: records("", "role", all), inSnapshot: true},
	"maintenance": {of: one(all)}, // a restore returns the machines to service
	"machines":    {of: one(all)},
	"frameworks":  {of: frameworks},
	"variables":   {of: each(decoded("value")), inSnapshot: true},

	"secrets":      {of: records("items", "name", unlessKubernetes(without("usedBy"))), inSnapshot: true},
	"configs":      {of: each(unlessKubernetes(config)), inSnapshot: true},
	"first config": {of: one(config), inSnapshot: true},
	"images":       {of: records("", "name", without("holders nodes wanted")), inSnapshot: true},

	"services":            {of: records("apps", "id", unlessKubernetes(definition)), inSnapshot: true},
	"service versions":    {of: each(changesOfVersions), inSnapshot: true},
	"pods":                {of: records("", "id", all), inSnapshot: true},
	"service groups":      {of: one(groupTree), inSnapshot: true},
	"deployments":         {of: records("", "id", deployment), inSnapshot: true},
	"virtual IPs":         {of: records("services", "name", only("id vip"))},
	"ingress certificate": {of: one(all)},

	"volumes":          {of: volumesByName},
	"volumes on nodes": {of: records("nodes", "node", volumesOfNode)},
	"moves":            {of: records("moves", "id", without("transfer"))},
	"backups":          {of: backupSchedules, inSnapshot: true},
	"csi":              {of: records("volumes", "name", all), inSnapshot: true},

	"jobs":         {of: records("", "id", job)},
	"job versions": {of: one(all), inSnapshot: true},
	"kubernetes":   {of: kubernetesClusters, inSnapshot: true},

	"webhooks":          {of: records("", "name", only("host severity format delay")), inSnapshot: true},
	"silences":          {of: records("", "id", all), lifetime: 80 * day, inSnapshot: true},
	"task failures":     {of: failuresBefore, lifetime: 6 * day},
	"snapshot schedule": {of: one(only("to secret key interval_seconds keep")), inSnapshot: true},
	"audit":             {of: auditBefore},
}

// unlessKubernetes keeps only the names of a control plane's parts, because each release derives them again from the
// Kubernetes cluster's record.
func unlessKubernetes(e edit) edit {
	return func(record any) any {
		if isKubernetes(object(record)["id"]) || isKubernetes(object(record)["name"]) {
			return e2e.Object{}
		}
		return e(record)
	}
}

func isKubernetes(id any) bool { return strings.HasPrefix(fmt.Sprint(id), "/kubernetes") }

var agent = only("id attributes domain resources reserved_resources deactivated")

// openPorts omits the DNS server on a node's bridge, which only its containers reach.
func openPorts(sockets any) any {
	open := e2e.Object{}
	for _, socket := range list(sockets) {
		protocol, address, _ := strings.Cut(socket.(string), " ")
		if !strings.HasPrefix(address, "10.") && !strings.HasPrefix(address, "[fd") {
			open[protocol+" "+address[strings.LastIndex(address, ":")+1:]] = "open"
		}
	}
	return open
}

// storedSettings returns the settings that a node has saved or has from a profile, and that differ from the defaults.
func storedSettings(node any) any {
	out := e2e.Object{}
	for _, s := range list(object(node)["settings"]) {
		source := fmt.Sprint(object(s)["source"])
		if strings.Contains(source, "saved") || strings.Contains(source, "profile") {
			out[fmt.Sprint(object(s)["key"])] = object(s)["value"]
		}
	}
	return out
}

// settingsThatOpenPorts includes those that open ports without a listening socket.
func settingsThatOpenPorts(response any) any {
	return only("hostname api agent_api docker_user_rules container_ipv6 port_forwarding")(object(response)["flags"])
}

// unlessExpiring drops the join tokens that last only a day.
func unlessExpiring(token any) any {
	if object(token)["expires"] != nil {
		return nil
	}
	return token
}

// unlessExpiringCredential drops the kinds that can expire soon. They have sections of their own.
func unlessExpiringCredential(credential any) any {
	if kind := object(credential)["kind"]; kind == "join-token" || kind == "silence" {
		return nil
	}
	return without("command")(credential)
}

func frameworks(v any, _ time.Time) any {
	fields := func(framework any) any {
		if object(framework)["principal"] == "muster:services" { // a built-in scheduler adds roles when it needs them
			return only("name principal")(framework)
		}
		return only("name roles principal")(framework)
	}
	return e2e.Object{
		"current":   indexBy(object(v)["frameworks"], "id", fields),
		"completed": indexBy(object(v)["completed_frameworks"], "id", fields),
	}
}

func config(record any) any {
	if record == nil {
		return nil
	}
	out := object(without("usedBy")(record))
	out["files"] = editAll(out["files"], decoded("data"))
	return out
}

func definition(service any) any {
	status := "tasksHealthy tasksRunning tasksStaged tasksUnhealthy deployments canaryStatus globalStatus lastTaskFailure"
	if object(service)["mode"] == "global" {
		status += " instances" // the number of nodes
	}
	out := object(without(status)(service))
	if labels := maps.Clone(object(out["labels"])); labels[composelabel.Follows] != nil {
		labels[composelabel.Follows] = "present" // its value changes when a restored cluster starts to track the volumes
		out["labels"] = labels
	}
	return out
}

// changesOfVersions returns a service's first definition, and the fields that each later one has changed.
func changesOfVersions(versions any) any {
	out, previous := e2e.Object{}, e2e.Object{}
	for _, version := range slices.Sorted(maps.Keys(object(versions))) {
		current := object(object(versions)[version])
		if isKubernetes(current["id"]) {
			return nil
		}
		current, changes := object(without("id version versionInfo")(definition(current))), e2e.Object{}
		for field := range previous {
			if current[field] == nil && previous[field] != nil {
				changes[field] = "removed"
			}
		}
		for field, value := range current {
			if !reflect.DeepEqual(value, previous[field]) {
				changes[field] = value
			}
		}
		out[version], previous = changes, current
	}
	return out
}

func groupTree(group any) any {
	out := object(only("dependencies enforceRole")(group))
	out["groups"] = indexBy(object(group)["groups"], "id", groupTree)
	return out
}

func deployment(record any) any {
	if slices.ContainsFunc(list(object(record)["affectedApps"]), isKubernetes) {
		return nil
	}
	return without("currentActions")(record)
}

// volumesByName names a group volume by its path, because its copy gets a random ID when the leader adopts it.
func volumesByName(v any, _ time.Time) any {
	out := indexBy(object(v)["volumes"], "instanceId", serviceVolume)
	maps.Copy(out, indexBy(object(v)["volumes"], "groupVolume", func(record any) any {
		if object(record)["groupVolume"] == nil {
			return nil
		}
		return only("host state")(record)
	}))
	return out
}

// serviceVolume drops a deleted volume, whose record disappears some time after its node has reported the deletion.
func serviceVolume(record any) any {
	if object(record)["state"] == "wiping" || object(record)["groupVolume"] != nil {
		return nil
	}
	return only("serviceId index host agentId role state volumes")(record)
}

func volumesOfNode(node any) any {
	volume := func(v any) any {
		if object(v)["kind"] == "group" { // one of 0.3.0 gets a random lineage when it is first used
			return only("kind owner")(v)
		}
		return only("kind owner role instance_id lineage deleted")(v)
	}
	return e2e.Object{
		"volumes": indexBy(object(node)["volumes"], "id", volume), "trash": indexBy(object(node)["trash"], "id", volume),
	}
}

func backupSchedules(v any, _ time.Time) any {
	return editAll(object(v)["backups"], only("serviceId index"))
}

func job(record any) any {
	out := maps.Clone(object(record))
	out["schedules"] = editAll(out["schedules"], without("nextRunAt"))
	out["activeRuns"] = indexBy(out["activeRuns"], "id", only("createdAt status parameters"))
	out["history"] = without("skippedCount lastSkippedAt lastSkipReason")(out["history"]) // runs are missed as years pass
	return out
}

func kubernetesClusters(v any, _ time.Time) any {
	return editAll(object(v)["clusters"], func(status any) any { return object(status)["cluster"] })
}

// before drops the records that the cluster has made since the fixture was written.
func before(written time.Time, e edit) edit {
	return func(record any) any {
		at, err := time.Parse(time.RFC3339, fmt.Sprint(object(record)["time"]))
		if err == nil && at.After(written) {
			return nil
		}
		return e(record)
	}
}

func failuresBefore(v any, written time.Time) any { return indexBy(v, "task_id", before(written, all)) }

func auditBefore(v any, written time.Time) any {
	out := e2e.Object{}
	for _, record := range list(v) {
		if r := object(before(written, all)(record)); r != nil {
			target, _ := r["target"].(string) // optional
			line := fmt.Sprintln(r["user"], r["action"], r["status"], target)
			out[fmt.Sprint(r["time"])] = strings.TrimSpace(line)
		}
	}
	return out
}
