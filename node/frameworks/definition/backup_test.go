package definition

import (
	"strings"
	"testing"
)

func TestBackupValidationNamesTheField(t *testing.T) {
	const volume = `"container":{"volumes":[{"containerPath":"data","persistent":{"size":8}}]},`
	for fields, want := range map[string]string{
		volume + `"backup":{"schedule":"0 3 * * *","to":"s3://bucket/a/","keep":7,"secret":"s3"}`: "/backup/keySecret",
		volume + `"backup":{"schedule":"0 3 * * *","to":"/mnt/backups"}`:                          "",
		`"backup":{"schedule":"0 3 * * *","to":"/mnt/backups"}`:                                   "no persistent volume",
		volume + `"backup":{"schedule":"daily","to":"/a"}`:                                        "/backup/schedule",
		volume + `"backup":{"schedule":"0 3 * * *","timeZone":"Mars","to":"/a"}`:                  "/backup/timeZone",
		volume + `"backup":{"schedule":"0 3 * * *","to":"/a","keep":-1}`:                          "/backup/keep",
		volume + `"backup":{"schedule":"0 3 * * *","to":"/a","onLoss":"wipe"}`:                    "/backup/onLoss",
		volume + `"backup":{"schedule":"0 3 * * *"}`:                                              "/backup/to",
		volume + `"backup":{"schedule":"0 3 * * *","to":"/a/../b"}`:                               "/backup/to",
		volume + `"backup":{"schedule":"0 3 * * *","to":"s3:///a","secret":"s3"}`:                 "/backup/to",
		volume + `"backup":{"schedule":"0 3 * * *","to":"s3://bucket"}`:                           "/backup/secret",

		volume + `"backup":{"schedule":"0 3 * * *","to":"s3://bucket/a/","secret":"s3","keySecret":"k"}`:    "",
		volume + `"backup":{"schedule":"0 3 * * *","to":"s3://bucket/a/","secret":"s3","unencrypted":true}`: "",
		volume + `"backup":{"schedule":"0 3 * * *","to":"/a","keySecret":"k","unencrypted":true}`:           "/backup/unencrypted",
	} {
		_, err := parse(appWith(fields))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got error %v, want %q", fields, err, want)
		}
	}
}

func TestBucketNameHas3To255Characters(t *testing.T) {
	for length, valid := range map[int]bool{2: false, 3: true, 255: true, 256: false} {
		_, err := parse(appWith(`"container":{"volumes":[{"containerPath":"data","persistent":{"size":8}}]},` +
			`"backup":{"schedule":"0 3 * * *","secret":"s3","keySecret":"k","to":"s3://` + strings.Repeat("a", length) + `"}`))
		if (err == nil) != valid {
			t.Errorf("%d characters: %v", length, err)
		}
	}
}
