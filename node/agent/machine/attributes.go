package machine

import (
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"

	"muster/offers/mesos"
)

// Attributes parses "rack:abc;level:10;ports:[1-9];kinds:{a,b}" or a JSON array of Attribute.
// Mesos: src/common/attributes.cpp, Attributes::parse.
func Attributes(text string) ([]*mesos.Attribute, error) {
	text = strings.TrimSpace(text)
	if strings.HasPrefix(text, "[") {
		return attributesJSON(text)
	}
	var attributes []*mesos.Attribute
	for _, one := range splitAttributes(text) {
		name, value, ok := strings.Cut(one, ":")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		if !ok || name == "" || value == "" {
			return nil, fmt.Errorf("agent: invalid attribute %q: expected name:value", one)
		}
		a, err := parseAttribute(name, value)
		if err != nil {
			return nil, fmt.Errorf("agent: attribute %q: %w", one, err)
		}
		attributes = append(attributes, a)
	}
	return attributes, nil
}

// AttributeTexts returns the numeric values among valid Attributes as they were typed, by name.
func AttributeTexts(text string) map[string]string {
	if strings.HasPrefix(strings.TrimSpace(text), "[") { // JSON states the type of each value
		return nil
	}
	texts := map[string]string{}
	for _, one := range splitAttributes(text) {
		name, value, _ := strings.Cut(one, ":")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		if a, err := parseAttribute(name, value); err == nil && a.Scalar != nil {
			texts[name] = value
		}
	}
	return texts
}

func splitAttributes(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ';' || r == '\n' })
}

func attributesJSON(text string) ([]*mesos.Attribute, error) {
	var raw []json.RawMessage
	if err := json.Unmarshal([]byte(text), &raw); err != nil {
		return nil, fmt.Errorf("agent: attributes: %w", err)
	}
	var attributes []*mesos.Attribute
	for _, one := range raw {
		a := &mesos.Attribute{}
		if err := mesos.UnmarshalJSON(one, a); err != nil {
			return nil, fmt.Errorf("agent: attribute %s: %w", one, err)
		}
		if err := mesos.CheckRequired(a); err != nil {
			return nil, fmt.Errorf("agent: attribute %s: %w", one, err)
		}
		attributes = append(attributes, a)
	}
	return attributes, nil
}

func parseAttribute(name, value string) (*mesos.Attribute, error) {
	a := &mesos.Attribute{Name: &name}
	switch {
	case strings.HasPrefix(value, "["):
		a.Type, a.Ranges = mesos.Value_RANGES.Enum(), &mesos.Value_Ranges{}
		inner, ok := strings.CutSuffix(value[1:], "]")
		if !ok {
			return nil, fmt.Errorf("range without ]")
		}
		for one := range strings.SplitSeq(inner, ",") {
			begin, end, _ := strings.Cut(one, "-")
			b, err := strconv.ParseUint(strings.TrimSpace(begin), 10, 64)
			if err != nil {
				return nil, err
			}
			e, err := strconv.ParseUint(strings.TrimSpace(end), 10, 64)
			if err != nil {
				return nil, err
			}
			a.Ranges.Range = append(a.Ranges.Range, &mesos.Value_Range{Begin: &b, End: &e})
		}
	case strings.HasPrefix(value, "{"):
		a.Type, a.Set = mesos.Value_SET.Enum(), &mesos.Value_Set{}
		inner, ok := strings.CutSuffix(value[1:], "}")
		if !ok {
			return nil, fmt.Errorf("set without }")
		}
		for item := range strings.SplitSeq(inner, ",") {
			a.Set.Item = append(a.Set.Item, strings.TrimSpace(item))
		}
	default:
		// ParseFloat also accepts words such as "nan" and "inf", which are text here.
		n, err := strconv.ParseFloat(value, 64)
		if err == nil && !math.IsNaN(n) && !math.IsInf(n, 0) {
			a.Type, a.Scalar = mesos.Value_SCALAR.Enum(), &mesos.Value_Scalar{Value: &n}
		} else {
			a.Type, a.Text = mesos.Value_TEXT.Enum(), &mesos.Value_Text{Value: new(value)}
		}
	}
	return a, nil
}
