package recovery

import "testing"

func TestOnlyAProvablyCurrentGroupCopyIsAdopted(t *testing.T) {
	type facts struct {
		GroupVolume
		found  GroupCopy
		others []GroupCopy
	}
	for name, c := range map[string]struct {
		inUse  bool
		change func(*facts)
		want   Action
	}{
		"idle":                      {false, func(*facts) {}, Adopt},
		"idle, a node is missing":   {false, func(f *facts) { f.Incomplete = true }, None},
		"in use, a node is missing": {true, func(f *facts) { f.Incomplete = true }, Adopt},
		"idle on a worker":          {false, func(f *facts) { f.found.Confined = true }, None},
		"in use on a worker":        {true, func(f *facts) { f.found.Confined = true }, Adopt},
		"both in use":               {true, func(f *facts) { f.Live.InUse = true }, None},
		"live copy was accepted":    {true, func(f *facts) { f.Accepted = true }, None},
		"live copy is awaited":      {true, func(f *facts) { f.Awaited = true }, None},
		"other data":                {true, func(f *facts) { f.found.History = "b" }, None},
		"fenced":                    {false, func(f *facts) { f.found.Generation = 6 }, None},
		"shelved":                   {false, func(f *facts) { f.found.Installed = false }, None},
		"same generation":           {false, func(f *facts) { f.found.Generation = 3 }, None},
		"older":                     {false, func(f *facts) { f.found.Generation = 1 }, Dismiss},
		"older, but in use":         {true, func(f *facts) { f.found.Generation = 1 }, None},
		"a third is newer":          {true, func(f *facts) { f.others = []GroupCopy{{Generation: 7}} }, None},
		"a third is in use":         {true, func(f *facts) { f.others = []GroupCopy{{InUse: true}} }, None},
	} {
		f := facts{found: GroupCopy{Generation: 5, History: "a", Installed: true, InUse: c.inUse}}
		f.Live = GroupCopy{Generation: 3, History: "a"}
		c.change(&f)
		if got := f.Judge(f.found, f.others); got != c.want {
			t.Errorf("%s: got action %d, want %d", name, got, c.want)
		}
	}
}
