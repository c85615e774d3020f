package network

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"muster/isolate"
)

// maxSearchLine is the maximum length of the search line in resolv.conf, without the newline. musl ignores longer
// lines.
const maxSearchLine = 254

var domainName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[a-z0-9-]{1,63}(\.[a-z0-9-]{1,63})*$`)
})

// groupOf returns the group of a task's service or job as a list of path elements, outermost first. It reads the ID
// from the task's environment, where the built-in schedulers store it. A service ID looks like /shop/web, and a job ID
// like shop.backup. Other tasks can name a group in MUSTER_DNS_GROUP, which grants no access.
func groupOf(spec *isolate.Spec) []string {
	for _, id := range []struct{ variable, separator string }{{"METRONOME_JOB_ID=", "."}, {"MARATHON_APP_ID=", "/"}} {
		for _, assignment := range slices.Backward(spec.Env) {
			if value, found := strings.CutPrefix(assignment, id.variable); found {
				parts := strings.Split(strings.Trim(value, id.separator), id.separator)
				return parts[:len(parts)-1]
			}
		}
	}

	for _, assignment := range slices.Backward(spec.Env) {
		if group, found := strings.CutPrefix(assignment, "MUSTER_DNS_GROUP="); found {
			return strings.FieldsFunc(group, func(c rune) bool { return c == '/' })
		}
	}
	return nil
}

// withGroup adds the domains of a service group and its parent groups to the front of the DNS search list. In the group
// /shop, for example, the name db then resolves to db.shop.muster. If clusterDomain is empty, the settings are returned
// unchanged.
//
// The ndots option is not changed. By default, resolvers try a name that contains a dot literally before they use the
// search list, so a service cannot shadow a public name.
func (d dns) withGroup(group []string, clusterDomain string) dns {
	if clusterDomain == "" {
		return d
	}
	own := []string{clusterDomain}
	for _, part := range group {
		if !domainName().MatchString(part) {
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
	// If the search line is too long, first drop the domains of the parent groups, and then that of the task's own
	// group. Never drop the machine's search domains.
	for len(own) > 0 && len("search "+strings.Join(slices.Concat(own, others), " ")) > maxSearchLine {
		omit := max(len(own)-2, 0)
		own = slices.Delete(own, omit, omit+1)
	}
	d.Domain, d.Search = "", slices.Concat(own, others)
	return d
}

// withProject replaces the cluster's search domains of a Compose container by projectDomain. The name server could
// otherwise not distinguish db, which stands for containers, from db.shop.muster, which stands for a virtual IP.
func (d dns) withProject(group []string, clusterDomain, projectDomain string) dns {
	if len(group) == 0 || projectDomain == "" {
		return d
	}
	own := dns{}.withGroup(group, clusterDomain).Search // a parent group's db must not stand in for a stopped one
	replaced := func(name string) bool { return slices.Contains(own, name) }
	d.Search = append([]string{projectDomain}, slices.DeleteFunc(slices.Clone(d.Search), replaced)...)
	return d
}
