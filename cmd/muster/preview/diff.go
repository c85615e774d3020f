package preview

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"muster/cmd/muster/output"
	"muster/node/frameworks/services/marathon"
)

// PrintChanges prints the differences between old and new definitions.
func PrintChanges(out *output.Printer, changes []marathon.DefinitionChange) {
	for _, change := range changes {
		switch {
		case change.Before == nil:
			out.Line("+ %s (new)", change.ID)
		case change.After == nil:
			out.Line("- %s (deleted)", change.ID)
		default:
			out.Line("~ %s", change.ID)
			PrintDiff(out, "", change.Before, change.After)
			PrintMovedTags(out, change.MovedTags)
		}
		Print(out, change.Reach)
	}
}

// PrintMovedTags adds the images that change under the same tag to the output of PrintDiff.
func PrintMovedTags(out *output.Printer, names []string) {
	for _, name := range names {
		out.Line("    ~ image %s was pushed again", name)
	}
}

// PrintDiff prints a line for each field that differs between two JSON values. A nil value stands for a missing field.
func PrintDiff(out *output.Printer, path string, before, after any) {
	oldFields, wasObject := before.(map[string]any)
	newFields, isObject := after.(map[string]any)
	oldItems, _ := before.([]any)
	newItems, _ := after.([]any)
	switch {
	case reflect.DeepEqual(before, after):
	case (wasObject || before == nil) && (isObject || after == nil) && len(oldFields)+len(newFields) > 0:
		keys := slices.AppendSeq(slices.Collect(maps.Keys(oldFields)), maps.Keys(newFields))
		slices.Sort(keys)
		for _, key := range slices.Compact(keys) {
			PrintDiff(out, strings.TrimPrefix(path+"."+key, "."), oldFields[key], newFields[key])
		}
	case len(oldItems) > 0 && len(oldItems) == len(newItems):
		for i := range oldItems {
			PrintDiff(out, fmt.Sprintf("%s[%d]", path, i), oldItems[i], newItems[i])
		}
	case before == nil:
		out.Line("    + %s: %s", path, formatValue(after))
	case after == nil:
		out.Line("    - %s: %s", path, formatValue(before))
	case len(linesOf(before)) > 1 && len(linesOf(after)) > 1:
		printChangedLines(out, path, linesOf(before), linesOf(after))
	default:
		out.Line("    ~ %s: %s => %s", path, formatValue(before), formatValue(after))
	}
}

func formatValue(v any) string {
	var text strings.Builder
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false) // commands contain > and &
	if err := e.Encode(v); err != nil {
		return fmt.Sprint(v)
	}
	return strings.TrimSuffix(text.String(), "\n")
}

func linesOf(v any) []string {
	text, _ := v.(string)
	return slices.Collect(strings.Lines(text))
}

// printChangedLines prints two texts from their first to their last difference.
func printChangedLines(out *output.Printer, path string, before, after []string) {
	first := 1
	for len(before) > 0 && len(after) > 0 && before[0] == after[0] {
		before, after, first = before[1:], after[1:], first+1
	}
	for len(before) > 0 && len(after) > 0 && before[len(before)-1] == after[len(after)-1] {
		before, after = before[:len(before)-1], after[:len(after)-1]
	}
	out.Line("    ~ %s, from line %d:", path, first)
	for _, line := range before {
		out.Line("      - %s", strings.TrimSuffix(line, "\n"))
	}
	for _, line := range after {
		out.Line("      + %s", strings.TrimSuffix(line, "\n"))
	}
}
