package settings

import (
	"testing"

	"muster/node/config"
	"muster/node/config/setting"
)

func TestProfilesHaveTheSyntaxOfTheConfigurationFile(t *testing.T) {
	for _, s := range config.Settings() {
		for _, value := range []any{[]any{"a", "b"}, map[string]any{"a": "b"}} {
			want, wantErr := s.Text(value)
			if got, err := setting.SyntaxOf(s.Key).Text(value); got != want || (err == nil) != (wantErr == nil) {
				t.Errorf("%s: got %q and %v, want %q: update setting.SyntaxOf", s.Key, got, err, want)
			}
		}
	}
}
