package config

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"muster/isolate/lib/durable"
)

// SavedSettingsFile returns the file with the settings that `muster init` or `muster join` got as flags. It is in the
// identity directory, so that they are deleted when the node leaves its cluster.
func (c Config) SavedSettingsFile() string { return filepath.Join(c.IdentityDir(), "settings.json") }

// ReadSavedSettings returns the texts in SavedSettingsFile by key. The map is empty if there is no file.
func (c Config) ReadSavedSettings() (map[string]string, error) {
	text, err := os.ReadFile(c.SavedSettingsFile())
	if errors.Is(err, fs.ErrNotExist) {
		return map[string]string{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("failed to read the saved settings: %w", err)
	}
	var saved map[string]string
	if err := json.Unmarshal(text, &saved); err != nil {
		return nil, fmt.Errorf("%s: %w: correct or delete the file", c.SavedSettingsFile(), err)
	}
	if saved == nil { // the file contains null
		saved = map[string]string{}
	}
	return saved, nil
}

// WriteSavedSettings replaces SavedSettingsFile.
func (c Config) WriteSavedSettings(saved map[string]string) error {
	text, err := json.Marshal(saved)
	if err != nil {
		return err
	}
	return durable.WriteWithCopy(c.SavedSettingsFile(), append(text, '\n'), 0o600)
}
