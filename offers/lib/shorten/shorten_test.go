package shorten

import "testing"

func TestTextIsValidAndWithinTheLimit(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "12345678": "12345678", "123456789": "12345...", "äöüäöü": "äö...", "a\xffb": "ab",
	} {
		if got := Text(text, 8); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
