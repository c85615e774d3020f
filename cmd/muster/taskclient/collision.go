package taskclient

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"muster/cmd/muster/cli"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/tenant"
)

// RejectNameCollision returns an error if text names a service or job, but has selected another tenant's task.
// That task must not receive the user's input or connections.
func RejectNameCollision(ctx context.Context, nodes *client.Client, text string, t *mesos.Task) error {
	ctx, cancel := context.WithTimeout(ctx, serviceHintTimeout)
	defer cancel()
	id := t.GetTaskId().GetValue()
	if err := rejectChanceMatch(ctx, nodes, text, t); err != nil {
		return err
	}
	paths := collidingPaths(text, t)
	if chosen, err := namedByTenant(ctx, nodes, t); err != nil {
		return err
	} else if chosen {
		name := strings.TrimPrefix(text, "/")
		paths = []string{appsPath + name, appsPath + serviceOfName(name), jobsPath + name}
	}
	for _, path := range paths {
		err := lookUp(ctx, nodes, path)
		if err == nil {
			return collisionError(text, id)
		}
		if (cli.HasStatus(err, http.StatusServiceUnavailable) || ctx.Err() != nil) && !matchesTenantName(text, t) && placement.ServiceOf(id) != "" {
			return nil // a service's task name must work at a site that is offline
		}
		if !isHidden(err) {
			return fmt.Errorf("failed to check whether %q is a service or job; to select task %s, use its ID: %w", text, id, err)
		}
	}
	return nil
}

// rejectChanceMatch returns an error if text is a name such as "db", which has matched the random end of an ID because
// its own service or job has no task. If the lookup fails, the match counts, so that an offline site can use it.
func rejectChanceMatch(ctx context.Context, nodes *client.Client, text string, t *mesos.Task) error {
	id := t.GetTaskId().GetValue()
	isHex := strings.Trim(text, "0123456789abcdef") == ""
	if !isHex || text == id || text == t.GetName() || !strings.HasSuffix(id, text) {
		return nil
	}
	home, err := cli.Home(ctx, nodes)
	if err != nil {
		return err
	}
	service := definition.Path(home.Path(text), "/")
	if namesService(service, id) {
		return nil
	}
	if lookUp(ctx, nodes, appsPath+service[1:]) == nil || lookUp(ctx, nodes, jobsPath+home.Job(text)) == nil {
		return collisionError(text, id)
	}
	return nil
}

// lookUp returns nil if the service or job at an API path exists.
func lookUp(ctx context.Context, nodes *client.Client, path string) error {
	target := url.URL{Path: path}
	if strings.HasPrefix(path, appsPath) {
		target.RawQuery = "pods=true"
	}
	return nodes.GetJSON(ctx, target.String(), &struct{}{})
}

func collisionError(text, id string) error {
	return fmt.Errorf("%q names a service or job, but also matches the unrelated task %s: "+
		"use a task's ID, which `muster task list` shows", text, id)
}

const (
	appsPath = "/v2/apps/"
	jobsPath = "/v1/jobs/"
)

// collidingPaths returns the API paths of the services and jobs that text could mean, other than the task's own. The job
// db.retail and the services /retail/db and /db.retail are in different groups, but their tasks have the same name.
func collidingPaths(text string, t *mesos.Task) []string {
	if matchesTenantName(text, t) {
		if strings.Contains(text, "/") {
			return []string{appsPath + text}
		}
		return []string{appsPath + text, jobsPath + text}
	}
	id := t.GetTaskId().GetValue()
	if text != t.GetName() || !strings.Contains(text, ".") {
		return nil
	}
	switch {
	case strings.Count(placement.ServiceOf(id), "/") > 1:
		return []string{appsPath + text, jobsPath + text}
	case strings.HasPrefix(id, text+"_"): // a job's task
		return []string{appsPath + text, appsPath + serviceOfName(text)}
	}
	return nil
}

// matchesTenantName reports whether text matches only a name that a tenant can choose freely: that of a container in a
// group's pod, or a Kubernetes pod's NAMESPACE/NAME.
func matchesTenantName(text string, t *mesos.Task) bool {
	id, name := t.GetTaskId().GetValue(), t.GetName()
	if service := placement.ServiceOf(id); service != "" {
		container := strings.TrimPrefix(id, placement.InstanceOfTask(id)) // .NAME.INCARNATION in a pod
		return strings.Count(service, "/") > 1 && strings.HasPrefix(container, "."+name) &&
			(text == name || strings.HasSuffix(container, text))
	}
	return text == name && strings.Index(text, "/") > 0
}

// serviceOfName returns the path of the service whose tasks have a name.
func serviceOfName(name string) string {
	segments := strings.Split(name, ".")
	slices.Reverse(segments)
	return strings.Join(segments, "/")
}

// namedByTenant reports whether a task belongs to a group's framework, which chooses its ID and name.
func namedByTenant(ctx context.Context, nodes *client.Client, t *mesos.Task) (bool, error) {
	if tenant.IsReservedTaskID(t.GetTaskId().GetValue()) {
		return false, nil
	}
	r, err := nodes.Get(ctx, master.Call_GET_FRAMEWORKS)
	if err != nil && !isHidden(err) && !cli.HasStatus(err, http.StatusServiceUnavailable) && ctx.Err() == nil { // it must work at a site that is offline
		return false, err
	}
	for _, f := range slices.Concat(r.GetGetFrameworks().GetFrameworks(), r.GetGetFrameworks().GetCompletedFrameworks()) {
		if info := f.GetFrameworkInfo(); info.GetId().GetValue() == t.GetFrameworkId().GetValue() {
			return acl.GroupOf(info) != "", nil
		}
	}
	return false, nil
}

// isHidden reports whether an error means that an object does not exist for the caller.
func isHidden(err error) bool {
	return cli.HasStatus(err,
		http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound, http.StatusUnprocessableEntity)
}
