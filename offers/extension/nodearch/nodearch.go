package nodearch

import (
	"cmp"
	"regexp"

	"muster/offers/mesos"
)

const (
	// Attribute is the name of the attribute, and the field for constraints. Its values are those of GOARCH.
	Attribute = "muster.arch"
	// Default is the architecture of an agent without the attribute.
	Default = "amd64"
	// Unknown is the architecture of a node that reports an invalid one.
	Unknown = "unknown"
)

var namePattern = regexp.MustCompile(`^[a-z0-9]{1,16}$`)

// Attributes returns the attributes for the architecture in a registration. An invalid name becomes Unknown.
func Attributes(architecture string) []*mesos.Attribute {
	if architecture == "" || architecture == Default {
		return nil
	}
	if !namePattern.MatchString(architecture) {
		architecture = Unknown
	}
	return []*mesos.Attribute{{
		Name: new(Attribute), Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: &architecture},
	}}
}

// Of returns the architecture of an agent or an offer with the given attributes.
func Of(attributes []*mesos.Attribute) string {
	var architecture string
	for _, a := range attributes {
		if a.GetName() == Attribute { // the leader's attribute is the last one
			architecture = a.GetText().GetValue()
		}
	}
	return cmp.Or(architecture, Default)
}
