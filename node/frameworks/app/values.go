package app

import (
	"encoding/json"
	"errors"
	"fmt"
)

// Variable is one of the environment: a text, or the secret that has it.
type Variable struct {
	Value  string
	Secret string
}

// MarshalJSON writes a text as it is.
func (v Variable) MarshalJSON() ([]byte, error) {
	if v.Secret != "" {
		return json.Marshal(map[string]string{"secret": v.Secret})
	}
	return json.Marshal(v.Value)
}

// UnmarshalJSON takes numbers and booleans for texts, as people write them.
func (v *Variable) UnmarshalJSON(b []byte) error {
	if len(b) > 0 && b[0] == '{' {
		var s struct{ Secret string }
		if err := json.Unmarshal(b, &s); err != nil || s.Secret == "" {
			return errors.New(`expecting a text or {"secret": NAME}`)
		}
		v.Secret = s.Secret
		return nil
	}
	return text(b, &v.Value)
}

// text reads a string, number or boolean.
func text(b []byte, into *string) error {
	if len(b) == 0 || b[0] == '{' || b[0] == '[' {
		return fmt.Errorf("expecting a text, not %.40s", b)
	}
	if b[0] != '"' {
		*into = string(b)
		return nil
	}
	return json.Unmarshal(b, into)
}

// Constraint is a field, an operator, and mostly a value.
type Constraint []string

// UnmarshalJSON takes numbers for texts.
func (c *Constraint) UnmarshalJSON(b []byte) error {
	var parts []json.RawMessage
	if err := json.Unmarshal(b, &parts); err != nil {
		return errors.New("expecting [field, operator, value]")
	}
	*c = make(Constraint, len(parts))
	for i, p := range parts {
		if err := text(p, &(*c)[i]); err != nil {
			return err
		}
	}
	return nil
}

// Value is that of the constraint, "" if it has none.
func (c Constraint) Value() string {
	if len(c) < 3 {
		return ""
	}
	return c[2]
}

// Limit of a resource.
type Limit float64

// Unlimited is no limit at all.
const Unlimited Limit = -1

// MarshalJSON writes "unlimited" for none.
func (l Limit) MarshalJSON() ([]byte, error) {
	if l == Unlimited {
		return []byte(`"unlimited"`), nil
	}
	return json.Marshal(float64(l))
}

// UnmarshalJSON reads a number or "unlimited".
func (l *Limit) UnmarshalJSON(b []byte) error {
	if string(b) == `"unlimited"` {
		*l = Unlimited
		return nil
	}
	return json.Unmarshal(b, (*float64)(l))
}

// Unreachable says when an instance whose node is silent is replaced, and when it is
// forgotten.
type Unreachable struct {
	InactiveAfter float64 `json:"inactiveAfterSeconds"`
	ExpungeAfter  float64 `json:"expungeAfterSeconds"`
	Disabled      bool    `json:"-"` // it is waited for
}

// MarshalJSON writes "disabled" where instances are waited for.
func (u Unreachable) MarshalJSON() ([]byte, error) {
	if u.Disabled {
		return []byte(`"disabled"`), nil
	}
	type plain Unreachable
	return json.Marshal(plain(u))
}

// UnmarshalJSON reads both times or "disabled".
func (u *Unreachable) UnmarshalJSON(b []byte) error {
	if string(b) == `"disabled"` {
		*u = Unreachable{Disabled: true}
		return nil
	}
	type plain Unreachable
	u.Disabled = false
	return json.Unmarshal(b, (*plain)(u))
}

// What is left out has its default: the fields are set before they are read.

// UnmarshalJSON reads a health check.
func (h *HealthCheck) UnmarshalJSON(b []byte) error {
	type plain HealthCheck
	*h = HealthCheck{Protocol: "HTTP", GracePeriod: 300, Interval: 60, Timeout: 20, MaxFailures: 3, Delay: 15}
	return json.Unmarshal(b, (*plain)(h))
}

// UnmarshalJSON reads a readiness check.
func (r *ReadinessCheck) UnmarshalJSON(b []byte) error {
	type plain ReadinessCheck
	*r = ReadinessCheck{Name: "readinessCheck", Protocol: "HTTP", Path: "/", PortName: "http-api", Interval: 30, Timeout: 10, Statuses: []int{200}}
	return json.Unmarshal(b, (*plain)(r))
}

// UnmarshalJSON reads a file to be fetched.
func (f *Fetch) UnmarshalJSON(b []byte) error {
	type plain Fetch
	*f = Fetch{Extract: true}
	return json.Unmarshal(b, (*plain)(f))
}

// UnmarshalJSON reads a port.
func (p *Port) UnmarshalJSON(b []byte) error {
	type plain Port
	*p = Port{Protocol: "tcp"}
	return json.Unmarshal(b, (*plain)(p))
}

// UnmarshalJSON reads a port mapping.
func (p *PortMapping) UnmarshalJSON(b []byte) error {
	type plain PortMapping
	*p = PortMapping{Protocol: "tcp"}
	return json.Unmarshal(b, (*plain)(p))
}
