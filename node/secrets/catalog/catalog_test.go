package catalog

import (
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
	"testing"
)

func TestScopeAdmits(t *testing.T) {
	for _, c := range []struct {
		name     string
		scope    Scope
		consumer Consumer
		want     bool
	}{
		{"/shop/pw", Scope{Group: "/shop"}, Consumer{Service: "/shop/a/web"}, true},
		{"/shop/pw", Scope{Group: "/shop"}, Consumer{Job: "shop.report"}, true},
		{"/shop/pw", Scope{Group: "/shop"}, Consumer{Service: "/shopping/web"}, false},
		{"/shop/pw", Scope{Group: "/shop"}, Consumer{Service: "/shop.web"}, false},
		{"/shop/pw", Scope{Group: "/shop"}, Consumer{Job: "shopping.report"}, false},
		{"/shop/pw", Scope{Group: "/shop"}, Consumer{Role: "shop"}, false},
		{"/pw", Scope{Group: "/"}, Consumer{Role: "any"}, true},
		{"/pw", Scope{Role: "a"}, Consumer{Service: "/web", Role: "a/b"}, true},
		{"/pw", Scope{Role: "a"}, Consumer{Service: "/web", Role: "*"}, false},
		{"/pw", Scope{Role: "a"}, Consumer{}, false},
		{"/shop/pw", Scope{Role: "a"}, Consumer{Role: "a"}, true},
		{"/shop/pw", Scope{Role: "a"}, Consumer{Service: "/blog/web", Role: "a"}, false},
	} {
		if err := (Item{Name: c.name, Scope: c.scope}).CheckScope(c.consumer); (err == nil) != c.want {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestInvalidNamesAreRejected(t *testing.T) {
	for _, name := range []string{"", "/", "a//b", "a/", "../a", "a/./b", "a b", "a?b", "a\n", strings.Repeat("a", 256)} {
		if clean, err := CleanName(name); err == nil {
			t.Errorf("%q was accepted as %q", name, clean)
		}
	}
}

func TestInvalidContentIsRejected(t *testing.T) {
	for want, c := range map[string]Content{
		"is required":         nil,
		"over the limit of 4": Value(make([]byte, MaxConfigSize+1)),
		"2001 files":          make(Content, MaxFiles+1),
		`"../a": the path`:    {{Path: "../a"}},
		`"/a": the path`:      {{Path: "/a"}},
		`"": the path`:        {{}, {Path: "a"}},
		`".": the path`:       {{Path: "."}},
		"listed twice":        {{Path: "a"}, {Path: "a"}},
		"is not a directory":  {{Path: "a"}, {Path: "a/b/c"}},
		"mode 04755":          {{Mode: 0o4755}},
		"needs a path":        {{Dir: true}},
	} {
		if err := c.Validate(Config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	for _, c := range []Content{Value(nil), {{Path: ".", Dir: true}}} {
		if err := c.Validate(Config); err != nil || c.Validate(Secret) == nil {
			t.Errorf("%v must be valid only as a config: %v", c, err)
		}
	}
}

func FuzzParseReference(f *testing.F) {
	f.Add("secret:/shop/pw?version=3&mode=0440&uid=70&gid=0", "")
	f.Add("config:/shop", "nginx")
	f.Add("db", "password")
	f.Fuzz(func(t *testing.T, name, key string) {
		r, err := ParseReference(name, key)
		if err != nil {
			return
		}
		r.Plain = false
		if again, err := ParseReference(r.String(), ""); err != nil || !reflect.DeepEqual(again, r) {
			t.Errorf("%v is parsed as %v, %v", r, again, err)
		}
	})
}

func TestFilesAreCountedBeforeDecoding(t *testing.T) {
	files := func(n int) string { return `"files":[{}` + strings.Repeat(",{}", n-1) + `]` }
	for fields, want := range map[string]int{
		files(MaxFiles): MaxFiles, files(maxDecodedFiles + 1): 0,
		files(maxDecodedFiles+1) + `,"files":[]`: 0, `"x":1`: 0,
	} {
		var r SetRequest
		if err := json.Unmarshal([]byte("{"+fields+"}"), &r); len(r.Files) != want || (err == nil) != (want > 0) {
			t.Errorf("%d bytes: got %d files and %v, want %d", len(fields), len(r.Files), err, want)
		}
	}
}

func TestImpliedDirectoriesAreLimited(t *testing.T) {
	for depth, valid := range map[int]bool{3: true, 505: false} {
		var c Content
		for i := range MaxFiles {
			c = append(c, File{Path: strconv.Itoa(i) + strings.Repeat("/d", depth)})
		}
		if err := c.Validate(Config); (err == nil) != valid {
			t.Errorf("depth %d: got %v, want valid = %v", depth, err, valid)
		}
	}
}
