package browse

import (
	"net/http"
	"slices"
	"strings"

	"muster/node/api"
	"muster/node/api/listing"
	"muster/node/api/nodetable"
)

// nodeTable lists the nodes with their stored facts and the health of their services.
func (c *cluster) nodeTable(q listing.Query) (any, error) {
	filter, err := nodetable.ParseFilter(q.Values, "search", "sort", "limit", "offset", "have", "id", "values")
	if err != nil {
		return nil, api.Errorf(http.StatusBadRequest, "%v", err)
	}
	if err := filter.Check(c.facts); err != nil {
		return nil, api.Errorf(http.StatusServiceUnavailable, "cannot apply the filter: %v", err)
	}
	rows, err := listing.NewTopRows(q, nodeColumns, "name")
	if err != nil {
		return nil, err
	}
	all, words, ids := c.nodeRows(), strings.Fields(q.Search), q.Filter("id")
	l := &listing.List{Total: len(all), States: map[string]int{}}
	notes := nodetable.Notes{Healths: map[nodetable.Health]int{}, Unmatched: slices.Clone(filter.Selector.Nodes)}
	slices.SortStableFunc(all, func(a, b *nodeRow) int { return strings.Compare(a.Name, b.Name) }) // breaks ties
	for _, r := range all {
		c.pause()
		member := c.addFacts(r, &filter)
		if !filter.MatchesServices(&r.Row) {
			continue
		}
		notes.Unmatched = slices.DeleteFunc(notes.Unmatched, func(name string) bool {
			return nodetable.Selector{Nodes: []string{name}}.Selects(member)
		})
		if !r.hasID(ids) || !filter.MatchesMachine(&r.Row, member, c.now) || !r.containsAll(words) {
			continue
		}
		state, health := filter.MatchesState(&r.Row), filter.MatchesHealth(&r.Row)
		if health {
			l.States[r.State]++
			if r.OutOfService != "" && r.OutOfService != r.State {
				l.States[r.OutOfService]++
			}
		}
		if state {
			notes.Healths[r.Health]++
		}
		if state && health {
			l.Matched++
			rows.Add(r)
		}
	}
	if c.facts.Err != nil {
		notes.Warning = c.facts.Err.Error()
	}
	if q.Has("values") {
		notes.Values = c.filterValues(all)
	}
	l, err = encodeNodes(l, q, rows.Page(q))
	return struct {
		*listing.List
		nodetable.Notes
	}{l, notes}, err
}

// addFacts completes a row. It returns the node's stored name, pool and labels, which the node cannot forge.
func (c *cluster) addFacts(r *nodeRow, filter *nodetable.Filter) nodetable.Member {
	member, stored := c.facts.Members[r.Peer]
	if stored {
		r.SetMember(member)
	}
	r.SetServices(c.facts.Services[r.Agent], func(s nodetable.Service) bool {
		return c.seesService(s.ID) && filter.IncludesService(s.ID)
	})
	if c.facts.Err != nil {
		r.Health = nodetable.Unknown
	}
	if r.Offline() && !r.lastSeen.IsZero() {
		r.LastContact = r.lastSeen.Unix()
	}
	return member
}

// filterValues returns the values that occur in rows, by the name of their filter.
func (c *cluster) filterValues(rows []*nodeRow) map[string][]string {
	values, seen := map[string][]string{}, map[[2]string]bool{}
	add := func(filter, value string) {
		if key := [2]string{filter, value}; value != "" && !seen[key] {
			seen[key], values[filter] = true, append(values[filter], value)
		}
	}
	for _, r := range rows {
		add("site", r.SiteName)
		add("pool", r.Pool)
		add("version", r.Version)
		for _, label := range r.Labels {
			add("label", label)
		}
		for _, s := range c.facts.Services[r.Agent] {
			if c.seesService(s.ID) {
				add("service", s.ID)
			}
		}
	}
	for _, list := range values {
		slices.Sort(list)
	}
	return values
}

// minIDSearch is the shortest text that is searched in IDs. Shorter words occur in random IDs by chance.
const minIDSearch = 6

// containsAll reports whether each of the lower-case words occurs in one of the row's texts.
func (r *nodeRow) containsAll(words []string) bool {
	if len(words) == 0 {
		return true
	}
	texts := slices.Concat(r.Labels, r.Attributes, []string{
		r.Name, r.Hostname, r.Zone, r.Pool, r.Role, r.Address, r.SiteName, r.Version, r.OS,
	})
	if len(words) == 1 && len(words[0]) >= minIDSearch {
		texts = append(texts, r.Agent, r.Peer)
	}
	for _, s := range r.Unhealthy {
		texts = append(texts, s.ID, string(nodetable.Unhealthy))
	}
	text := strings.ToLower(strings.Join(texts, " "))
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
}
