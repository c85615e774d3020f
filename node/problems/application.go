package problems

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"muster/offers/extension/generation"
)

// assignApplications sets Application for the problems with the data of services and group volumes. If one of those has
// a recovery command, it also does so for the outages that the recovery would end.
func (f findings) assignApplications(s *Snapshot) {
	projects := map[string]string{}
	for _, service := range s.Services {
		if service.ComposeName != "" {
			projects[service.ID] = path.Dir(service.ID)
		}
	}
	for name := range s.GroupVolumes {
		// The name is an ID such as /shop/@compose@files if its path is ambiguous.
		directory := path.Dir(strings.ReplaceAll(name, "@", "/"))
		if path.Base(directory) == generation.ComposeDir {
			projects[name] = path.Dir(directory)
		}
	}
	applicationOf := func(p Problem) string { return cmp.Or(projects[p.Subject.Name], p.Subject.Name) }

	owners := map[string]string{}
	for _, d := range s.Differences {
		owners[d.ID] = cmp.Or(projects[d.Owner], d.Owner)
	}

	recoverable := map[string]bool{}
	for n, p := range f {
		if p.Kind == RecoveryDifference {
			f[n].Application = owners[p.Subject.Name]
		}
		if !p.concernsData() {
			continue
		}
		f[n].Application = applicationOf(p)
		if p.Recovery || p.Kind == VolumeLost {
			f[n].Recovery = true
			recoverable[applicationOf(p)] = true
		}
	}
	for n, p := range f {
		if p.Kind == ServiceDown && p.Secondary && recoverable[applicationOf(p)] {
			f[n].Application = applicationOf(p)
		}
	}
}

func (p Problem) concernsData() bool {
	return p.Subject.Type == "service" && slices.Contains([]string{"volumes", "backups", "moves"}, p.Check)
}

// Entry is one item of `muster status`: all groups of an application, or any other group.
type Entry struct {
	Severity Severity // the highest of its problems, including secondary ones
	Groups   []Group  // those with a recovery command first, and then by severity
}

// Entries is Grouped with one entry per application. The most severe entries are first. Among them, those with a
// recovery command are first.
func (l List) Entries() (entries []Entry, omitted int) {
	groups, omitted := l.Groups, l.Omitted
	position := map[string]int{}
	for _, g := range groups {
		at, found := position[g.Application]
		if !found || g.Application == "" {
			at = len(entries)
			position[g.Application] = at
			entries = append(entries, Entry{Severity: g.Severity})
		}
		entries[at].Groups = append(entries[at].Groups, g)
	}

	for _, p := range l.Problems {
		at, found := position[p.Application]
		if found && p.Application != "" && compareSeverity(p.Severity, entries[at].Severity) < 0 {
			entries[at].Severity = p.Severity
		}
	}

	for _, e := range entries {
		slices.SortStableFunc(e.Groups, compareRecovery)
	}
	slices.SortStableFunc(entries, func(a, b Entry) int {
		return cmp.Or(compareSeverity(a.Severity, b.Severity), compareRecovery(a.Groups[0], b.Groups[0]))
	})
	return entries, omitted
}

func compareSeverity(a, b Severity) int {
	return slices.Index(Severities, a) - slices.Index(Severities, b)
}

func compareRecovery(a, b Group) int {
	switch {
	case a.Recovery == b.Recovery:
		return 0
	case a.Recovery:
		return -1
	}
	return 1
}
