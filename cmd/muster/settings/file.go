package settings

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/viper"

	"muster/cmd/muster/deffile"
	"muster/node/config"
	"muster/node/config/setting"
	"muster/node/frameworks/definition"
)

// readFile returns the text of each setting in a file, by key.
func readFile(name string) (map[string]string, error) {
	text, err := deffile.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return parseFile(name, format(name), text, nil)
}

// salvageFile is like readFile, but reads only the given keys. If the file has a syntax error, it still returns the
// values from lines that parse on their own.
func salvageFile(name string, keys []string) (map[string]string, error) {
	text, err := deffile.ReadFile(name)
	if err != nil {
		return nil, err
	}
	values, err := parseFile(name, format(name), text, keys)
	if err == nil {
		return values, nil
	}
	values = map[string]string{}
	for line := range bytes.Lines(text) {
		// Without the file's name, a line of JSON is read as YAML. The outer err describes what is wrong with the file.
		one, _ := parseFile("", format(name), bytes.Trim(line, " \t\r\n{},"), keys)
		maps.Copy(values, one)
	}
	return values, err
}

// parseFile parses the settings in text. If only is not nil, just the keys that it lists are parsed.
func parseFile(name, format string, text []byte, only []string) (map[string]string, error) {
	fields, position, err := decode(name, format, text)
	if err != nil {
		return nil, err
	}
	out := map[string]string{}
	for _, typed := range slices.Sorted(maps.Keys(fields)) {
		if only != nil && !slices.Contains(only, strings.ToLower(typed)) {
			continue
		}
		s, ok := lookup(typed)
		if !ok {
			return nil, fmt.Errorf("%s: unknown setting %.80q; %s", position(typed), typed, suggest(typed))
		}
		if _, twice := out[s.Key]; twice {
			return nil, fmt.Errorf("%s: %s is set twice, in different letter case", position(typed), s.Key)
		}
		// Reject a TOML floating-point number for a string setting, because parsing has lost its original text.
		if _, lossy := fields[typed].(float64); lossy && s.Type() == "string" {
			return nil, fmt.Errorf("%s: %s: expecting a string; put the value in quotes", position(typed), s.Key)
		}
		if out[s.Key], err = s.Text(fields[typed]); err != nil {
			return nil, fmt.Errorf("%s: %s: %w", position(typed), s.Key, err)
		}
	}
	return out, nil
}

// decode returns the top-level fields of a settings file, and a function that returns a field's position for error
// messages.
func decode(name, format string, text []byte) (map[string]any, func(path ...string) string, error) {
	fields, wholeFile := map[string]any{}, func(...string) string { return name }
	if format != "yaml" {
		decoder, err := viper.NewCodecRegistry().Decoder(format)
		if err == nil {
			err = decoder.Decode(text, fields)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", name, err)
		}
		return fields, wholeFile, nil
	}
	documents, err := deffile.Parse(name, text, expectsString)
	switch {
	case err != nil || len(documents) == 0:
		return nil, wholeFile, err
	case len(documents) > 1:
		return nil, nil, fmt.Errorf("%s: the configuration file must contain only one document", documents[1].Position())
	}
	return documents[0].Fields, documents[0].Position, nil
}

// format returns the format of a file by its extension. "yaml" is the default and includes JSON.
func format(name string) string {
	extension := strings.ToLower(strings.TrimPrefix(filepath.Ext(name), "."))
	if slices.Contains([]string{"toml", "env", "dotenv"}, extension) {
		return extension
	}
	return "yaml"
}

func lookup(key string) (setting.Setting, bool) {
	for _, s := range config.Settings() {
		if strings.EqualFold(s.Key, key) {
			return s, true
		}
	}
	return setting.Setting{}, false
}

func suggest(key string) string {
	var keys []string
	for _, s := range config.Settings() {
		keys = append(keys, s.Key)
	}
	if meant := definition.ClosestName(key, keys); meant != "" {
		return fmt.Sprintf("did you mean %q?", meant)
	}
	return "see `muster daemon --help` for all settings (write _ instead of - in the file)"
}

// expectsString reports whether the value at path must be read as a string, even if it looks like a number.
func expectsString(path []string) bool {
	if len(path) == 0 {
		return false
	}
	s, ok := lookup(path[0])
	switch {
	case !ok:
		return false
	case len(path) == 1:
		return s.Type() == "string" || s.Type() == "duration"
	}
	return s.HasStringField(path[len(path)-1])
}
