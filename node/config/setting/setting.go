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

// Setting describes a struct field that is declared as a setting by its tags:
//
//	OfferTimeout time.Duration `key:"offer_timeout" default:"5m" help:"how long a framework may hold an offer"`
//
// The tags are:
//
//	key      the name in files; the flag uses dashes, and the variable is MUSTER_ plus the name in upper case
//	kind     the type of a string: dir, file, url, size, switch (on or off), json (inline, or a file that is read)
//	         or jsonfile (inline, or a file name that is kept as it is)
//	list     the separator, if the value is a list
//	enum     the valid values, which editors offer; the struct's package validates them
//	default  the value to use if the field is unset; a bool gets it only from Set, because false is a value too
//	unset    a description of the behavior when unset, if no value expresses it
//	zero     the value to use for an explicit 0, which would otherwise mean unset
//	example  an example value, for error messages and for {} in help
//	help     the help text
//
// A field named _ with the tag section starts a section with that title.
type Setting struct {
	Key, Kind, Section, Default string

	list, enum, unset, zero, example, help string

	field []int
	typ   reflect.Type
}

var duration = reflect.TypeFor[time.Duration]()

// FromStruct returns the settings that a struct and its embedded structs declare, in declaration order.
func FromStruct[T any]() []Setting {
	section := ""
	return fields(reflect.TypeFor[T](), nil, &section)
}

func fields(t reflect.Type, above []int, section *string) (out []Setting) {
	out = make([]Setting, 0, t.NumField())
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
				list: tag("list"), enum: tag("enum"), Default: tag("default"), unset: tag("unset"),
				zero: tag("zero"), example: tag("example"), help: tag("help"),
			})
		}
	}
	return out
}

// Type returns the flag type: bool, int, float64, duration or string.
func (s Setting) Type() string {
	if s.typ == duration {
		return "duration"
	}
	return s.typ.Kind().String()
}

// Enum returns the valid values, or none if the setting is not an enumeration.
func (s Setting) Enum() []string { return strings.Fields(s.enum) }

// AcceptsList reports whether a file may give the value as a list.
func (s Setting) AcceptsList() bool { return s.list != "" }

// AcceptsMap reports whether a file may give the value as a map.
func (s Setting) AcceptsMap() bool { return strings.HasPrefix(s.Kind, "json") || s.list == ";" }

// Help returns the setting's one-line help text, including its default.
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

// quoted quotes a value for use in a sentence, if necessary.
func quoted(value string) string {
	if strings.ContainsAny(value, " ,;|=[") && !strings.HasPrefix(value, "{") {
		return `"` + value + `"`
	}
	return value
}

// Value returns the setting's value in config, which is a pointer to the struct that declares it.
func (s Setting) Value(config any) any { return s.of(config).Interface() }

// IsUnset reports whether the setting is unset in config, so that its default applies.
func (s Setting) IsUnset(config any) bool { return s.of(config).IsZero() && !s.isBoolWithDefault() }

func (s Setting) isBoolWithDefault() bool { return s.typ.Kind() == reflect.Bool && s.Default != "" }

func (s Setting) of(config any) reflect.Value {
	return reflect.ValueOf(config).Elem().FieldByIndex(s.field)
}

// Set parses text into config, which is a pointer to the struct that declares the setting. Empty text unsets the
// setting. The error does not include the setting's name.
func (s Setting) Set(config any, text string) error {
	text = strings.TrimSpace(text)
	if text == "" && s.isBoolWithDefault() {
		text = s.Default
	}
	if text == "" {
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

// content resolves a setting value that refers to a file. As in Mesos, file:///path is replaced by the file's content.
// So is a plain file name where JSON is expected. For settings whose value is itself a path, the path is returned.
func (s Setting) content(text string) (string, error) {
	name, isFile := strings.CutPrefix(text, "file://")
	switch {
	case s.Kind == "dir" || s.Kind == "file":
		return name, nil
	case s.Kind == "url" || s.Kind == "jsonfile" || !isFile && (s.Kind != "json" || text[0] == '{'):
		return text, nil
	}
	name, err := ExpandHome(name)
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
		return ParseDuration(text)
	case s.typ.Kind() == reflect.Bool:
		return ParseBool(text)
	case s.typ.Kind() == reflect.Int:
		n, err := strconv.ParseInt(text, 0, strconv.IntSize)
		if err != nil {
			return nil, fmt.Errorf("expected a whole number, such as %s", s.like("3"))
		}
		return int(n), nil
	case s.typ.Kind() == reflect.Float64:
		x, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return nil, fmt.Errorf("expected a number, such as %s", s.like("0.5"))
		}
		return x, nil
	}
	if s.list != "" {
		return normalizeList(text, s.list), nil
	}
	switch s.Kind {
	case "autoswitch":
		if strings.EqualFold(text, "auto") {
			return "auto", nil
		} else if _, err := ParseBool(text); err != nil {
			return nil, errors.New("expected on or off, or auto")
		}
		fallthrough
	case "switch":
		on, err := ParseBool(text)
		if err != nil {
			return nil, errors.New("expected on or off")
		}
		return map[bool]string{true: "on", false: "off"}[on], nil
	case "size":
		_, err := mesos.ParseBytes(text)
		return text, err
	case "dir", "file":
		return ExpandHome(text)
	}
	return text, nil
}

// like returns an example value of the setting for error messages. It uses the example tag, or else the default value,
// or else the given fallback.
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
	return "", fmt.Errorf("expected a single value, such as %s", quoted(s.like("text")))
}

// ApplyDefaults sets each unset field of config to its default. The settings must come from FromStruct[T].
func ApplyDefaults[T any](config *T, settings []Setting) error {
	for _, s := range settings {
		if s.Default == "" || !s.IsUnset(config) {
			continue
		}
		if err := s.Set(config, s.Default); err != nil {
			return fmt.Errorf("%s: default %q: %w", s.Key, s.Default, err)
		}
	}
	return nil
}
