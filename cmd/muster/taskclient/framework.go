package taskclient

import (
	"fmt"
	"slices"
	"strings"

	"muster/offers/mesos/master"
)

// FindFramework returns the only framework that text matches by ID, ID prefix, trailing sequence number, or name.
func FindFramework(r *master.Response_GetFrameworks, text string, completed bool) (*master.Response_GetFrameworks_Framework, error) {
	list := r.GetFrameworks()
	if completed {
		list = slices.Concat(list, r.GetCompletedFrameworks())
	}
	var found []*master.Response_GetFrameworks_Framework
	for _, f := range list {
		id := f.GetFrameworkInfo().GetId().GetValue()
		if id == text {
			return f, nil
		}
		if text != "" && (strings.HasPrefix(id, text) || strings.HasSuffix(id, "-"+text)) || f.GetFrameworkInfo().GetName() == text {
			found = append(found, f)
		}
	}
	switch len(found) {
	case 0:
		return nil, fmt.Errorf("framework %q not found: see `muster framework list`", text)
	case 1:
		return found[0], nil
	}
	var ids []string
	for _, f := range found {
		ids = append(ids, f.GetFrameworkInfo().GetId().GetValue())
	}
	return nil, fmt.Errorf("%q matches %d frameworks: use one of %s", text, len(ids), strings.Join(ids, ", "))
}
