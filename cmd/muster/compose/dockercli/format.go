package dockercli

import (
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strings"

	"muster/cmd/muster/output"
)

// Print prints one line for each row. The format is json, or a template with an optional prefix "table ".
//
// A template can only name fields. Package text/template would keep the linker from removing unused methods.
func Print[T any](w io.Writer, format string, rows []T) error {
	if format == "json" {
		format = "{{json .}}"
	}
	format, table := strings.CutPrefix(strings.ReplaceAll(format, `\t`, "\t"), "table ")
	var lines []string
	if table {
		lines = append(lines, strings.ToUpper(regexp.MustCompile(action).ReplaceAllString(format, "$2")))
	}
	for _, row := range rows {
		line, err := expand(format, row)
		if err != nil {
			return fmt.Errorf("--format: %w", err)
		}
		lines = append(lines, line)
	}
	var cells [][]string
	for _, line := range lines {
		if table {
			cells = append(cells, strings.Split(line, "\t"))
		} else if _, err := fmt.Fprintln(w, line); err != nil {
			return err
		}
	}
	out := &output.Printer{W: w}
	if table {
		out.Columns(cells)
	}
	return out.Err
}

const action = `\{\{\s*(json\s+)?\.(\w*)\s*\}\}`

func expand(format string, row any) (line string, err error) {
	pattern := regexp.MustCompile(action)
	if strings.Contains(pattern.ReplaceAllString(format, ""), "{{") {
		return "", fmt.Errorf("%q has an action other than {{.FIELD}} and {{json .FIELD}}: use json", format)
	}
	line = pattern.ReplaceAllStringFunc(format, func(text string) string {
		m, value := pattern.FindStringSubmatch(text), reflect.ValueOf(row)
		if m[2] != "" {
			value = value.FieldByName(m[2])
		}
		var encoded strings.Builder
		switch {
		case !value.IsValid() || !value.CanInterface():
			err = fmt.Errorf("there is no field %s: json shows all fields", m[2])
		case m[1] == "":
			return output.Escape(fmt.Sprint(value))
		case err == nil:
			err = output.WriteJSON(&encoded, value.Interface(), "")
		}
		return strings.TrimSpace(encoded.String())
	})
	return line, err
}
