package nodetable

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/node/config/setting"
)

// Filter selects the rows that meet all of its conditions. A list requires any one of its values.
type Filter struct {
	Selector Selector

	services, sites, versions, systems, roles, states []string

	healths    []Health
	minDisk    float64 // percent
	offlineFor time.Duration
}

var states = []string{
	"online", "offline", "up", "silent", "unreachable", "awaited", Draining, Drained, Deactivated,
}

// ParseFilter parses query parameters. It rejects empty values and unknown parameters, because ignoring them would
// select more nodes. The caller handles the parameters in others.
func ParseFilter(query url.Values, others ...string) (f Filter, err error) {
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if slices.Contains(others, name) {
			continue
		}
		for value := range strings.SplitSeq(strings.Join(query[name], ","), ",") {
			if err := f.add(name, value); err != nil {
				return Filter{}, fmt.Errorf("%.40s is %.40q: %w", name, value, err)
			}
		}
	}
	return f, nil
}

func (f *Filter) add(name, value string) (err error) {
	if value == "" {
		return errors.New("give a value, or omit the filter")
	}
	switch name {
	case "name":
		f.Selector.Nodes = append(f.Selector.Nodes, value)
	case "pool":
		f.Selector.Pools = append(f.Selector.Pools, value)
	case "label":
		return f.addLabel(value)
	case "service":
		f.services = append(f.services, path.Join("/", value))
	case "site":
		f.sites = append(f.sites, value)
	case "version":
		f.versions = append(f.versions, value)
	case "os":
		f.systems = append(f.systems, strings.ToLower(value))
	case "role":
		f.roles = append(f.roles, value)
	case "state":
		return addChoice(&f.states, value, states)
	case "health":
		return addChoice(&f.healths, Health(value), healths)
	case "disk":
		percent, err := strconv.Atoi(strings.TrimSuffix(value, "%"))
		if f.minDisk = float64(percent); err != nil || percent < 0 || percent > 100 {
			return errors.New("use a percentage from 0 to 100")
		}
	case "offline_for":
		if f.offlineFor, err = setting.ParseDuration(value); err != nil || f.offlineFor <= 0 {
			return errors.New("use a duration such as 10m")
		}
	default:
		return errors.New("there is no such filter")
	}
	return nil
}

func addChoice[T ~string](list *[]T, value T, choices []T) error {
	if !slices.Contains(choices, value) {
		return fmt.Errorf("use one of %v", choices)
	}
	*list = append(*list, value)
	return nil
}

func (f *Filter) addLabel(label string) error {
	key, value, _ := strings.Cut(label, "=")
	if old, repeated := f.Selector.Labels[key]; value == "" || repeated && old != value {
		return errors.New("use KEY=VALUE, with one value for each key")
	}
	if f.Selector.Labels == nil {
		f.Selector.Labels = map[string]string{}
	}
	f.Selector.Labels[key] = value
	return nil
}

// Check returns an error if the filter depends on facts that are missing.
func (f *Filter) Check(facts *Facts) error {
	needsMembers := !f.Selector.isZero() || f.systems != nil || f.minDisk > 0
	if f.services != nil || f.healths != nil || needsMembers && len(facts.Members) == 0 {
		return facts.Err
	}
	return nil
}

// IncludesService reports whether the health of a row should take a service into account.
func (f *Filter) IncludesService(id string) bool { return allows(f.services, id) }

// MatchesServices reports whether a node has one of the requested services.
func (f *Filter) MatchesServices(r *Row) bool { return f.services == nil || r.Services > 0 }

// MatchesMachine applies the conditions other than those on services, state and health.
func (f *Filter) MatchesMachine(r *Row, member Member, now time.Time) bool {
	release, _, _ := strings.Cut(r.Version, "+")
	runs := func(system string) bool { return strings.Contains(strings.ToLower(r.OS), system) }
	site, _, _ := strings.Cut(r.SiteName, " +") // in "shop1 +2", the number of other nodes can change
	return f.Selector.Selects(member) &&
		(allows(f.sites, r.Site) || allows(f.sites, r.SiteName) || allows(f.sites, site)) &&
		(allows(f.versions, r.Version) || allows(f.versions, release)) && allows(f.roles, r.Role) &&
		r.Disk.Percent() >= f.minDisk && (f.systems == nil || slices.ContainsFunc(f.systems, runs)) &&
		(f.offlineFor == 0 || r.LastContact > 0 && now.Sub(time.Unix(r.LastContact, 0)) >= f.offlineFor)
}

// MatchesState applies the condition on the state.
func (f *Filter) MatchesState(r *Row) bool {
	class := "online"
	if r.Offline() {
		class = "offline"
	}
	return allows(f.states, r.State) || allows(f.states, class) || allows(f.states, r.OutOfService)
}

// MatchesHealth applies the condition on the health.
func (f *Filter) MatchesHealth(r *Row) bool { return allows(f.healths, r.Health) }

func allows[T comparable](list []T, value T) bool { return list == nil || slices.Contains(list, value) }
