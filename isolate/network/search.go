package network

import (
	"regexp"
	"slices"
	"strings"

	"muster/isolate"
)

// maxSearchLine is the length of the longest search line that musl reads, without the newline. It ignores longer ones.
const maxSearchLine = 254

var domainName = regexp.MustCompile(`^[a-z0-9-]{1,63}(\.[a-z0-9-]{1,63})*$`)

// groupOf returns the path of the group that a task's service or job is in, outermost part first. The built-in
// schedulers put the ID in the environment: /shop/web for a service, and shop.backup for a job.
func groupOf(spec *isolate.Spec) []string {
	for _, id := range []struct{ variable, separator string }{{"METRONOME_JOB_ID=", "."}, {"MARATHON_APP_ID=", "/"}} {
		for _, assignment := range slices.Backward(spec.Env) {
			if value, found := strings.CutPrefix(assignment, id.variable); found {
				parts := strings.Split(strings.Trim(value, id.separator), id.separator)
				return parts[:len(parts)-1]
			}
		}
	}
	return nil
}

// withGroup returns d with the domains of a group and its parents at the front of the search list, so that the name db
// finds db.shop.muster from the group /shop. It returns d unchanged if clusterDomain is empty.
//
// The option ndots is left alone. At its default, resolvers try a name with a dot as it is first, so that a service
// cannot hide a public name.
func (d dns) withGroup(group []string, clusterDomain string) dns {
	if clusterDomain == "" {
		return d
	}
	own := []string{clusterDomain}
	for _, part := range group {
		if !domainName.MatchString(part) {
			break
		}
		own = slices.Insert(own, 0, part+"."+own[0])
	}
	others := slices.Clone(d.Search)
	if len(others) == 0 && d.Domain != "" {
		others = []string{d.Domain} // a search line overrides the domain line
	}
	// systemd-resolved writes "." for an empty list.
	others = slices.DeleteFunc(others, func(name string) bool { return name == "." || slices.Contains(own, name) })
	// If the line is too long, omit the parent groups, then the task's own group, but never the machine's domains.
	for len(own) > 0 && len("search "+strings.Join(slices.Concat(own, others), " ")) > maxSearchLine {
		omit := max(len(own)-2, 0)
		own = slices.Delete(own, omit, omit+1)
	}
	d.Domain, d.Search = "", slices.Concat(own, others)
	return d
}
