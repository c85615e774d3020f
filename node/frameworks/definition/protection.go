package definition

import (
	"encoding/json"
	"fmt"
	"strings"
)

// ParseStandby parses and validates the JSON value of the field standby, for a volume that no service defines.
func ParseStandby(text string) (*Standby, error) {
	a := appWithVolume()
	if err := parseProtection(text, &a.Standby, a.validateStandby); err != nil {
		return nil, err
	}
	return a.Standby, nil
}

// ParseBackup is like ParseStandby for the field backup.
func ParseBackup(text string) (*Backup, error) {
	a := appWithVolume()
	if err := parseProtection(text, &a.Backup, a.validateBackup); err != nil {
		return nil, err
	}
	return a.Backup, nil
}

func appWithVolume() *App {
	return &App{Container: &Container{Volumes: []Volume{{Persistent: &Persistent{}}}}}
}

func parseProtection(text string, into any, validate func(*violations)) error {
	if _, err := Decode([]byte(text)); err != nil { // unlike a Decoder, it rejects trailing data and null
		return err
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return fmt.Errorf("%w: %w", ErrSyntax, err)
	}
	var v violations
	validate(&v)
	return v.err()
}
