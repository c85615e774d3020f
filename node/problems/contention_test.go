package problems

import "testing"

func TestNeighborIsNamedOnlyToThoseWhoMaySeeIt(t *testing.T) {
	const hidden = "another team's workload"
	shop := Filter{Group: "/shop"}
	for _, c := range []struct {
		reader       Filter
		behind, want string
	}{
		{Filter{}, "/etl/load", "/etl/load"},
		{Filter{}, "framework Spark Pi", "framework Spark Pi"},
		{Filter{HideFrameworks: true}, "framework Spark Pi", hidden},
		{shop, "/etl/load", hidden},
		{shop, "/shopping/load", hidden},
		{shop, "job etl.load", hidden},
		{shop, "framework /shop/x", hidden},
		{shop, "/shop/db", "/shop/db"},
		{shop, "job shop.report", "job shop.report"},
		{shop, "", "processes outside the node's tasks"},
	} {
		s := parse(t, `'nodes': [{'peer': 'a', 'name': 'node3'}], 'services': [{'id': '/shop/web'}],
			'contention': [{'service': '/shop/web', 'peer': 'a', 'share': 0.31, 'behindShare': 0.9, 'behind': '`+c.behind+`'}]`)
		got := c.reader.Select(s, Find(s)).Problems
		if want := "/shop/web waited 31% of the time on node3, mostly behind " + c.want; len(got) != 1 || got[0].Cause != want {
			t.Errorf("%+v: got %+v, want %q", c.reader, got, want)
		}
	}
}
