package config

import "testing"

func TestAdvertiseNameMustBeADNSName(t *testing.T) {
	for name, valid := range map[string]bool{
		"hq": true, "HQ.example.org.": true, "hq:5055": false, "192.0.2.1": false, "a/b": false, "a..b": false,
	} {
		if err := ValidateStored(map[string]string{"advertise_name": name}); (err == nil) != valid {
			t.Errorf("%q: got %v, want valid = %v", name, err, valid)
		}
	}
}
