package taskclient

import (
	"context"
	"strconv"
	"strings"

	"muster/node/api/taskfilter"
	"muster/node/client"
	"muster/offers/mesos/master"
)

// Select returns the tasks that match a filter, and the number of completed ones that the node has omitted. A node of
// 0.7.0 returns all tasks, so the caller must check each one.
func Select(ctx context.Context, nodes *client.Client, f taskfilter.Filter) (*master.Response_GetTasks, int, error) {
	tasks, header, err := nodes.GetTasks(ctx, f.Query())
	omitted, _ := strconv.Atoi(header.Get(taskfilter.OmittedHeader)) // 0 if the header is missing
	return tasks, omitted, err
}

// Candidates returns a filter for all tasks that the TASK arguments may mean, also as short names in the user's group.
// It may match a few more. Without arguments, or with too many for one request, it matches all tasks.
func Candidates(texts ...string) (f taskfilter.Filter) {
	if 2*len(texts) > taskfilter.MaxValues {
		return f
	}
	for _, text := range texts {
		f.NameSuffixes = append(f.NameSuffixes, text)
		f.IDSuffixes = append(f.IDSuffixes, text)
		if _, end, found := strings.Cut(text, "…"); found && end != "" {
			f.IDSuffixes = append(f.IDSuffixes, end)
		}

		// The inverse of placement.ServiceOf, which keeps the name of a group volume after "@" as it is.
		service := strings.TrimPrefix(text, "/")
		end := strings.Index(service+"@", "@")
		f.IDParts = append(f.IDParts, strings.ReplaceAll(service[:end], "/", "_")+service[end:]+".instance-")
		if uuidStart.MatchString(text) {
			f.IDParts = append(f.IDParts, text)
		}
	}
	return f
}
