package sso

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// maxShownValues limits the values of one claim in a denial.
const maxShownValues = 20

// claims is the payload of a verified ID token or UserInfo response.
type claims map[string]json.RawMessage

// values returns a claim's value as text, or those of its elements. An unverified email address has no value.
func (c claims) values(name string) []string {
	if name == "email" && !slices.Contains(c.rawValues("email_verified"), "true") {
		return nil
	}
	return c.rawValues(name)
}

// rawValues is like values, but includes an unverified email address.
func (c claims) rawValues(name string) (out []string) {
	var list []json.RawMessage
	if json.Unmarshal(c[name], &list) != nil {
		list = []json.RawMessage{c[name]}
	}
	for _, raw := range list {
		var text string
		if json.Unmarshal(raw, &text) != nil && len(raw) > 0 && raw[0] != '{' && raw[0] != '[' {
			text = string(raw) // a number or a Boolean
		}
		if text != "" {
			out = append(out, text)
		}
	}
	return out
}

// value returns the value of a claim that has exactly one, or "".
func (c claims) value(name string) string {
	if values := c.values(name); len(values) == 1 {
		return values[0]
	}
	return ""
}

// lacksAny reports whether one of the claims is absent, or is an email address that is not verified.
func (c claims) lacksAny(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		return c[name] == nil || name == "email" && c.value(name) == ""
	})
}

// withoutEmpty omits the claims that are null or "". OpenID Connect only recommends that providers do so themselves.
func (c claims) withoutEmpty() claims {
	c = maps.Clone(c)
	maps.DeleteFunc(c, func(_ string, raw json.RawMessage) bool { return string(raw) == "null" || string(raw) == `""` })
	return c
}

// withUserInfo returns an ID token's claims, and those of UserInfo that it lacks. The claim email_verified counts only
// for the address that it came with.
func (c claims) withUserInfo(info claims) claims {
	merged := claims{}
	maps.Copy(merged, info)
	maps.Copy(merged, c)
	if !slices.Equal(c.rawValues("email"), info.rawValues("email")) {
		source := c
		if c["email"] == nil {
			source = info
		}
		if merged["email_verified"] = source["email_verified"]; source["email_verified"] == nil {
			delete(merged, "email_verified")
		}
	}
	return merged
}

// describeAccount names the account in a denial.
func (c claims) describeAccount(nameClaim string) string {
	account := fmt.Sprintf("the subject %.200q", c.value("sub"))
	anyEmail := strings.Join(c.rawValues("email"), " ")
	if name := cmp.Or(c.value(nameClaim), anyEmail, c.value("preferred_username")); name != "" {
		return fmt.Sprintf("%.80q with %s", name, account)
	}
	return account
}

// describe returns the values of some claims for a denial. All text from the provider is quoted and limited in length.
func (c claims) describe(names []string) string {
	var parts []string
	for _, name := range names {
		parts = append(parts, fmt.Sprintf("%.80q %s", name, c.describeClaim(name)))
	}
	if len(names) == 0 || c.lacksAny(names) {
		parts = append(parts, fmt.Sprintf("the provider sent the claims %.80q", slices.Sorted(maps.Keys(c))))
	}
	return fmt.Sprintf("%.2000s", strings.Join(parts, "; "))
}

func (c claims) describeClaim(name string) string {
	var distributed map[string]string // OpenID Connect Core, section 5.6.2
	switch values := c.rawValues(name); {
	case c[name] == nil && json.Unmarshal(c["_claim_names"], &distributed) == nil && distributed[name] != "":
		return "was replaced by a link, as in Entra ID's overage for more than 200 groups: an admin can use app roles " +
			"and the claim roles instead"
	case c[name] == nil:
		return "is missing"
	case len(c.values(name)) < len(values):
		return fmt.Sprintf("is %.200q, but the provider has not verified the email address "+
			"(email_verified is not true)", values[0])
	case len(values) == 1:
		return fmt.Sprintf("is %.200q", values[0])
	case len(values) > maxShownValues:
		return fmt.Sprintf("is %.80q and %d more", values[:maxShownValues], len(values)-maxShownValues)
	default:
		return fmt.Sprintf("is %.80q", values)
	}
}
