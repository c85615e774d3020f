package routesecret

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"
	"golang.org/x/text/encoding/unicode"
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type issued struct {
	*x509.Certificate
	key crypto.Signer
}

// issue completes and signs a template. Without an issuer, the certificate is self-signed.
func issue(template x509.Certificate, key crypto.Signer, issuer *issued) *issued {
	if key == nil {
		key = must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	}
	if issuer == nil {
		issuer = &issued{&template, key}
	}
	template.NotBefore = now.Add(-time.Hour)
	if template.NotAfter.IsZero() {
		template.NotAfter = now.Add(time.Hour)
	}
	der := must(x509.CreateCertificate(rand.Reader, &template, issuer.Certificate, key.Public(), issuer.key))
	return &issued{must(x509.ParseCertificate(der)), key}
}

func block(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func (i *issued) certificatePEM() string { return block("CERTIFICATE", i.Raw) }
func (i *issued) keyPEM() string {
	return block("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(i.key)))
}
func (i *issued) pair() string { return i.certificatePEM() + i.keyPEM() }

func forHosts(hosts ...string) x509.Certificate { return x509.Certificate{DNSNames: hosts} }

func TestCertificateIsReadAsPeopleSaveIt(t *testing.T) {
	ca := func(name string) x509.Certificate {
		return x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true}
	}
	root := issue(ca("root"), nil, nil)
	middle := issue(ca("middle"), nil, root)
	leaf := issue(forHosts("a.test"), nil, middle)
	earlier := issue(x509.Certificate{NotAfter: now}, leaf.key, middle)
	r, m := root.certificatePEM(), middle.certificatePEM()
	l, k := leaf.certificatePEM(), leaf.keyPEM()

	want := l + m + r + k
	for name, file := range map[string]string{
		"in order":            want,
		"reversed":            k + r + m + l,
		"CRLF":                strings.ReplaceAll(want, "\n", "\r\n"),
		"byte order marks":    "\ufeff" + l + m + r + "\ufeff" + k,
		"UTF-16":              must(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(want)),
		"no final line feeds": strings.TrimSpace(l) + strings.TrimSpace(m) + r + strings.TrimSpace(k),
		"other content":       "Bag Attributes\n" + block("EC PARAMETERS", []byte{1}) + want,
		"repeated":            earlier.certificatePEM() + l + m + want,
	} {
		c, err := ParseCertificate([]byte(file))
		if err != nil || c.PEM() != want {
			t.Errorf("%s: the chain differs, or: %v", name, err)
		}
	}
}

func TestUnusableCertificateIsExplained(t *testing.T) {
	good, other := issue(forHosts("a.test"), nil, nil), issue(forHosts("b.test"), nil, nil)
	withKey := func(key crypto.Signer) string { return issue(forHosts("a.test"), key, nil).pair() }
	client := forHosts("a.test")
	client.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	for _, c := range []struct{ file, host, want string }{
		{"", "a.test", "no certificate"},
		{good.certificatePEM(), "a.test", "no private key"},
		{good.pair() + other.pair(), "a.test", "2 private keys"},
		{good.certificatePEM() + other.keyPEM(), "a.test", "belongs to none"},
		{good.pair() + other.certificatePEM()[:99], "a.test", "block number 3 is damaged"},
		{good.pair() + block("CERTIFICATE", []byte{1}), "a.test", "certificate number 2 is invalid"},
		{good.certificatePEM() + block("ENCRYPTED PRIVATE KEY", []byte{1}), "a.test", "passphrase"},
		{good.certificatePEM() + block("PRIVATE KEY", []byte{1}), "a.test", "key is invalid"},
		{good.certificatePEM() + block("PRIVATE KEY", make([]byte, maxKeyBytes+1)), "a.test", "not supported"},
		{withKey(must(rsa.GenerateKey(rand.Reader, 1024))), "a.test", "not supported"},
		{withKey(must(ecdsa.GenerateKey(elliptic.P224(), rand.Reader))), "a.test", "not supported"},
		{good.pair() + strings.Repeat("\n", maxCertificateBytes), "a.test", "larger than 32 KiB"},
		{other.pair(), "a.test", `is for "b.test", not for a.test`},
		{good.pair(), "*.test", "not for *.test"},
		{issue(forHosts(), nil, nil).pair(), "a.test", "no DNS name"},
		{issue(client, nil, nil).pair(), "a.test", "lacks serverAuth"},
		{issue(forHosts("*.a.test"), nil, nil).pair(), "*.a.test", "<nil>"},
		{issue(forHosts("*.A.test"), nil, nil).pair(), "x.a.test", "<nil>"},
	} {
		parsed, err := ParseCertificate([]byte(c.file))
		if err == nil {
			err = parsed.CheckHost(c.host)
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}

	c := must(ParseCertificate([]byte(good.pair())))
	for hours, want := range map[time.Duration]string{-2: "not valid before", 0: "<nil>", 2: "expired at"} {
		if err := c.CheckValidity(now.Add(hours * time.Hour)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func FuzzParseCertificate(f *testing.F) {
	f.Add([]byte(issue(forHosts("a.test"), nil, nil).pair()))
	f.Fuzz(func(t *testing.T, file []byte) {
		c, err := ParseCertificate(file)
		if err != nil {
			return
		}
		if _, err := tls.X509KeyPair([]byte(c.PEM()), []byte(c.PEM())); err != nil {
			t.Errorf("the proxy cannot load an accepted certificate: %v", err)
		}
	})
}

const sampleHash = "$2y$05$c4WoMPo3SXsafkva.HHa6uXQZWr7oboPiC2bT/r7q1BB8I2s0BRqC"

func TestPasswordFileIsReadAsPeopleSaveIt(t *testing.T) {
	file := "\ufeff# testers\r\nalice:" + sampleHash + "\r\n\r\n  björn b:" + sampleHash + ":a comment"
	got, err := ParsePasswords([]byte(file))
	if err != nil || len(got) != 2 || got["alice"] != sampleHash || got["björn b"] != sampleHash {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestUnusablePasswordFileIsExplainedWithoutItsContent(t *testing.T) {
	const first = "alice:" + sampleHash + "\n"
	for file, want := range map[string]string{
		"# nothing\n":       "has no user",
		"hunter2":           "line 1 is not USER:HASH",
		":" + sampleHash:    "line 1 is not USER:HASH",
		first + first:       "line 2 repeats",
		"\x00" + first:      "line 1 has an invalid user name",
		first + "b:hunter2": "line 2 has no bcrypt hash",
		first + "\nb:$apr1$hunter2$HqJZimcKQFAMYayBlzkrA/": "line 3 has no bcrypt hash",
		strings.TrimSpace(first) + "x":                     "line 1 has no bcrypt hash",
		strings.Replace(first, "$05$", "$13$", 1):          "line 1 has the bcrypt cost 13",
		strings.Replace(first, "$05$", "$03$", 1):          "line 1 has the bcrypt cost 3",
		first + strings.Repeat("#", maxPasswordBytes):      "larger than 64 KiB",
	} {
		_, err := ParsePasswords([]byte(file))
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%.40q: got %v, want %q", file, err, want)
		}
	}
}

func FuzzParsePasswords(f *testing.F) {
	f.Add([]byte("# a\nalice:" + sampleHash + "\r\n"))
	f.Fuzz(func(t *testing.T, file []byte) {
		hashes, _ := ParsePasswords(file)
		for user, hash := range hashes {
			cost, err := bcrypt.Cost([]byte(hash))
			if err != nil || cost > maxCost || strings.ContainsAny(user, ":\r\n\x00") {
				t.Errorf("accepted the user %q with the cost %d, %v", user, cost, err)
			}
		}
	})
}
