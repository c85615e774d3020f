package magic

import (
	"strings"
	"testing"
)

func TestDetectIsNotMisledByContent(t *testing.T) {
	withTarMagic := func(start string) string { return start + strings.Repeat("\x00", 257-len(start)) + "ustar" }
	for head, want := range map[string]Format{
		"": Unknown, "\x1f": Unknown, "text": Unknown,
		"\x1f\x8b": Gzip, "BZh9": Bzip2, "\xfd7zXZ\x00": XZ, "PK\x03\x04": Zip, "PK\x05\x06": Zip,
		"\x28\xb5\x2f\xfd": Zstd, "\x50\x2a\x4d\x18": Zstd, "\x5f\x2a\x4d\x18": Zstd,

		withTarMagic("file"):   Tar,
		withTarMagic("BZh"):    Tar,
		withTarMagic("MZ2024"): Tar,

		withTarMagic("\x1f\x8b%PDF-1.4"):         Gzip,
		withTarMagic("\x28\xb5\x2f\xfd%PDF-1.4"): Zstd,
		withTarMagic("PK\x03\x04"):               Zip,
	} {
		if got := Detect([]byte(head)); got != want {
			t.Errorf("%.20q: got format %d, want %d", head, got, want)
		}
	}
}
