package taskclient

import "testing"

func TestCopyArguments(t *testing.T) {
	for args, want := range map[[2]string]*Copy{
		{"web:/a", "."}:        {Target: "web", Download: true, source: "/a", destination: "."},
		{"./a:b", "web:/c:d"}:  {Target: "web", source: "./a:b", destination: "/c:d"},
		{"/a:b", "shop/web:c"}: {Target: "shop/web", source: "/a:b", destination: "c"},
		{"/shop/web:/a", "/b"}: {Target: "/shop/web", Download: true, source: "/a", destination: "/b"},
		{"/a:b", "/c:d"}:       nil,
		{"a:b", "c:d"}:         nil,
		{"a", "b"}:             nil,
		{"web:", "b"}:          nil,
		{":a", "b"}:            nil,
	} {
		var got Copy
		err := got.ParseArgs("TASK", args[0], args[1])
		if (err != nil) != (want == nil) || (want != nil && got != *want) {
			t.Errorf("%q: got %+v, %v, want %+v", args, got, err, want)
		}
	}
}

func FuzzCopyArguments(f *testing.F) {
	f.Add("/shop/web:/a", "./b:c")
	f.Fuzz(func(t *testing.T, source, destination string) {
		var p Copy
		if p.ParseArgs("TASK", source, destination) != nil {
			return
		}
		got := [2]string{p.source, p.Target + ":" + p.destination}
		if p.Download {
			got = [2]string{p.Target + ":" + p.source, p.destination}
		}
		if p.Target == "" || got != [2]string{source, destination} {
			t.Errorf("%q and %q were parsed as %+v", source, destination, p)
		}
	})
}
