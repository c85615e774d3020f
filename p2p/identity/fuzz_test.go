package identity

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

func FuzzToken(f *testing.F) {
	f.Add(NewToken([]byte("ca"), make([]byte, secretSize), []string{"10.0.0.1:5055", "[fe80::1]:1", "host.example:65535"}).String())
	f.Add(NewToken(nil, make([]byte, secretSize), nil).String())
	f.Add("muster2-")
	f.Fuzz(func(t *testing.T, text string) {
		token, err := ParseToken(text)
		if err != nil {
			return
		}
		again, err := ParseToken(token.String())
		if err != nil || again.Digest != token.Digest || again.Cluster() != token.Cluster() || !bytes.Equal(again.Secret, token.Secret) {
			t.Errorf("ParseToken(%q) = %+v, %v; want the original token", token, again, err)
		}
	})
}

// FuzzSigned checks that documents signed by the CA cannot be forged.
func FuzzSigned(f *testing.F) {
	dir := f.TempDir()
	founding, err := Init(dir, InitConfig{Name: "one"})
	if err != nil {
		f.Fatal(err)
	}
	id, err := Load(dir)
	if err != nil {
		f.Fatal(err)
	}
	ours := CA{CACertificate: founding.CACertificate, CAKey: founding.CAKey}
	mandate, err := ours.SignEpochProof(3, id.Peer)
	if err != nil {
		f.Fatal(err)
	}
	own := id.Credential()
	f.Add(own)
	f.Add(mandate)
	f.Add(founding.CACertificate)
	f.Add([]byte(`{"body":"e30=","signature":""}`))
	body := func(raw []byte) string {
		var s signed
		_ = json.Unmarshal(raw, &s)
		return string(s.Body)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		if _, err := parseAuthority(raw); err == nil && len(raw) > maxCertificate {
			t.Error("parseAuthority() accepted an oversized CA certificate, want an error")
		}
		if c, err := id.Verify(raw); err == nil && body(raw) != body(own) {
			t.Errorf("a forged certificate was accepted: %+v", c)
		}
		if err := id.CheckEpochProof(raw, 3); err == nil && body(raw) != body(mandate) {
			t.Errorf("a forged epoch mandate was accepted: %s", raw)
		}
	})
}

func TestTokenRoundTrips(t *testing.T) {
	token := NewToken([]byte("ca"), bytes.Repeat([]byte{9}, secretSize), []string{"10.1.2.3:5055", "[2001:db8::1]:5055", "node.example:80"})
	text := token.String()
	if !strings.HasPrefix(text, "muster2-") || strings.ContainsAny(text[8:], "-_+/= ") {
		t.Errorf("token = %s, want the prefix \"muster2-\" and no punctuation or spaces after it", text)
	}
	for _, form := range []string{text, strings.ToUpper(text), " " + text[:30] + "\n  " + text[30:] + "\n"} {
		got, err := ParseToken(form)
		if err != nil || got.Digest != token.Digest || !bytes.Equal(got.Secret, token.Secret) ||
			strings.Join(got.Addresses, " ") != strings.Join(token.Addresses, " ") {
			t.Errorf("ParseToken(%q) = %+v, %v; want the original token", form, got, err)
		}
	}
	for name, form := range map[string]string{
		"empty": "", "a word": "token", "cut": text[:len(text)-3], "mistyped": text[:20] + "7" + text[21:], "too long": text + strings.Repeat("a", maxTokenText),
	} {
		if name == "mistyped" && text[20] == '7' {
			form = text[:20] + "6" + text[21:]
		}
		if _, err := ParseToken(form); err == nil {
			t.Errorf("ParseToken() accepted the %s token, want an error", name)
		}
	}
}
