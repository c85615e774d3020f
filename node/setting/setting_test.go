package setting_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"muster/node/setting"
)

type web struct {
	_    struct{} `section:"Web"`
	Port int      `key:"port" default:"80" help:"where it listens"`
}

type config struct {
	_       struct{}      `section:"All"`
	Wait    time.Duration `key:"wait" default:"5m" help:"how long it waits"`
	Keep    int           `key:"keep" default:"50" zero:"-1" help:"how many are kept; negative: none"`
	On      string        `key:"on" kind:"switch" default:"on" help:"whether it is on"`
	Roles   string        `key:"roles" list:"," unset:"any" example:"web,db" help:"who may, as {}"`
	Facts   string        `key:"facts" list:";" help:"what is told of it"`
	Memory  string        `key:"memory" kind:"size" help:"what it may take"`
	Rules   string        `key:"rules" kind:"json" help:"who may do what"`
	Dir     string        `key:"dir" kind:"dir" help:"where it is"`
	Share   float64       `key:"share" default:"0.5" help:"of all"`
	Loud    bool          `key:"loud" help:"say more"`
	Version string        // not a setting
	web
}

func settings() map[string]setting.Setting {
	out := map[string]setting.Setting{}
	for _, s := range setting.Of[config]() {
		out[s.Key] = s
	}
	return out
}

func TestTagsDeclareSettings(t *testing.T) {
	var got []string
	for _, s := range setting.Of[config]() {
		got = append(got, fmt.Sprintf("%s %s %s: %s", s.Section, s.Key, s.Type(), s.Help()))
	}
	want := []string{
		"All wait duration: how long it waits (default 5m)", "All keep int: how many are kept; negative: none (default 50)",
		"All on string: whether it is on (default on)", `All roles string: who may, as "web,db" (default: any)`,
		"All facts string: what is told of it", "All memory string: what it may take", "All rules string: who may do what", "All dir string: where it is",
		"All share float64: of all (default 0.5)", "All loud bool: say more", "Web port int: where it listens (default 80)",
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got\n%q\nwant\n%q", got, want)
	}
}

func TestValuesAreRead(t *testing.T) {
	t.Setenv("HOME", "/home/ann")
	rules := filepath.Join(t.TempDir(), "rules.json")
	if err := os.WriteFile(rules, []byte("\uFEFF{\"all\": true}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	known := settings()
	wait := filepath.Join(t.TempDir(), "wait")
	if err := os.WriteFile(wait, []byte("30secs\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		key   string
		value any // as decoded from a configuration file
		want  any
	}{
		{"wait", "30secs", 30 * time.Second}, {"wait", 0, time.Duration(0)}, {"wait", nil, time.Duration(0)},
		{"keep", 3, 3}, {"keep", 0, -1}, {"keep", "0x10", 16}, {"keep", 3.0, 3},
		{"on", false, "off"}, {"on", "Yes", "on"}, {"loud", "on", true}, {"loud", "no", false},
		{"roles", []any{"web", "db"}, "web,db"}, {"roles", "web; db", "web,db"}, {"roles", `{"any": ["a", "b"]}`, `{"any": ["a", "b"]}`},
		{"facts", "rack:a,zone:west", "rack:a;zone:west"}, {"facts", "cpus: 1; ports:[1-2,4-5]", "cpus:1;ports:[1-2,4-5]"}, {"facts", "owner:ann,bob", "owner:ann,bob"},
		{"facts", []any{"rack:a", "zone:west"}, "rack:a;zone:west"},
		{"memory", "64 MB", "67108864B"}, {"memory", "64MB", "64MB"},
		{"rules", map[string]any{"all": true}, `{"all":true}`}, {"rules", "file://" + rules, `{"all": true}`}, {"rules", rules, `{"all": true}`},
		{"wait", "file://" + wait, 30 * time.Second}, {"dir", "file:///x", "/x"},
		{"dir", "~/x", "/home/ann/x"}, {"dir", "/x", "/x"}, {"share", 1, 1.0}, {"port", " 8080 ", 8080},
	} {
		text, err := known[c.key].Text(c.value)
		var into config
		if err == nil {
			err = known[c.key].Set(&into, text)
		}
		if got := known[c.key].Value(&into); err != nil || got != c.want {
			t.Errorf("%s: %v: %#v, %v; want %#v", c.key, c.value, got, err, c.want)
		}
	}
	for _, c := range []struct {
		key   string
		value any
		want  string
	}{
		{"wait", 300, "a duration needs a unit, such as 300s"}, {"keep", 2.5, "expected a whole number, such as 50"},
		{"on", "maybe", "expected on or off"}, {"loud", "perhaps", "expected yes or no"}, {"memory", 64, "a size needs a unit, such as 64MB"},
		{"dir", "~ann/x", "paths that start with ~user are not supported: use an absolute path or ~/"},
		{"dir", []any{"a"}, "expected a single value, such as text"}, {"roles", []any{[]any{"a"}}, "expected a single value, such as text"},
		{"share", "half", "expected a number, such as 0.5"}, {"wait", "file:///nonexistent", "open /nonexistent: no such file or directory"}, {"roles", map[string]any{}, `expected a single value, such as "web,db"`},
	} {
		text, err := known[c.key].Text(c.value)
		if err == nil {
			err = known[c.key].Set(new(config), text)
		}
		if err == nil || err.Error() != c.want {
			t.Errorf("%s: %v: %v; want %s", c.key, c.value, err, c.want)
		}
	}
}

func TestOnlyUnsetFieldsGetTheirDefaults(t *testing.T) {
	c := config{Wait: time.Second, Keep: -1}
	if err := setting.Defaults(&c); err != nil {
		t.Fatal(err)
	}
	if want := (config{Wait: time.Second, Keep: -1, On: "on", Share: .5, web: web{Port: 80}}); c != want {
		t.Errorf("got %+v, want %+v", c, want)
	}
}
