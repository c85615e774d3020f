package setting

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/offers/mesos"
)

// Setting is a field that its tags declare:
//
//	OfferTimeout time.Duration `key:"offer_timeout" default:"5m" help:"how long a framework may hold an offer"`
//
// The tags are
//
//	key      the name in files; the flag has dashes in it, the variable is MUSTER_ and capitals
//	kind     of text that is more than that: dir, file, url, size, switch (on or off), json (or the name
//	         of a file of it, which is read) or jsonfile (or the name of a file of it, which stays one)
//	list     what stands between the parts of a text that is a list
//	default  the value of a field that is not set
//	unset    in words, what is so where no value is the default
//	zero     the value of a 0 that somebody gives, where that is not the default either
//	example  a value, for errors and for {} in help
//	help     what it does
//
// A field called _ with the tag section is the title of those that follow.
type Setting struct {
	Key, Kind, Section, Default string

	list, unset, zero, example, help string

	field []int
	typ   reflect.Type
}

var duration = reflect.TypeFor[time.Duration]()

// Of returns the settings that a struct declares, in its order, with those of embedded structs.
func Of[T any]() []Setting {
	section := ""
	return fields(reflect.TypeFor[T](), nil, &section)
}

func fields(t reflect.Type, above []int, section *string) (out []Setting) {
	for i := range t.NumField() {
		f := t.Field(i)
		at := append(above[:len(above):len(above)], i)
		*section = cmp.Or(f.Tag.Get("section"), *section)
		key := f.Tag.Get("key")
		switch {
		case f.Anonymous:
			out = append(out, fields(f.Type, at, section)...)
		case key != "":
			tag := f.Tag.Get
			out = append(out, Setting{
				Key: key, Kind: tag("kind"), Section: *section, field: at, typ: f.Type,
				list: tag("list"), Default: tag("default"), unset: tag("unset"), zero: tag("zero"), example: tag("example"), help: tag("help"),
			})
		}
	}
	return out
}

// Type is that of a flag: bool, int, float64, duration or string.
func (s Setting) Type() string {
	if s.typ == duration {
		return "duration"
	}
	return s.typ.Kind().String()
}

// Help says in one line what the setting does, with its default.
func (s Setting) Help() string {
	text := strings.Replace(s.help, "{}", quoted(s.example), 1)
	switch {
	case s.Default != "":
		text += " (default " + quoted(s.Default) + ")"
	case s.unset != "":
		text += " (default: " + s.unset + ")"
	}
	return text
}

// quoted is a value as it stands in a sentence.
func quoted(value string) string {
	if strings.ContainsAny(value, " ,;|=[") && !strings.HasPrefix(value, "{") {
		return `"` + value + `"`
	}
	return value
}

// Value is what the setting is in config, a pointer to the struct that declares it.
func (s Setting) Value(config any) any { return s.of(config).Interface() }

// Unset reports whether the setting is to have its default in config.
func (s Setting) Unset(config any) bool { return s.of(config).IsZero() }

func (s Setting) of(config any) reflect.Value {
	return reflect.ValueOf(config).Elem().FieldByIndex(s.field)
}

// Set reads text into config, a pointer to the struct that declares the setting; no text leaves
// it unset. The error does not name the setting.
func (s Setting) Set(config any, text string) error {
	if text = strings.TrimSpace(text); text == "" {
		s.of(config).SetZero()
		return nil
	}
	text, err := s.content(text)
	if err != nil {
		return err
	}
	value, err := s.read(text)
	if err != nil {
		return err
	}
	if reflect.ValueOf(value).IsZero() && s.zero != "" {
		if value, err = s.read(s.zero); err != nil {
			return err
		}
	}
	s.of(config).Set(reflect.ValueOf(value))
	return nil
}

// content is what a setting is given by file:///path, as all flags of Mesos can be, and by the mere
// name of a file where JSON is expected. Settings that are files or directories are its path.
func (s Setting) content(text string) (string, error) {
	name, isFile := strings.CutPrefix(text, "file://")
	switch {
	case s.Kind == "dir" || s.Kind == "file":
		return name, nil
	case s.Kind == "url" || s.Kind == "jsonfile" || !isFile && (s.Kind != "json" || text[0] == '{'):
		return text, nil
	}
	name, err := Home(name)
	if err != nil {
		return "", err
	}
	body, err := os.ReadFile(name)
	if text = strings.TrimSpace(string(mesos.Text(body))); err == nil && text == "" {
		err = fmt.Errorf("%s is empty", name)
	}
	return text, err
}

func (s Setting) read(text string) (any, error) {
	switch {
	case s.typ == duration:
		return Duration(text)
	case s.typ.Kind() == reflect.Bool:
		return Bool(text)
	case s.typ.Kind() == reflect.Int:
		n, err := strconv.ParseInt(text, 0, strconv.IntSize)
		if err != nil {
			return nil, fmt.Errorf("expecting a whole number, as %s", s.like("3"))
		}
		return int(n), nil
	case s.typ.Kind() == reflect.Float64:
		x, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return nil, fmt.Errorf("expecting a number, as %s", s.like("0.5"))
		}
		return x, nil
	}
	if s.list != "" {
		return separated(text, s.list), nil
	}
	switch s.Kind {
	case "switch":
		on, err := Bool(text)
		if err != nil {
			return nil, errors.New("expecting on or off")
		}
		return map[bool]string{true: "on", false: "off"}[on], nil
	case "size":
		if _, err := mesos.ParseBytes(text); err == nil {
			return text, nil
		}
		n, err := Size(text)
		return strconv.FormatInt(n, 10) + "B", err
	case "dir", "file":
		return Home(text)
	}
	return text, nil
}

// like is a value of the setting.
func (s Setting) like(any string) string { return cmp.Or(s.example, s.Default, any) }

// Text converts a value from a configuration file to the text that Set parses. It joins lists with the
// setting's separator, and writes maps as JSON or as name:value pairs if the setting accepts them.
func (s Setting) Text(value any) (string, error) {
	switch v := value.(type) {
	case nil:
		return "", nil
	case string:
		return v, nil
	case bool, int, int64, uint64:
		return fmt.Sprint(v), nil
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64), nil
	case json.Number:
		if x, err := v.Float64(); err == nil && strings.ContainsAny(v.String(), ".eE") {
			return s.Text(x) // 3.0 and 1e3 are valid whole numbers
		}
		return v.String(), nil
	case []any:
		if s.list == "" {
			break
		}
		var parts []string
		for _, part := range v {
			text, err := Setting{}.Text(part)
			if err != nil {
				return "", err
			}
			parts = append(parts, text)
		}
		return strings.Join(parts, s.list), nil
	case map[string]any:
		if strings.HasPrefix(s.Kind, "json") {
			text, err := json.Marshal(v)
			return string(text), err
		}
		if s.list == ";" { // name:value pairs, such as attributes
			var pairs []string
			for _, name := range slices.Sorted(maps.Keys(v)) {
				text, err := Setting{}.Text(v[name])
				if err != nil {
					return "", fmt.Errorf("%.80q: %w", name, err)
				}
				pairs = append(pairs, name+":"+text)
			}
			return strings.Join(pairs, s.list), nil
		}
	}
	return "", fmt.Errorf("expecting one value, as %s", quoted(s.like("text")))
}

// Defaults sets each unset field of config, a pointer to a T, to its default.
func Defaults[T any](config *T) error {
	for _, s := range Of[T]() {
		if s.Default == "" || !s.Unset(config) {
			continue
		}
		if err := s.Set(config, s.Default); err != nil {
			return fmt.Errorf("%s: default %q: %w", s.Key, s.Default, err)
		}
	}
	return nil
}
