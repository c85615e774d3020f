package setting_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"muster/node/config/setting"
)

type web struct {
	_    struct{} `section:"Web"`
	Port int      `key:"port" default:"80" help:"port to listen on"`
}

type config struct {
	_       struct{}      `section:"All"`
	Wait    time.Duration `key:"wait" default:"5m" help:"how long to wait"`
	Keep    int           `key:"keep" default:"50" zero:"-1" help:"number to keep; negative keeps none"`
	On      string        `key:"on" kind:"switch" default:"on" help:"enable the feature"`
	Roles   string        `key:"roles" list:"," unset:"any" example:"web,db" help:"allowed roles, such as {}"`
	Facts   string        `key:"facts" list:";" help:"attributes of the node"`
	Memory  string        `key:"memory" kind:"size" help:"memory limit"`
	Rules   string        `key:"rules" kind:"json" help:"access rules"`
	Dir     string        `key:"dir" kind:"dir" help:"data directory"`
	Share   float64       `key:"share" default:"0.5" help:"share of the total"`
	Loud    bool          `key:"loud" help:"log more details"`
	Version string        // not a setting
	web
}

func settings() map[string]setting.Setting {
	out := map[string]setting.Setting{}
	for _, s := range setting.FromStruct[config]() {
		out[s.Key] = s
	}
	return out
}

func TestTagsDeclareSettings(t *testing.T) {
	var got []string
	for _, s := range setting.FromStruct[config]() {
		got = append(got, fmt.Sprintf("%s %s %s: %s", s.Section, s.Key, s.Type(), s.Help()))
	}
	want := []string{
		"All wait duration: how long to wait (default 5m)", "All keep int: number to keep; negative keeps none (default 50)",
		"All on string: enable the feature (default on)", `All roles string: allowed roles, such as "web,db" (default: any)`,
		"All facts string: attributes of the node", "All memory string: memory limit", "All rules string: access rules", "All dir string: data directory",
		"All share float64: share of the total (default 0.5)", "All loud bool: log more details", "Web port int: port to listen on (default 80)",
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
		{"memory", "64 MB", "64 MB"}, {"memory", "64MB", "64MB"},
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
			t.Errorf("setting %s = %v was read as %#v (error %v), want %#v", c.key, c.value, got, err, c.want)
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
	if err := setting.ApplyDefaults(&c, setting.FromStruct[config]()); err != nil {
		t.Fatal(err)
	}
	if want := (config{Wait: time.Second, Keep: -1, On: "on", Share: .5, Port: 80}); c != want {
		t.Errorf("got %+v, want %+v", c, want)
	}
}
