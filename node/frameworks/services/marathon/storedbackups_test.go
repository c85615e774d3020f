package marathon

import (
	"net/http"
	"testing"

	"muster/node/frameworks/app"
)

func TestLimitedUserReadsOnlyTheBackupsOfItsService(t *testing.T) {
	api, _ := limitedAPI(t)
	service := &app.App{ID: "/shop/db", Backup: &app.Backup{To: "s3://all/a/", Secret: "/admin/s3"}}
	for name, want := range map[string]bool{
		"a/shop_db": true, "a/bank_db": false, "b/shop_db": false, "a/b/shop_db": false, "a/shop_db-1": false,
	} {
		err := api.confineStored(&http.Request{}, service, "s3://all/"+name+"-0-20260102T030000Z.tar.zst", "")
		if (err == nil) != want {
			t.Errorf("%s: got error %v, want allowed=%v", name, err, want)
		}
	}
}
